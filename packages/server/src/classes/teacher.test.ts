import { partial } from '@ryokan/api/testing/partial.ts';
import { afterEach, beforeEach, expect, onTestFinished, test, vi } from 'vitest';
import {
  editAccess,
  readShadow,
  readTfaConfig,
  readTokenSecrets,
  readUserConfig,
} from '../access/access-documents.ts';
import { createToken } from '../access/auth/api-token.ts';
import * as password from '../access/auth/password.ts';
import { FactorChanges } from '../access/second-factor/factor-changes.ts';
import { createUser, removeUser } from '../access/users.ts';
import { registerGuest, usedVmids } from '../guests/core/guest-store.ts';
import { readQuotas } from '../guests/core/quota/quotas.ts';
import * as privateNetworks from '../network/sdn/config/private-network.ts';
import { extendMembers } from './actions.ts';
import { delegatePool } from './ceiling.ts';
import type { ClassRequest } from './change.ts';
import { requireClass, saveMember } from './documents.ts';
import { applyGrants } from './grants.ts';
import type { ClassImages } from './images.ts';
import { namedMembers } from './ownership.ts';
import { replacePasswords } from './passwords.ts';
import { provisionClass } from './provision.ts';
import { applyClass } from './reconcile.ts';
import { planRemoval, removeFromClass, requireRemoval } from './removal.ts';
import { memberRows } from './report.ts';
import { root, rosterOf } from './testing/class.fixture.ts';
import { poolid, sato, setUpTeacher } from './testing/teacher.fixture.ts';

// A real hash takes a quarter of a second.
beforeEach(() => void vi.spyOn(password, 'hashPassword').mockImplementation(async (text) => `hash-${text}`));
afterEach(() => void vi.restoreAllMocks());

test('a teacher creates a class and removes it without a trace', async () => {
  const { store, create, remove, guestsOf, logins } = await setUpTeacher();
  const documents = () =>
    store
      .list('')
      .flatMap(({ path, text }) =>
        text.trim() && !/sessions|used-guest-ids/.test(path) ? [[path, text]] : [],
      );
  const before = documents();
  await create();
  expect([guestsOf('ann@pve'), guestsOf('bob@pve')]).toEqual([[100], [101]]);
  expect(logins()).toContain(readShadow(store).get('ann')?.slice('hash-'.length));
  await remove({ poolid }, sato);
  expect(documents()).toEqual(before);
});

test.each<[string, Partial<ClassRequest>, string | RegExp]>([
  ['an existing account', { roster: rosterOf('ann', 'eve') }, "Row 3: The account 'eve@pve' already exists"],
  ['a name that still has permissions', { roster: rosterOf('gone') }, "'gone@pve' already exists"],
  ['too many members', { roster: rosterOf('a1', 'a2', 'a3', 'a4') }, 'may have 3 members'],
  ['a foreign group', { roster: undefined, group: 'students' }, '/access/groups/students'],
  ['a foreign template', { image: ['901'] }, '/vms/901'],
  ['a foreign storage', { storage: 'theirs' }, '/storage/theirs'],
  ['a foreign bridge', { bridge: 'vmbr1' }, 'vmbr1'],
  ['private networks', { 'own-networks': true }, 'not delegated'],
  ['forwarded ports', { 'forward-ssh': true }, 'not delegated'],
  ['a role beyond her own', { role: 'PVEPoolAdmin' }, 'Permission check failed'],
  ['another teacher', { teacher: 'eve@pve' }, 'Permission check failed'],
  ['a class outside her pool', { poolid: 'other' }, '/pool/other'],
])('refuses a teacher %s, and changes nothing', async (_title, request, reason) => {
  const { store, teach, grant } = await setUpTeacher();
  await grant('/vms/901', 'gone@pve', 'PVEVMAdmin');
  const before = store.list('');
  const error = await teach({ roster: rosterOf('ann'), ...request }).catch((refusal: Error) => refusal);
  expect(`${error?.message} ${JSON.stringify(error)}`).toMatch(reason);
  expect(store.list('')).toEqual(before);
});

test('refuses private networks on a node that cannot have them, before it creates accounts', async () => {
  const { store, apply } = await setUpTeacher();
  vi.stubEnv('RYOKAN_ETC', '/nonexistent');
  onTestFinished(() => void vi.unstubAllEnvs());
  const before = store.list('');
  const error = await apply(poolid, { roster: rosterOf('ann'), 'own-networks': true }).catch(
    (refusal: Error) => refusal,
  );
  expect(JSON.stringify(error)).toContain('private networks need a host network');
  expect(store.list('')).toEqual(before);
});

test('counts the members of all her classes, including former ones', async () => {
  const { create, teach, remove } = await setUpTeacher();
  await create();
  await teach({ roster: rosterOf('ann') });
  await expect(teach({ roster: rosterOf('cy', 'di') }, 'school/d')).rejects.toThrow('would need 4');
  await remove({ poolid, former: true }, sato);
  await teach({ roster: rosterOf('cy', 'di') }, 'school/d');
});

test('leaves the ceiling alone if the class is the delegated pool itself', async () => {
  const { store, teach, remove } = await setUpTeacher();
  const before = readQuotas(store).get('school');
  await teach({ roster: rosterOf('ann'), guests: 99, end: 4_100_000_000 }, 'school');
  await remove({ poolid: 'school' }, sato);
  expect(readQuotas(store).get('school')).toEqual(before);
  expect(readUserConfig(store).pools.has('school')).toBe(true);
});

test('extends one member or all, but not past the ceiling', async () => {
  const { store, create, target, runAs } = await setUpTeacher();
  await create();
  const extend = (end: number, names?: string[]) => {
    const stored = target();
    return extendMembers(runAs(sato), stored, namedMembers(store, stored, names), end);
  };
  await extend(3_900_000_000, ['ann']);
  await extend(3_800_000_000);
  await expect(extend(4_100_000_000)).rejects.toThrow();
  expect(['ann', 'bob'].map((id) => readQuotas(store).get(`${poolid}/${id}`)?.end)).toEqual([
    3_900_000_000, 3_800_000_000,
  ]);
});

test('a new password removes the tokens of the member and names the guests that keep the old one', async () => {
  const { store, create, target, runAs, addGuest } = await setUpTeacher();
  await create();
  await addGuest(200, `${poolid}/ann`);
  for (const user of ['ann@pve', 'bob@pve']) await createToken(store, user, 'ci', {}, root);
  const run = runAs(sato);
  const warn = vi.spyOn(run.task, 'warn');
  const stored = target();
  await replacePasswords(run, stored, namedMembers(store, stored, ['ann']));
  expect([...readTokenSecrets(store).keys()]).toEqual(['bob@pve!ci']);
  expect(
    warn.mock.calls.map(([text]) => /could not end the old password in guest (\d+)/.exec(String(text))?.[1]),
  ).toEqual(['100', '200']);
});

test('a new password names who else has access to a guest, and a guest that has left the pool', async () => {
  const { store, create, target, runAs, grant } = await setUpTeacher();
  await create();
  await grant('/vms/100', 'eve@pve', 'PVEVMUser');
  await editAccess(store, root, ({ config }) => config.pools.get(`${poolid}/bob`)?.vms.delete(101));
  const run = runAs(sato);
  const warn = vi.spyOn(run.task, 'warn');
  await replacePasswords(run, target(), undefined);
  const warnings = warn.mock.calls.join('\n');
  expect(warnings).toContain("ann@pve: could not end the access of 'eve@pve' to guest 100");
  expect(warnings).toContain('bob@pve: could not end the old password in guest 101');
});

test('a new password keeps the second factors if the realm allows no login without one', async () => {
  const { store, create, target, runAs } = await setUpTeacher();
  await create();
  await store.commit([], [{ path: 'domains.cfg', text: 'pve: pve\n\ttfa type=oath\n' }]);
  await new FactorChanges(store, Date.now).addRecovery('ann@pve', root);
  const run = runAs(sato);
  const warn = vi.spyOn(run.task, 'warn');
  await replacePasswords(run, target(), undefined);
  expect(Object.keys(readTfaConfig(store).users)).toEqual(['ann@pve']);
  expect(warn.mock.calls.join('\n')).toContain('ann@pve: could not end the second factors');
});

test('a member whose clones keep the login of their template gets no password', async () => {
  const { services, runAs } = await setUpTeacher();
  await provisionClass(runAs(root), { poolid, group: 'students', templates: '900' });
  await replacePasswords(runAs(root), requireClass(services, poolid), undefined);
  expect(requireClass(services, poolid).members.map(({ record }) => record.password)).toEqual([undefined]);
});

test('does not take over the account of a namesake of a deleted member', async () => {
  const { store, create, teach, remove, guestsOf } = await setUpTeacher();
  await create();
  await removeUser(store, 'ann@pve', root);
  await createUser(store, 'ann@pve', {}, root);
  await expect(teach({})).rejects.toThrow('failed for 1 of');
  expect(guestsOf('ann@pve')).toEqual([]);
  await remove({ poolid }, sato);
  expect(readUserConfig(store).users.has('ann@pve')).toBe(true);
});

test('keeps a guest that has taken the VMID of a guest of the class, unless told otherwise', async () => {
  const { store, create, addGuest, deleteGuest, target, remove, guestsOf } = await setUpTeacher();
  await create();
  const { digest } = planRemoval(store, target(), { poolid });
  await deleteGuest(100);
  await addGuest(100, `${poolid}/ann`);
  expect(() => requireRemoval(store, target(), { poolid, digest })).toThrow('has changed');
  await remove({ poolid }, sato);
  expect([usedVmids(store).has(100), usedVmids(store).has(101), guestsOf('ann@pve')]).toEqual([
    true,
    false,
    [],
  ]);
  await remove({ poolid, 'other-guests': true }, sato);
  expect([...readUserConfig(store).pools.keys()]).toEqual(['school']);
});

test('keeps the guests of a withdrawn image until they are removed', async () => {
  const { store, create, teach, remove } = await setUpTeacher();
  await create();
  await teach({ delete: 'image' });
  expect(usedVmids(store).size).toBe(4);
  await remove({ poolid, former: true }, sato);
  expect([usedVmids(store).size, readUserConfig(store).users.has('ann@pve')]).toEqual([2, true]);
});

test('completes a run that was interrupted at any write', async () => {
  for (let allowed = 0, isComplete = false; !isComplete; allowed++) {
    const { store, create, guestsOf } = await setUpTeacher();
    const commit = store.commit;
    let left = allowed;
    const failing = vi.spyOn(store, 'commit').mockImplementation((conditions, writes, options) => {
      // The lock of a dead worker would be taken over.
      const isLock = writes.some(({ path }) => path.startsWith('priv/lock/'));
      return isLock || left-- > 0 ? commit(conditions, writes, options) : Promise.reject(new Error('killed'));
    });
    isComplete = await create().then(
      () => true,
      () => false,
    );
    failing.mockRestore();
    await create();
    expect([guestsOf('ann@pve').length, guestsOf('bob@pve').length, usedVmids(store).size]).toEqual([
      1, 1, 4,
    ]);
    expect(readUserConfig(store).pools.size).toBe(4);
  }
});

test('does not give the role back to a teacher from whom the pool was taken', async () => {
  const { store, create, apply, privileges, target } = await setUpTeacher();
  await create();
  await editAccess(store, root, ({ config }) => config.acl.delete('/pool/school'));
  await apply(poolid, {});
  expect([privileges(sato, '/vms/100'), target().plan.teacher]).toEqual([[], undefined]);
});

test.each([true, false])(
  'drops a teacher whose account was deleted (has a namesake: %s)',
  async (hasNamesake) => {
    const { store, apply, privileges } = await setUpTeacher();
    await apply('c', { roster: rosterOf('ann'), image: ['900'], teacher: sato });
    await apply('c', {});
    expect(privileges(sato, '/vms/100')).toContain('VM.Console');
    await removeUser(store, sato, root);
    if (hasNamesake) await createUser(store, sato, {}, root);
    await apply('c', {});
    expect([privileges(sato, '/vms/100'), privileges(sato, '/vms/900')]).toEqual([[], []]);
  },
);

test('lets a teacher share the storage of an image that does not hold the disks', async () => {
  const { create, target, runAs, privileges } = await setUpTeacher();
  await create();
  const uses = async () => [{ path: '/storage/local', role: 'PVEAuditor' }];
  await applyGrants(runAs(sato), target(), partial<ClassImages>({ uses }));
  expect(privileges('ann@pve', '/storage/local')).toContain('Datastore.Audit');
});

test('revokes the role that a former member has given herself on her guest', async () => {
  const { create, teach, grant, guestsOf } = await setUpTeacher();
  await create();
  await grant('/vms/101', 'bob@pve', 'PVEVMAdmin');
  await teach({ roster: rosterOf('ann') });
  expect(guestsOf('bob@pve')).toEqual([]);
});

test('keeps the pool of a class on which an administrator has set a ceiling', async () => {
  const { store, services, create, remove } = await setUpTeacher();
  await create();
  await delegatePool(services, { poolid, members: 2 }, root);
  await remove({ poolid }, sato);
  expect(readQuotas(store).get(poolid)?.ceiling?.members).toBe(2);
});

test('warns if the end date of the class is later than that of the ceiling', async () => {
  const { runAs } = await setUpTeacher();
  const [run, warn] = [runAs(sato), vi.fn()];
  const request = { node: 'pve1', poolid, roster: rosterOf('ann'), end: 4_100_000_000 };
  await applyClass({ ...run, task: { ...run.task, warn } }, request);
  expect(warn.mock.calls).toMatchObject([[{ id: 'class.endBeyondPool' }]]);
});

test('warns if the end date of the class has passed', async () => {
  const { runAs } = await setUpTeacher();
  const [run, warn] = [runAs(sato), vi.fn()];
  const request = { node: 'pve1', poolid, roster: rosterOf('ann'), end: 1_577_836_800 };
  await applyClass({ ...run, task: { ...run.task, warn } }, request);
  expect(warn.mock.calls).toMatchObject([[{ id: 'class.endHasPassed' }]]);
});

test('keeps only the member whose network a guest outside the class uses', async () => {
  const { store, create, target, remove } = await setUpTeacher();
  await create();
  for (const ann of namedMembers(store, target(), ['ann']) ?? [])
    await saveMember(store, ann, { network: 'cann' }, root);
  vi.spyOn(privateNetworks, 'listPrivateNetworks').mockReturnValue([
    partial({ vnet: 'cann', pools: [`${poolid}/ann`] }),
  ]);
  await registerGuest(store, 'qemu', 'pve1', 500, 'net0: virtio,bridge=cann\n', root);
  expect(planRemoval(store, target(), { poolid }).items).toContainEqual(
    expect.objectContaining({ id: 'cann', kept: 1 }),
  );
  await remove({ poolid }, sato);
  expect(target().members.map(({ id, record }) => [id, record.guests])).toEqual([['ann', []]]);
});

test('selects a member by her login, even if it is the name of the pool of another member', async () => {
  const { store, services, teach, target, remove, guestsOf } = await setUpTeacher();
  await teach({ roster: rosterOf('a.b', 'a-b'), image: ['900'] });
  expect(memberRows(services, target()).map(({ member }) => member)).toEqual(['a.b', 'a-b']);
  expect(() => namedMembers(store, target(), ['a-b-2'])).toThrow();
  await remove({ poolid, member: ['a-b'] }, sato);
  expect([guestsOf('a.b@pve'), guestsOf('a-b@pve')]).toEqual([[100], []]);
});

test('selects the present member, not a deleted account that had her login', async () => {
  const { store, create, teach, target } = await setUpTeacher();
  await create();
  await removeUser(store, 'ann@pve', root);
  await teach({});
  expect(namedMembers(store, target(), ['ann'])).toMatchObject([{ pool: `${poolid}/ann-2` }]);
});

test.each<[string, Partial<ClassRequest>]>([
  ['guest-memory', { 'guest-memory': 2048, memory: 1024 }],
  ['guest-memory', { 'guest-memory': 2048, 'running-memory': 1024 }],
  ['guest-memory', { 'guest-memory': 1024, memory: 1024, image: ['900', '901'] }],
  ['guest-cores', { 'guest-cores': 4, cpus: 2 }],
  ['guest-disk', { 'guest-disk': 8, disk: 4 }],
])('refuses a %s above the quota of a member: %j', async (option, request) => {
  const { store, create, apply } = await setUpTeacher();
  await create();
  const before = store.list('');
  const error = await apply(poolid, request).catch((refusal: Error) => refusal);
  expect(JSON.stringify(error)).toMatch(new RegExp(`${option}.*each member would need`));
  expect(store.list('')).toEqual(before);
});

test('keeps a guest that has taken a listed VMID after the removal was confirmed', async () => {
  const { store, create, addGuest, deleteGuest, target, runAs } = await setUpTeacher();
  await create();
  const stored = target();
  const removal = planRemoval(store, stored, { poolid });
  await deleteGuest(100);
  await addGuest(100, `${poolid}/ann`);
  await removeFromClass(runAs(sato), stored, removal);
  expect([...usedVmids(store)].sort()).toEqual([100, 900, 901]);
});

test('removes a member without creating guests, even if the image is gone', async () => {
  const { store, create, deleteGuest, remove } = await setUpTeacher();
  await create();
  for (const vmid of [101, 900]) await deleteGuest(vmid);
  await remove({ poolid, member: ['ann'] }, sato);
  expect([...usedVmids(store)]).toEqual([901]);
});

test("keeps a member's unnamed guest that has taken the VMID of a failed creation", async () => {
  const { store, teach, failingPools, addGuest, remove } = await setUpTeacher();
  failingPools.add(`${poolid}/ann`);
  await expect(teach({ roster: rosterOf('ann'), image: ['900'] })).rejects.toThrow('1 of 1');
  await addGuest(100, `${poolid}/ann`, '');
  await remove({ poolid }, sato);
  expect(usedVmids(store).has(100)).toBe(true);
});

test('does not recreate a removed member whose account had been deleted', async () => {
  const { store, create, teach, remove } = await setUpTeacher();
  await create();
  await removeUser(store, 'ann@pve', root);
  await remove({ poolid, member: ['ann'] }, sato);
  await teach({});
  expect(readUserConfig(store).users.has('ann@pve')).toBe(false);
});

test.each([
  ['c', 'class-c'],
  ['school', 'class-school'],
])('keeps the members of a second class that uses the group of the ended class %s', async (pool, group) => {
  const { services, apply, remove, guestsOf } = await setUpTeacher();
  await apply(pool, { roster: rosterOf('ann') });
  await apply('school/d', { group, image: ['900'] });
  await remove({ poolid: pool });
  await apply('school/d', {});
  expect(memberRows(services, requireClass(services, 'school/d'))).toMatchObject([{ state: 'ready' }]);
  expect(guestsOf('ann@pve')).toEqual([100]);
});

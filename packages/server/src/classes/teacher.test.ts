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
import { aclNode } from '../access/user-config.ts';
import { createUser, removeUser } from '../access/users.ts';
import { registerGuest, usedVmids } from '../guests/core/guest-store.ts';
import { currentIdentity } from '../guests/core/identity.ts';
import { readQuotas } from '../guests/core/quota/quotas.ts';
import { guestDrivers } from '../guests/drivers.ts';
import { setPortRange } from '../guests/network/port-ranges.ts';
import * as natState from '../network/nat-state.ts';
import * as portRules from '../network/port-rules.ts';
import * as privateNetworks from '../network/sdn/config/private-network.ts';
import type { StorageDriver } from '../storage/core/driver.ts';
import { withVolumeRules } from '../storage/core/volumes.ts';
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
import { planRemoval, removeFromClass, requireRemoval, resetMembers } from './removal.ts';
import { loginsCsv, memberRows } from './report.ts';
import { classTestbed, root, rosterOf } from './testing/class.fixture.ts';

// A real hash takes a quarter of a second.
beforeEach(() => void vi.spyOn(password, 'hashPassword').mockImplementation(async (text) => `hash-${text}`));
afterEach(() => void vi.restoreAllMocks());

const sato = 'sato@pve';
const poolid = 'school/c';

async function setUp() {
  const bed = await classTestbed(['eve@pve']);
  const { store, services } = bed;
  await createUser(store, sato, {}, root);
  await registerGuest(store, 'qemu', 'pve1', 901, 'template: 1\n', root);
  const grant = (path: string, user: string, role: string) =>
    editAccess(store, root, ({ config }) => aclNode(config, path).users.set(user, new Map([[role, true]])));
  await grant('/vms/900', sato, 'PVETemplateUser');
  await grant('/sdn/zones/localnetwork/vmbr0/5', sato, 'PVESDNUser');
  const ceiling = { members: 3, guests: 3, end: 4_000_000_000 };
  await delegatePool(services, { poolid: 'school', teacher: sato, storage: 'local', ...ceiling }, root);
  const teach = (request: Partial<ClassRequest>, pool = poolid) => bed.apply(pool, request, sato);
  const create = () =>
    teach({ roster: rosterOf('ann', 'bob'), image: ['900'], 'allow-create': true, guests: 2 });
  const target = () => requireClass(services, poolid);
  const logins = () => loginsCsv(services, target(), undefined, { host: 'node', language: 'en' });
  return { ...bed, grant, teach, create, target, logins };
}

test('a teacher creates a class and removes it without a trace', async () => {
  const { store, create, remove, guestsOf, logins } = await setUp();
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
  const { store, teach, grant } = await setUp();
  await grant('/vms/901', 'gone@pve', 'PVEVMAdmin');
  const before = store.list('');
  const error = await teach({ roster: rosterOf('ann'), ...request }).catch((refusal: Error) => refusal);
  expect(`${error?.message} ${JSON.stringify(error)}`).toMatch(reason);
  expect(store.list('')).toEqual(before);
});

test('refuses private networks on a node that cannot have them, before it creates accounts', async () => {
  const { store, apply } = await setUp();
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
  const { create, teach, remove } = await setUp();
  await create();
  await teach({ roster: rosterOf('ann') });
  await expect(teach({ roster: rosterOf('cy', 'di') }, 'school/d')).rejects.toThrow('would need 4');
  await remove({ poolid, former: true }, sato);
  await teach({ roster: rosterOf('cy', 'di') }, 'school/d');
});

test('leaves the ceiling alone if the class is the delegated pool itself', async () => {
  const { store, teach, remove } = await setUp();
  const before = readQuotas(store).get('school');
  await teach({ roster: rosterOf('ann'), guests: 99, end: 4_100_000_000 }, 'school');
  await remove({ poolid: 'school' }, sato);
  expect(readQuotas(store).get('school')).toEqual(before);
  expect(readUserConfig(store).pools.has('school')).toBe(true);
});

test('extends one member or all, but not past the ceiling', async () => {
  const { store, create, target, runAs } = await setUp();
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
  const { store, create, target, runAs, addGuest } = await setUp();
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
  const { store, create, target, runAs, grant } = await setUp();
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
  const { store, create, target, runAs } = await setUp();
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
  const { services, runAs } = await setUp();
  await provisionClass(runAs(root), { poolid, group: 'students', templates: '900' });
  await replacePasswords(runAs(root), requireClass(services, poolid), undefined);
  expect(requireClass(services, poolid).members.map(({ record }) => record.password)).toEqual([undefined]);
});

test('neither shows, resets nor deletes an account that has been given other access', async () => {
  const { store, create, grant, target, runAs, remove, logins } = await setUp();
  await create();
  await grant('/', 'ann@pve', 'Administrator');
  const hash = readShadow(store).get('ann') ?? '';
  expect(logins()).not.toContain(hash.slice('hash-'.length));
  await replacePasswords(runAs(sato), target(), undefined);
  expect(logins()).not.toContain(hash.slice('hash-'.length));
  // The new password opens only her guests.
  expect(logins()).toContain(target().members[0]?.record.password);
  await remove({ poolid }, sato);
  expect([...readShadow(store)]).toEqual([['ann', hash]]);
});

test('does not take over the account of a namesake of a deleted member', async () => {
  const { store, create, teach, remove, guestsOf } = await setUp();
  await create();
  await removeUser(store, 'ann@pve', root);
  await createUser(store, 'ann@pve', {}, root);
  await expect(teach({})).rejects.toThrow('failed for 1 of');
  expect(guestsOf('ann@pve')).toEqual([]);
  await remove({ poolid }, sato);
  expect(readUserConfig(store).users.has('ann@pve')).toBe(true);
});

test('keeps a guest that has taken the VMID of a guest of the class, unless told otherwise', async () => {
  const { store, create, addGuest, deleteGuest, target, remove, guestsOf } = await setUp();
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
  const { store, create, teach, remove } = await setUp();
  await create();
  await teach({ delete: 'image' });
  expect(usedVmids(store).size).toBe(4);
  await remove({ poolid, former: true }, sato);
  expect([usedVmids(store).size, readUserConfig(store).users.has('ann@pve')]).toEqual([2, true]);
});

test('deletes nothing in a reset if the image can no longer be used', async () => {
  const { store, create, grant, target, runAs } = await setUp();
  await create();
  await grant('/vms/900', sato, 'NoAccess');
  await expect(resetMembers(runAs(sato), target(), undefined)).rejects.toThrow('/vms/900');
  expect(usedVmids(store).size).toBe(4);
});

test('completes a run that was interrupted at any write', async () => {
  for (let allowed = 0, isComplete = false; !isComplete; allowed++) {
    const { store, create, guestsOf } = await setUp();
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
  const { store, create, apply, privileges, target } = await setUp();
  await create();
  await editAccess(store, root, ({ config }) => config.acl.delete('/pool/school'));
  await apply(poolid, {});
  expect([privileges(sato, '/vms/100'), target().plan.teacher]).toEqual([[], undefined]);
});

test.each([true, false])(
  'drops a teacher whose account was deleted (has a namesake: %s)',
  async (hasNamesake) => {
    const { store, apply, privileges } = await setUp();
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
  const { create, target, runAs, privileges } = await setUp();
  await create();
  const uses = async () => [{ path: '/storage/local', role: 'PVEAuditor' }];
  await applyGrants(runAs(sato), target(), partial<ClassImages>({ uses }));
  expect(privileges('ann@pve', '/storage/local')).toContain('Datastore.Audit');
});

test('revokes the role that a former member has given herself on her guest', async () => {
  const { create, teach, grant, guestsOf } = await setUp();
  await create();
  await grant('/vms/101', 'bob@pve', 'PVEVMAdmin');
  await teach({ roster: rosterOf('ann') });
  expect(guestsOf('bob@pve')).toEqual([]);
});

test('keeps the pool of a class on which an administrator has set a ceiling', async () => {
  const { store, services, create, remove } = await setUp();
  await create();
  await delegatePool(services, { poolid, members: 2 }, root);
  await remove({ poolid }, sato);
  expect(readQuotas(store).get(poolid)?.ceiling?.members).toBe(2);
});

test('warns if the end date of the class is later than that of the ceiling', async () => {
  const { runAs } = await setUp();
  const [run, warn] = [runAs(sato), vi.fn()];
  const request = { node: 'pve1', poolid, roster: rosterOf('ann'), end: 4_100_000_000 };
  await applyClass({ ...run, task: { ...run.task, warn } }, request);
  expect(warn.mock.calls).toMatchObject([[{ id: 'class.endBeyondPool' }]]);
});

test('keeps only the member whose network a guest outside the class uses', async () => {
  const { store, create, target, remove } = await setUp();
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

test('keeps the SSH port in a reset after a range of ports has been delegated', async () => {
  const { store, api, apply, target, runAs, logins } = await setUp();
  vi.spyOn(natState, 'natBridge').mockReturnValue(partial({ name: 'vmbr9' }));
  vi.spyOn(portRules, 'listeningPorts').mockResolvedValue([]);
  api.guestLines = 'net0: virtio,bridge=vmbr9\n';
  await apply(poolid, { roster: rosterOf('ann'), image: ['900'], 'forward-ssh': true });
  await setPortRange(store, 'school', { first: 20_000, last: 20_009 }, root);
  await resetMembers(runAs(root), target(), undefined);
  expect(logins()).toContain('ssh -p 2200 ');
});

test('waits until HA has stopped a guest before a reset, and warns that the guest leaves HA', async () => {
  const { store, create, target, runAs } = await setUp();
  await create();
  await store.commit([], [{ path: 'ha/resources.cfg', text: 'vm: 100\n' }]);
  vi.spyOn(guestDrivers.qemu.lifecycle, 'isRunning').mockReturnValueOnce(true).mockReturnValueOnce(true);
  const [run, warn, stored] = [runAs(sato), vi.fn(), target()];
  await resetMembers({ ...run, task: { ...run.task, warn } }, stored, namedMembers(store, stored, ['ann']));
  expect(warn.mock.calls).toMatchObject([[{ id: 'class.leftHa' }]]);
});

test('recreates the guests that a reset has deleted before it fails on another', async () => {
  const { store, api, apply, target, runAs, guestsOf } = await setUp();
  await apply(poolid, { roster: rosterOf('ann'), image: ['900'] });
  api.guestLines = 'protection: 1\n';
  await apply(poolid, { image: ['900', '901'] });
  await expect(resetMembers(runAs(root), target(), undefined)).rejects.toThrow('1 of 1');
  expect([guestsOf('ann@pve').length, usedVmids(store).size]).toEqual([2, 4]);
});

test('selects a member by her login, even if it is the name of the pool of another member', async () => {
  const { store, services, teach, target, remove, guestsOf } = await setUp();
  await teach({ roster: rosterOf('a.b', 'a-b'), image: ['900'] });
  expect(memberRows(services, target()).map(({ member }) => member)).toEqual(['a.b', 'a-b']);
  expect(() => namedMembers(store, target(), ['a-b-2'])).toThrow();
  await remove({ poolid, member: ['a-b'] }, sato);
  expect([guestsOf('a.b@pve'), guestsOf('a-b@pve')]).toEqual([[100], []]);
});

test('selects the present member, not a deleted account that had her login', async () => {
  const { store, create, teach, target } = await setUp();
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
  const { store, create, apply } = await setUp();
  await create();
  const before = store.list('');
  const error = await apply(poolid, request).catch((refusal: Error) => refusal);
  expect(JSON.stringify(error)).toMatch(new RegExp(`${option}.*each member would need`));
  expect(store.list('')).toEqual(before);
});

test('does not delete a guest in a later run after its reset has failed', async () => {
  const { store, create, teach, target, runAs } = await setUp();
  await create();
  const before = currentIdentity(store, 100);
  const run = runAs(sato);
  const step = () => Promise.reject(new Error('the storage is offline'));
  await expect(resetMembers({ ...run, task: { ...run.task, step } }, target(), undefined)).rejects.toThrow(
    '2 of 2',
  );
  await teach({});
  expect(currentIdentity(store, 100)).toEqual(before);
});

test('keeps a guest that has taken a listed VMID after the removal was confirmed', async () => {
  const { store, create, addGuest, deleteGuest, target, runAs } = await setUp();
  await create();
  const stored = target();
  const removal = planRemoval(store, stored, { poolid });
  await deleteGuest(100);
  await addGuest(100, `${poolid}/ann`);
  await removeFromClass(runAs(sato), stored, removal);
  expect([...usedVmids(store)].sort()).toEqual([100, 900, 901]);
});

test('removes a member without creating guests, even if the image is gone', async () => {
  const { store, create, deleteGuest, remove } = await setUp();
  await create();
  for (const vmid of [101, 900]) await deleteGuest(vmid);
  await remove({ poolid, member: ['ann'] }, sato);
  expect([...usedVmids(store)]).toEqual([901]);
});

test.each<[string, Partial<ClassRequest>]>([
  ['memory', { memory: 256 }],
  ['disk space', { disk: 0 }],
  ['guests', { guests: 0 }],
])('deletes nothing in a reset if the limit for %s is too low: %j', async (resource, request) => {
  const { store, create, teach, target, runAs } = await setUp();
  await create();
  await teach(request);
  const [run, warn] = [runAs(sato), vi.fn()];
  await expect(resetMembers({ ...run, task: { ...run.task, warn } }, target(), undefined)).rejects.toThrow();
  expect(usedVmids(store).size).toBe(4);
  expect(JSON.stringify(warn.mock.calls)).toContain(resource);
});

test('resets a class that fills its ceiling, but deletes nothing after the ceiling was lowered', async () => {
  const { store, services, create, target, runAs } = await setUp();
  await create();
  await delegatePool(services, { poolid: 'school', guests: 2 }, root);
  await resetMembers(runAs(sato), target(), undefined);
  await delegatePool(services, { poolid: 'school', guests: 1 }, root);
  await expect(resetMembers(runAs(sato), target(), undefined)).rejects.toThrow('2 of 2');
  expect(usedVmids(store).size).toBe(4);
});

test('replaces a reset guest before one that the member has deleted to make room for her own', async () => {
  const { apply, addGuest, deleteGuest, target, runAs } = await setUp();
  await apply(poolid, { roster: rosterOf('ann'), image: ['900', '901'], guests: 2 });
  await deleteGuest(100);
  await addGuest(500, `${poolid}/ann`);
  await expect(resetMembers(runAs(root), target(), undefined)).rejects.toThrow('1 of 1');
  const finished = target().members[0]?.record.guests.filter(({ identity }) => identity);
  expect(finished).toMatchObject([{ image: '901', vmid: 101 }]);
});

test('names the image that is gone when it refuses a reset', async () => {
  const { create, deleteGuest, target, runAs } = await setUp();
  await create();
  await deleteGuest(900);
  await expect(resetMembers(runAs(sato), target(), undefined)).rejects.toThrow("the image '900' is gone");
});

test("keeps a member's unnamed guest that has taken the VMID of a failed creation", async () => {
  const { store, teach, failingPools, addGuest, remove } = await setUp();
  failingPools.add(`${poolid}/ann`);
  await expect(teach({ roster: rosterOf('ann'), image: ['900'] })).rejects.toThrow('1 of 1');
  await addGuest(100, `${poolid}/ann`, '');
  await remove({ poolid }, sato);
  expect(usedVmids(store).has(100)).toBe(true);
});

test('does not recreate a removed member whose account had been deleted', async () => {
  const { store, create, teach, remove } = await setUp();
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
  const { services, apply, remove, guestsOf } = await setUp();
  await apply(pool, { roster: rosterOf('ann') });
  await apply('school/d', { group, image: ['900'] });
  await remove({ poolid: pool });
  await apply('school/d', {});
  expect(memberRows(services, requireClass(services, 'school/d'))).toMatchObject([{ state: 'ready' }]);
  expect(guestsOf('ann@pve')).toEqual([100]);
});

test('deletes nothing in a reset if a thin pool would stay above its fill limit', async () => {
  const { store, services, api, create, target, runAs } = await setUp();
  api.guestLines = 'scsi0: local:100/vm-100-disk-0.raw,size=1G\n';
  await create();
  const { capabilities } = await services.storage.driver('local');
  const status = async () => ({ total: 100, used: 95, available: 5 });
  const pool = withVolumeRules('local', partial<StorageDriver>({ capabilities, status }), 0.9);
  vi.spyOn(services.storage, 'driver').mockResolvedValue(pool);
  const resetAnn = (used: number) => {
    vi.spyOn(services.storage, 'info').mockResolvedValue(partial({ format: 'raw', size: 50, used }));
    const stored = target();
    return resetMembers(runAs(sato), stored, namedMembers(store, stored, ['ann']));
  };
  const before = currentIdentity(store, 100);
  await expect(resetAnn(4)).rejects.toThrow('1 of 1');
  expect(currentIdentity(store, 100)).toEqual(before);
  await resetAnn(6);
  expect(currentIdentity(store, 100)).not.toEqual(before);
});

test('keeps both guests in a backup job if a reset fails after the deletion and is completed later', async () => {
  const { store, teach, failingPools, addGuest, deleteGuest, target, runAs, guestsOf } = await setUp();
  await addGuest(100, 'school');
  await teach({ roster: rosterOf('ann', 'bob'), image: ['900'] });
  const text = 'vzdump: nightly\n\tschedule daily\n\tvmid 101,102\n';
  await store.commit([], [{ path: 'jobs.cfg', text }]);
  failingPools.add(`${poolid}/ann`);
  await expect(resetMembers(runAs(sato), target(), undefined)).rejects.toThrow('1 of 2');
  failingPools.clear();
  await deleteGuest(100);
  await teach({});
  expect(store.get('jobs.cfg')?.text).toContain(`vmid ${guestsOf('ann@pve')},${guestsOf('bob@pve')}\n`);
});

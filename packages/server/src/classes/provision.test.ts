import { expect, test } from 'vitest';
import { editAccess, readUserConfig } from '../access/access-documents.ts';
import { addSshKeys } from '../access/ssh-keys.ts';
import { aclNode } from '../access/user-config.ts';
import { changeUser, createUser, removeUser } from '../access/users.ts';
import { claimGuest, usedVmids } from '../guests/core/guest-store.ts';
import { readQuotas, updateQuota } from '../guests/core/quota/quotas.ts';
import { classDocuments } from '../upgrade/steps/classes.ts';
import { provisionClass } from './provision.ts';
import { classTestbed, root } from './testing/class.fixture.ts';

async function setUp(users: readonly string[]) {
  const bed = await classTestbed(users);
  const run = (request: Partial<Parameters<typeof provisionClass>[1]>) =>
    provisionClass(bed.runAs(root), { poolid: 'class', ...request });
  const upgrade = () => classDocuments.run(bed.runAs(root).services);
  return { ...bed, run, upgrade };
}

const first = { group: 'students', templates: '900', guests: 2 };

test('gives each of 30 members access to one guest of their own, even if their names are alike', async () => {
  const users = ['a.b@pve', 'a-b@pve', 'a-b@pam', ...Array.from({ length: 27 }, (_, at) => `s${at}@pve`)];
  const { store, run, privileges } = await setUp(users);
  await run(first);
  const seen = users.map((user) =>
    [...usedVmids(store)].filter((vmid) => privileges(user, `/vms/${vmid}`).length > 0),
  );
  expect(seen.map(({ length }) => length)).toEqual(users.map(() => 1));
  expect(new Set(seen.flat()).size).toBe(30);
});

test('continues after a failed clone, and adds only that clone in the next run', async () => {
  const { store, run, failingPools } = await setUp(['ann@pve', 'bob@pve']);
  failingPools.add('class/ann');
  await expect(run(first)).rejects.toThrow('1 of 2 members');
  failingPools.clear();
  await run({});
  await run({});
  expect([...readUserConfig(store).pools.values()].map(({ vms }) => [...vms])).toEqual([[], [101], [100]]);
});

test('applies a new role and new limits, but keeps the limit of a single member', async () => {
  const { store, run, privileges } = await setUp(['ann@pve', 'bob@pve']);
  await run(first);
  await updateQuota(store, 'class/ann', root, (quota) => ({ ...quota, limits: { guests: 9 } }));
  await run({ guests: 3, role: 'PVEVMUser' });
  expect(['ann', 'bob'].map((name) => readQuotas(store).get(`class/${name}`)?.limits)).toEqual([
    { guests: 9 },
    { guests: 3 },
  ]);
  expect(privileges('ann@pve', '/vms/100')).toContain('VM.Console');
  expect(privileges('ann@pve', '/vms/100')).not.toContain('VM.Allocate');
});

test('lets members use the storage and only the VLAN of the template', async () => {
  const { run, privileges } = await setUp(['ann@pve']);
  await run({ ...first, 'allow-create': true });
  expect(privileges('ann@pve', '/storage/local')).toContain('Datastore.AllocateSpace');
  expect(privileges('ann@pve', '/sdn/zones/localnetwork/vmbr0/5')).toContain('SDN.Use');
  expect(privileges('ann@pve', '/sdn/zones/localnetwork/vmbr0')).toEqual([]);
});

test('creates a full clone if the storage has no linked clones', async () => {
  const { store, run, api } = await setUp(['ann@pve']);
  api.linksClones = false;
  await run(first);
  expect(usedVmids(store).has(100)).toBe(true);
});

test('retries the SSH keys until the clone has received them, and keeps its other keys', async () => {
  const { store, run, api } = await setUp(['ann@pve']);
  const key = 'ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIOMqqnkVzrm0SdG6UOoqKLsabgH5C9okWi0dh2l9GKJl ann';
  await addSshKeys(store, 'ann@pve', key, 'ann@pve');
  api.refusesKeys = true;
  await expect(run(first)).rejects.toThrow('1 of 1 members');
  api.refusesKeys = false;
  await run({});
  await run({});
  expect(api.sentKeys).toEqual([expect.stringContaining(` teacher\n${key}`)]);
});

test('reports the unfinished clone of an earlier run, and creates no second one', async () => {
  const { store, run, failingPools } = await setUp(['ann@pve']);
  failingPools.add('class/ann');
  await expect(run(first)).rejects.toThrow('1 of 1 members');
  failingPools.clear();
  await claimGuest(store, 'qemu', 'pve1', 100, root, 'clone', 'class/ann');
  await expect(run({})).rejects.toThrow('1 of 1 members');
  expect([...usedVmids(store)].sort()).toEqual([100, 900]);
});

test('takes the access from a user who leaves the group, and returns the same guest when she rejoins', async () => {
  const { store, run, guestsOf } = await setUp(['ann@pve']);
  await run(first);
  await changeUser(store, 'ann@pve', { groups: [] }, root);
  await run({});
  expect([guestsOf('ann@pve'), usedVmids(store).has(100)]).toEqual([[], true]);
  await changeUser(store, 'ann@pve', { groups: ['students'] }, root);
  await run({});
  expect(guestsOf('ann@pve')).toEqual([100]);
});

test.each([true, false])('gives a namesake of a deleted user a new pool (had left: %s)', async (hasLeft) => {
  const { store, run, guestsOf } = await setUp(['ann@pve']);
  await run(first);
  if (hasLeft) await changeUser(store, 'ann@pve', { groups: [] }, root).then(() => run({}));
  await removeUser(store, 'ann@pve', root);
  await createUser(store, 'ann@pve', { groups: ['students'] }, root);
  await run({});
  await run({});
  expect(guestsOf('ann@pve')).toEqual([101]);
  expect(readQuotas(store).get('class/ann')?.owner).toBeUndefined();
});

test("takes 'allow-create' back, except for what the group had before", async () => {
  const { store, run, privileges } = await setUp(['ann@pve']);
  await editAccess(store, root, ({ config }) =>
    aclNode(config, '/storage/local').groups.set('students', new Map([['PVEDatastoreUser', true]])),
  );
  await run({ ...first, 'allow-create': true });
  await run({});
  expect(privileges('ann@pve', '/vms/900')).toContain('VM.Clone');
  await run({ 'allow-create': false });
  expect(privileges('ann@pve', '/vms/900')).toEqual([]);
  expect(privileges('ann@pve', '/storage/local')).toContain('Datastore.AllocateSpace');
});

test('keeps the role that an administrator has given one member instead', async () => {
  const { store, run, privileges } = await setUp(['ann@pve']);
  await run(first);
  await editAccess(store, root, ({ config }) =>
    aclNode(config, '/pool/class/ann').users.set('ann@pve', new Map([['PVEVMUser', true]])),
  );
  await run({});
  expect(privileges('ann@pve', '/vms/100')).not.toContain('VM.Allocate');
});

test('continues a class of an earlier release without a second clone', async () => {
  const { store, run, upgrade, guestsOf, addGuest, remove } = await setUp(['ann@pve', 'bob@pve']);
  const access =
    'pool:class::::\npool:class/ann::::\nacl:1:/pool/class/ann:ann@pve:PVEPoolUser,PVEVMAdmin:\n';
  await store.commit([], [{ path: 'user.cfg', text: store.get('user.cfg')?.text + access }]);
  const plan = { group: 'students', templates: [900], role: 'PVEVMAdmin', limits: { guests: 2 } };
  await updateQuota(store, 'class', root, () => ({ plan }));
  await updateQuota(store, 'class/ann', root, () => ({
    owner: 'ann@pve',
    limits: plan.limits,
    clones: { 900: 150 },
  }));
  await addGuest(150, 'class/ann');
  await upgrade();
  await upgrade();
  await run({});
  expect([guestsOf('ann@pve'), guestsOf('bob@pve')]).toEqual([[150], [100]]);
  expect(readQuotas(store).get('class/bob')).toMatchObject({ owner: 'bob@pve', clones: { 900: 100 } });
  await remove({ poolid: 'class' });
  const { pools, users } = readUserConfig(store);
  expect([[...usedVmids(store)], [...pools.keys()], users.size]).toEqual([[900], ['class'], 3]);
});

test('revokes the role of a former member in a class of an earlier release', async () => {
  const { store, run, upgrade, guestsOf, addGuest } = await setUp(['ann@pve']);
  const access =
    'pool:class::::\npool:class/ann::::\nacl:1:/pool/class/ann:ann@pve:PVEPoolUser,PVEVMAdmin:\n';
  await store.commit([], [{ path: 'user.cfg', text: store.get('user.cfg')?.text + access }]);
  const plan = { group: 'students', templates: [900], role: 'PVEVMAdmin', limits: {} };
  await updateQuota(store, 'class', root, () => ({ plan }));
  await updateQuota(store, 'class/ann', root, () => ({ owner: 'ann@pve', clones: { 900: 150 } }));
  await addGuest(150, 'class/ann');
  await upgrade();
  await changeUser(store, 'ann@pve', { groups: [] }, root);
  await run({});
  expect(guestsOf('ann@pve')).toEqual([]);
});

test('sets the end date of the class, and changes that of its pool only if it has one', async () => {
  const { store, run } = await setUp(['ann@pve']);
  const ends = () => ['class', 'class/ann'].map((pool) => readQuotas(store).get(pool)?.end);
  await run({ ...first, end: 4e9 });
  expect(ends()).toEqual([undefined, 4e9]);
  await updateQuota(store, 'class', root, (quota) => ({ ...quota, end: 3e9 }));
  await run({ end: 5e9 });
  expect(ends()).toEqual([5e9, 5e9]);
  await run({ delete: 'end' });
  expect(ends()).toEqual([undefined, undefined]);
});

import { RyokanError } from '@ryokan/api/errors.ts';
import { expect, test } from 'vitest';
import { readUserConfig } from '../../access/access-documents.ts';
import { changeAcl } from '../../access/acl.ts';
import { privilegesOnPath } from '../../access/permissions.ts';
import { addToPool, createPool } from '../../access/pools.ts';
import { addSshKeys } from '../../access/ssh-keys.ts';
import { ClusterClient, type Transport } from '../../cluster/rpc/cluster-client.ts';
import { MemoryStore } from '../../config-store/memory-store.ts';
import { claimGuest, registerGuest, usedVmids } from '../../guests/core/guest-store.ts';
import { readQuotas, updateQuota } from '../../guests/core/quota/quotas.ts';
import { withGuestHooks } from '../../guests/transaction-hooks.ts';
import { testServices, testTask } from '../../node/testing/services.ts';
import { provision } from './provision.ts';

const root = 'root@pam';

/** The API is replaced by the functions behind it, and a clone has no disks. */
async function setUp(users: readonly string[]) {
  const store = withGuestHooks(new MemoryStore());
  const text = `${users.map((user) => `user:${user}:1:0::::::\n`).join('')}group:students:${users.join(',')}::\n`;
  await store.commit([], [{ path: 'user.cfg', text }]);
  const template =
    'template: 1\nnet0: virtio,bridge=vmbr0,tag=5\nscsi0: local:900/base-900-disk-0.raw,size=1G\n';
  await registerGuest(store, 'qemu', 'pve1', 900, template, root);
  const failingPools = new Set<string>();
  const api = { refusesKeys: false, linksClones: true, sentKeys: [] as string[] };
  const transport: Transport = async (node, { path, params }) => {
    const values = new Map(Object.entries(params ?? {}));
    const value = (name: string) => String(values.get(name) ?? '');
    const list = (name: string) => value(name).split(',').filter(Boolean);
    if (path === '/pools') return createPool(store, value('poolid'), '', root);
    if (path === '/access/acl') {
      const subjects = { users: list('users'), groups: list('groups'), tokens: [] };
      const flags = { propagate: value('propagate') !== 'false', remove: value('delete') === 'true' };
      return changeAcl(store, { path: value('path'), roles: list('roles'), ...subjects, ...flags }, root);
    }
    if (path.endsWith('/config')) {
      if (api.refusesKeys) throw new RyokanError('locked', 'the VM is locked');
      return api.sentKeys.push(decodeURIComponent(value('sshkeys')));
    }
    if (!path.endsWith('/clone')) return { status: 'stopped', exitstatus: 'OK' };
    const [vmid, pool] = [Number(value('newid')), value('pool')];
    if (!api.linksClones && value('full') !== 'true')
      throw new RyokanError('unsupported', 'no linked clones');
    if (failingPools.has(pool)) throw new RyokanError('no-space', 'the storage is full');
    await registerGuest(store, 'qemu', node, vmid, 'sshkeys: teacher\n', root, { pool });
    await addToPool(store, pool, vmid, root);
    return 'UPID:pve1:00000001:00000001:00000001:qmclone:900:root@pam:';
  };
  const services = testServices({ store, storage: { configs: () => [] } });
  const run = (request: Partial<Parameters<typeof provision>[1]>) =>
    provision(
      { services, client: new ClusterClient({ transport }), task: testTask() },
      { poolid: 'class', ...request },
    );
  const privileges = (user: string, path: string) => [
    ...privilegesOnPath(readUserConfig(store), user, path).set,
  ];
  return { store, run, privileges, failingPools, api };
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
  await expect(run(first)).rejects.toThrow('1 of 2 pools');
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
  await expect(run(first)).rejects.toThrow('1 of 1 pools');
  api.refusesKeys = false;
  await run({});
  await run({});
  expect(api.sentKeys).toEqual([`teacher\n${key}`]);
});

test('reports the unfinished clone of an earlier run, and creates no second one', async () => {
  const { store, run, failingPools } = await setUp(['ann@pve']);
  failingPools.add('class/ann');
  await expect(run(first)).rejects.toThrow('1 of 1 pools');
  failingPools.clear();
  await claimGuest(store, 'qemu', 'pve1', 100, root, 'clone', 'class/ann');
  await expect(run({})).rejects.toThrow('1 of 1 pools');
  expect([...usedVmids(store)].sort()).toEqual([100, 900]);
});

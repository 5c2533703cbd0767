/** A node in memory on which classes run. The API is replaced by the functions behind it, and a guest has no disks. */
import { RyokanError } from '@ryokan/api/errors.ts';
import { partial } from '@ryokan/api/testing/partial.ts';
import { readUserConfig } from '../../access/access-documents.ts';
import { changeAcl, forgetGuest } from '../../access/acl.ts';
import type { Caller } from '../../access/caller.ts';
import { privilegesOnPath } from '../../access/permissions.ts';
import { addToPool } from '../../access/pools.ts';
import { ClusterClient, type Transport } from '../../cluster/rpc/cluster-client.ts';
import { MemoryStore } from '../../config-store/memory-store.ts';
import { guestOwner, registerGuest, removeGuest, usedVmids } from '../../guests/core/guest-store.ts';
import { guestDrivers } from '../../guests/drivers.ts';
import { withGuestHooks } from '../../guests/transaction-hooks.ts';
import { testServices, testTask } from '../../node/testing/services.ts';
import type { StorageDriver } from '../../storage/core/driver.ts';
import type { Volume } from '../../storage/core/manager.ts';
import { randomId } from '../../util/random-id.ts';
import type { ClassRequest } from '../change.ts';
import { requireClass } from '../documents.ts';
import { applyClass } from '../reconcile.ts';
import { planRemoval, removeFromClass } from '../removal.ts';
import { type ClassRun, separateSteps } from '../run.ts';

export const root = 'root@pam';

export const rosterOf = (...logins: string[]): string =>
  Buffer.from(`login,name\n${logins.map((login) => `${login},Name of ${login}\n`).join('')}`).toString(
    'base64',
  );

/** `users` are the members of the group `students`. VM 900 is a template. */
export async function classTestbed(users: readonly string[]) {
  const store = withGuestHooks(new MemoryStore());
  const text = `${users.map((user) => `user:${user}:1:0::::::\n`).join('')}group:students:${users.join(',')}::\n`;
  await store.commit([], [{ path: 'user.cfg', text }]);
  const template =
    'template: 1\nnet0: virtio,bridge=vmbr0,tag=5\nscsi0: local:900/base-900-disk-0.raw,size=1G\n';
  await registerGuest(store, 'qemu', 'pve1', 900, template, root);
  const failingPools = new Set<string>();
  const api = {
    refusesKeys: false,
    linksClones: true,
    sentKeys: [] as string[],
    offlineNodes: new Set<string>(),
    resizedTo: [] as string[],
    /** Further lines in the config of each new guest. */
    guestLines: '',
    guestNode: 'pve1',
  };
  const addGuest = async (vmid: number, pool: string, name = 'own', lines = '') => {
    const config = `${name && `name: ${name}\n`}meta: uid=${randomId()}\nsshkeys: ssh-ed25519%20AAAAC3NzaC1lZDI1NTE5AAAAIA2MP6019eaMnzSHmIvKqb5UzSsreMzO1WXeplmPfD6w%20teacher\n${api.guestLines}${lines}`;
    await registerGuest(store, 'qemu', api.guestNode, vmid, config, root, { pool });
    await addToPool(store, pool, vmid, root);
  };
  const deleteGuest = async (vmid: number) => {
    await removeGuest(store, 'qemu', guestOwner(store, vmid)?.node ?? '', vmid, root);
    await forgetGuest(store, vmid, root);
  };
  const upid = 'UPID:pve1:00000001:00000001:00000001:qmclone:900:root@pam:';
  const transport: Transport = async (node, { method, path, params, user = root }) => {
    if (api.offlineNodes.has(node)) throw new RyokanError('unavailable', `node '${node}' is offline`);
    const values = new Map(Object.entries(params ?? {}));
    const value = (name: string) => String(values.get(name) ?? '');
    const list = (name: string) => value(name).split(',').filter(Boolean);
    if (path === '/access/acl') {
      const subjects = { users: list('users'), groups: list('groups'), tokens: [] };
      const flags = { propagate: value('propagate') !== 'false', remove: false };
      return changeAcl(store, { path: value('path'), roles: list('roles'), ...subjects, ...flags }, user);
    }
    if (method === 'DELETE') {
      const vmid = Number(/qemu\/(\d+)/.exec(path)?.[1]);
      if (guestDrivers.qemu.lifecycle.isRunning(services.paths, vmid))
        throw new RyokanError('state', 'the VM is running');
      return deleteGuest(vmid).then(() => upid);
    }
    if (/status\/(?:stop|start)$/.test(path)) return upid;
    if (path.endsWith('/resize')) return void api.resizedTo.push(value('size'));
    if (path.endsWith('/config')) {
      if (api.refusesKeys) throw new RyokanError('locked', 'the VM is locked');
      return void api.sentKeys.push(decodeURIComponent(value('sshkeys')));
    }
    if (!path.endsWith('/clone')) return { status: 'stopped', exitstatus: 'OK' };
    if (!api.linksClones && value('full') !== 'true')
      throw new RyokanError('unsupported', 'no linked clones');
    if (failingPools.has(value('pool'))) throw new RyokanError('no-space', 'the storage is full');
    const size = ['cores', 'memory'].map((key) => value(key) && `${key}: ${value(key)}\n`);
    await addGuest(Number(value('newid')), value('pool'), value('name'), size.join(''));
    return upid;
  };
  const storage = {
    configs: () => [],
    config: () => ({}),
    info: async () => partial<Volume>({ format: 'raw', size: 0, used: 0 }),
    assertContentAllowed() {},
    availableBytes: async () => 0,
    driver: async () =>
      partial<StorageDriver>({
        capabilities: { thin: true, linkedClone: ['raw'] },
        status: async () => partial({ available: 0 }),
      }),
  };
  const services = testServices({ store, storage });
  const privileges = (user: string, path: string) => [
    ...privilegesOnPath(readUserConfig(store), user, path).set,
  ];
  const runAs = (user: string): ClassRun => {
    const can: Caller['can'] = (path, wanted, any) =>
      wanted[any ? 'some' : 'every']((privilege) => privileges(user, path).includes(privilege));
    const authorize: Caller['authorize'] = (path, wanted, any) => {
      if (!can(path, wanted, any)) throw new RyokanError('forbidden', `Permission check failed (${path})`);
    };
    const run: ClassRun = {
      services,
      caller: partial<Caller>({ user, isRoot: user === root, can, authorize }),
      reach: 'public',
      client: new ClusterClient({ transport, user }),
      task: { ...testTask({ user }), step: (...args) => separateSteps(run, 'pve1').step(...args) },
      changeNetworks: () => Promise.reject(new Error('the testbed has no networks')),
      removeVolume: () => Promise.reject(new Error('the testbed has no volumes')),
      abortShutdowns: () => Promise.reject(new Error('the testbed has no tasks')),
    };
    return run;
  };
  return {
    ...{ store, services, api, failingPools, privileges, runAs, addGuest, deleteGuest },
    guestsOf: (user: string) =>
      [...usedVmids(store)].filter((vmid) => privileges(user, `/vms/${vmid}`).includes('VM.Console')),
    apply: (poolid: string, request: Partial<ClassRequest>, user = root) =>
      applyClass(runAs(user), { node: 'pve1', poolid, ...request }),
    remove(scope: Parameters<typeof planRemoval>[2], user = root) {
      const target = requireClass(services, scope.poolid);
      return removeFromClass(runAs(user), target, planRemoval(store, target, scope));
    },
  };
}

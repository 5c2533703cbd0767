/** @module-tag safety */
import { beforeEach, describe, expect, it } from 'vitest';
import { MemoryStore } from '../config-store/memory-store.ts';
import { parseConfigFile } from '../guests/core/config/config-file.ts';
import { loadGuest } from '../guests/guest.ts';
import { createLogger } from '../host/log.ts';
import { dataPaths } from '../host/paths.ts';
import { testServices } from '../node/testing/services.ts';
import { startChecks } from '../placement/start-checks.ts';
import { createStorageManager } from '../storage/core/configured-storages.ts';
import { withoutStaleLock } from './failover-locks.ts';
import { preflight, type Target } from './preflight.ts';
import { AgentLiveness } from './runtime/agent-liveness.ts';
import type { NodeReadiness } from './status.ts';

const ready: NodeReadiness = { memory: 2 ** 30, bridges: ['vmbr0'], unavailable: [] };
const base = 'memory: 512\nscsi0: nas:100/vm-100-disk-0.raw\nnet0: virtio=BC:24:11:00:00:01,bridge=vmbr0\n';
let store: MemoryStore;

beforeEach(async () => {
  store = new MemoryStore();
  const text = 'dir: nas\n\tpath /mnt/nas\n\tshared 1\n\ndir: own\n\tpath /mnt/own\n';
  await store.commit(
    [],
    [
      { path: 'storage.cfg', text },
      { path: 'vmlist/100', text: 'qemu pve1\n' },
    ],
  );
});

async function reasonFor(
  config: string,
  target: Partial<Target> = {},
  kind: 'migration' | 'recovery' = 'recovery',
) {
  await store.commit([], [{ path: 'nodes/pve1/qemu-server/100.conf', text: base + config }]);
  const paths = dataPaths('/nonexistent');
  const storage = createStorageManager({ store, paths, node: 'pve1', log: createLogger('test', 'silent') });
  const whole = { node: 'pve2', isAgentDown: false, readiness: ready, ...target };
  return preflight({ store, storage, paths }, 100, whole, kind)?.toString();
}

describe('preflight', () => {
  it('accepts a ready node, and a node that has reported nothing yet', async () => {
    expect(await reasonFor('')).toBeUndefined();
    expect(await reasonFor('', { readiness: undefined })).toBeUndefined();
  });

  it.each<[Partial<NodeReadiness>, string]>([
    [{ problem: 'watchdog untested' }, 'watchdog untested'],
    [{ bridges: [] }, "does not have the bridge 'vmbr0'"],
    [{ unavailable: ['nas'] }, "the storage 'nas' is not active"],
    [{ unavailable: ['own:snippets/hook.sh'] }, 'does not have the snippet'],
    [{ memory: 2 ** 28 }, 'it needs 512 MiB of memory'],
  ])('refuses a node that reports %j', async (report, reason) => {
    const readiness = { ...ready, ...report };
    expect(await reasonFor('hookscript: own:snippets/hook.sh\n', { readiness })).toContain(reason);
  });

  it('applies a failed start check only to the config that was checked', async () => {
    await reasonFor('cores: 8\n');
    const [check] = startChecks({ store }, loadGuest(testServices({ store }), 100));
    const readiness = { ...ready, refusals: { [check?.name ?? '']: { reason: 'too few CPUs' } } };
    expect(await reasonFor('cores: 8\n', { readiness })).toBe("it cannot start on node 'pve2': too few CPUs");
    expect(await reasonFor('cores: 8\nlock: backup\n', { readiness })).toContain('too few CPUs');
    expect(await reasonFor('cores: 2\n', { readiness })).toBeUndefined();
    for (const change of ['cores: 2', 'delete: cores'])
      expect(await reasonFor(`cores: 8\n\n[PENDING]\n${change}\n`, { readiness })).toBeUndefined();
  });

  it('lets an unapproved hook script prevent a recovery, but not the migration of a VM', async () => {
    const readiness = { ...ready, refusals: { 'hook:own:snippets/a.sh': { reason: 'not approved' } } };
    const config = 'hookscript: own:snippets/a.sh\n';
    expect(await reasonFor(config, { readiness })).toContain('not approved');
    expect(await reasonFor(config, { readiness }, 'migration')).toBeUndefined();
  });

  it('refuses a node whose agent is down', async () => {
    expect(await reasonFor('', { isAgentDown: true })).toContain('does not respond');
  });

  it.each([
    ['scsi1: own:100/vm-100-disk-1.raw\n', 'its disk scsi1'],
    ['lock: suspended\nvmstate: own:100/vm-100-state-suspend.raw\n', 'its disk vmstate'],
    ['lock: rollback\n', "'qm unlock 100'"],
    ['lock: create\n', 'it is locked (create)'],
    ['lock: mounted\n', "'pct unmount 100'"],
  ])('refuses to recover a guest with %j', async (config, reason) => {
    expect(await reasonFor(config)).toContain(reason);
  });

  it.each([
    ['sata0: own:100/vm-100-disk-1.raw\n', 'its disk sata0'],
    ['hostpci0: 0000:01:00.0\n', 'the device hostpci0'],
    ['memory: 2048\n', 'it needs 2048 MiB'],
    ['net1: virtio=BC:24:11:00:00:02,bridge=vmbr1\n', "the bridge 'vmbr1'"],
  ])('refuses to recover a VM whose start would apply the pending change %j', async (change, reason) => {
    const pending = `\n[PENDING]\n${change}`;
    expect(await reasonFor(pending)).toMatch(new RegExp(`pending changes.*${reason}`));
    expect(await reasonFor(pending, {}, 'migration')).toBeUndefined();
    expect(await reasonFor(`lock: suspended\nvmstate: nas:100/state.raw\n${pending}`)).toBeUndefined();
  });

  it('accepts pending changes that the node can apply', async () => {
    expect(await reasonFor('\n[PENDING]\nsata0: nas:100/vm-100-disk-1.raw\ndelete: net0\n')).toBeUndefined();
  });

  it('refuses a migration, but not a recovery, if the target lacks the storage of an unused disk', async () => {
    const text = `${store.get('storage.cfg')?.text}\ndir: one\n\tpath /mnt/one\n\tnodes pve1\n`;
    await store.commit([], [{ path: 'storage.cfg', text }]);
    const config = 'unused0: one:100/vm-100-disk-0.raw\n';
    expect(await reasonFor(config, {}, 'migration')).toContain("the storage 'one' of its disk unused0");
    expect(await reasonFor(config)).toBeUndefined();
    expect(await reasonFor('unused0: own:100/vm-100-disk-0.raw\n', {}, 'migration')).toBeUndefined();
  });

  it('accepts a host disk only if all nodes have it', async () => {
    expect(await reasonFor('scsi1: /dev/sdb,shared=1\n')).toBeUndefined();
    expect(await reasonFor('scsi1: /dev/disk/by-id/wwn-0x5000\n')).toBeUndefined();
    expect(await reasonFor('scsi1: /dev/sdb\n')).toContain('scsi1');
  });

  it.each([
    'dev0: /dev/null\ndev1: /dev/ryokan-absent,mode=0660',
    'mp0: /dev/ryokan-absent,mp=/data,shared=1',
  ])('refuses only the nodes that lack the host path of a container with %j', async (lines) => {
    const text = `rootfs: nas:200/vm-200-disk-0.raw\n${lines}\n`;
    await store.commit(
      [],
      [
        { path: 'vmlist/200', text: 'lxc pve1\n' },
        { path: 'nodes/pve1/lxc/200.conf', text },
      ],
    );
    const paths = dataPaths('/nonexistent');
    const storage = createStorageManager({ store, paths, node: 'pve1', log: createLogger('test', 'silent') });
    const reason = (unavailable: string[]) => {
      const target = { node: 'pve2', isAgentDown: false, readiness: { ...ready, unavailable } };
      return preflight({ store, storage, paths }, 200, target, 'recovery')?.toString();
    };
    expect(reason([])).toBeUndefined();
    expect(reason(['/dev/ryokan-absent'])).toBe("node 'pve2' does not have the device '/dev/ryokan-absent'");
  });

  it('lets a local disc prevent a migration, but not a recovery', async () => {
    const disc = 'ide2: own:iso/installer.iso,media=cdrom\n';
    expect(await reasonFor(disc)).toBeUndefined();
    expect(await reasonFor(disc, {}, 'migration')).toContain('Eject it first');
  });
});

it.each([
  ['lock: backup\n', {}],
  ['lock: suspending\nvmstate: nas:100/state.raw\n', {}],
  ['lock: suspended\nvmstate: nas:100/state.raw\n', { lock: 'suspended', vmstate: 'nas:100/state.raw' }],
  ['lock: rollback\n', { lock: 'rollback' }],
  ['lock: clone\n', { lock: 'clone' }],
])('a failover turns %j into %j', (text, properties) => {
  expect(withoutStaleLock(parseConfigFile(text, '100.conf')).properties).toEqual(properties);
});

describe('AgentLiveness', () => {
  it('reports an agent as down when its status stops changing', () => {
    const agents = new AgentLiveness();
    for (const now of [0, 21]) agents.observe('pve2', 5, true, now);
    expect([agents.isDown('pve2', 15), agents.isDown('pve2', 21)]).toEqual([false, true]);
  });

  it('reports an agent as down when its daemon disconnects, until it writes again', () => {
    const agents = new AgentLiveness();
    agents.observe('pve2', 5, true, 0);
    agents.observe('pve2', 5, false, 1);
    expect(agents.isDown('pve2', 1)).toBe(true);
    for (const now of [2, 3]) agents.observe('pve2', 6, false, now);
    expect(agents.isDown('pve2', 3)).toBe(false);
  });
});

import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { afterAll, beforeEach, expect, test } from 'vitest';
import { MemoryStore } from '../../config-store/memory-store.ts';
import { createLogger } from '../../host/log.ts';
import { dataPaths } from '../../host/paths.ts';
import { createStorageManager } from '../../storage/core/configured-storages.ts';
import { lxcDriver } from '../lxc/driver.ts';
import { qemuDriver } from '../qemu/driver.ts';
import type { GuestServices } from './guest-services.ts';
import { claimForStart } from './start-without-quorum.ts';
import { fenceDisks } from './storage-fencing.ts';

const folder = mkdtempSync(join(tmpdir(), 'ryokan-lone-'));
const paths = dataPaths(folder);
let store: MemoryStore;
let services: GuestServices;

const write = (path: string, text: string) => store.commit([], [{ path, text }]);
const setQuorum = (hasQuorum: boolean) => {
  const file = join(paths.run, 'no-quorum');
  if (hasQuorum) rmSync(file, { force: true });
  else writeFileSync(file, JSON.stringify({ time: Date.now(), missing: ['pve2', 'pve3'] }));
};
const start = (confirmed = false) => claimForStart(services, qemuDriver.config, 100, confirmed);

beforeEach(async () => {
  mkdirSync(paths.run, { recursive: true });
  store = new MemoryStore();
  const log = createLogger('test', 'silent');
  services = {
    beforeStart: async () => {},
    beforeConfigRemoval: async () => {},
    settings: { node: 'pve1', port: 8006, controlGroup: 'ryokan-test' },
    paths,
    store,
    log,
    locks: { with: (_name, work) => work(), holder: () => undefined },
    storage: createStorageManager({ store, paths, node: 'pve1', log }),
  };
  const shared = `dir: common\n\tpath ${folder}/common\n\tcontent images\n\tshared 1\n`;
  await write('storage.cfg', `dir: local\n\tpath storage\n\tcontent images\n\n${shared}`);
  await write('nodes/pve1/qemu-server/100.conf', 'scsi0: local:100/vm-100-disk-0.raw,size=1M\n');
  setQuorum(false);
});
afterAll(() => rmSync(folder, { recursive: true, force: true }));

test('starts a guest without quorum if no other node can run it', async () => {
  await start();
  // HA and replication entries of other guests must not match.
  await write('ha/resources.cfg', 'vm: 1000\n\tstate started\n');
  await write('replication.cfg', 'local: 1000-0\n\ttarget pve2\n');
  await start();
});

test.each([
  ['ha/resources.cfg', 'vm: 100\n\tstate started\n', 'managed by high availability'],
  ['replication.cfg', 'local: 100-0\n\ttarget pve2\n', 'replicated to another node'],
  [
    'nodes/pve1/qemu-server/100.conf',
    'scsi0: local:100/a.raw\nscsi1: common:100/b.raw\n',
    "'common' is shared",
  ],
])(
  'requires confirmation to start without quorum if %s lets another node run the guest',
  async (path, text, risk) => {
    await write(path, text);
    await expect(start()).rejects.toThrow(risk);
    await start(true);
    setQuorum(true);
    await start();
  },
);

test('does not assume a quorum before its loss has been noticed', async () => {
  await write('cluster.json', '{"nodes":{}}');
  await write('replication.cfg', 'local: 100-0\n\ttarget pve2\n');
  setQuorum(true);
  await start();
  store.commit = () => Promise.reject(new RyokanError('unavailable', msg`[test.noAnswer] no answer`));
  await expect(start()).rejects.toThrow('may be running on another node');
  await start(true);
});

test('explains why the confirmation does not start an HA guest', async () => {
  await write('cluster.json', '{"nodes":{}}');
  await write('ha/resources.cfg', 'vm: 100\n\tstate started\n');
  await expect(start(true)).rejects.toThrow('pvecm leave --force');
  await write('ha/manager_status', '{"disarm":{"state":"disarmed"}}');
  await start(true);
});

test.each([
  ['qemu-server', qemuDriver, 'scsi0: /dev/sdb\nscsi1: /srv/disk.raw\n', 'scsi2: common:101/b.raw\n'],
  ['lxc', lxcDriver, 'mp0: /srv,mp=/srv\nmp1: /dev/sdb,mp=/b\n', 'rootfs: common:101/b.raw\n'],
])('starts a guest with host paths in a cluster (%s)', async (kind, { config }, hostPaths, sharedDisk) => {
  await write('cluster.json', '{"nodes":{}}');
  await write(`nodes/pve1/${kind}/101.conf`, hostPaths);
  await claimForStart(services, config, 101, false);
  await fenceDisks(services, config, 101);
  await write(`nodes/pve1/${kind}/101.conf`, hostPaths + sharedDisk);
  await expect(claimForStart(services, config, 101, false)).rejects.toThrow("'common' is shared");
});

const lun = '/dev/disk/by-id/wwn-0x6001405abcdef012';

test.each([
  ['qemu-server', qemuDriver, `scsi0: ${lun}\n`, 'all nodes can access its disk scsi0'],
  [
    'qemu-server',
    qemuDriver,
    'virtio1: /mnt/san/disk.raw,shared=1\n',
    'all nodes can access its disk virtio1',
  ],
  ['qemu-server', qemuDriver, 'net0: virtio=BC:24:11:00:00:01,bridge=vmbr0\n', 'it has no disks'],
  ['lxc', lxcDriver, 'rootfs: /mnt/san/root,shared=1\n', 'all nodes can access its disk rootfs'],
])(
  'requires confirmation to start a recoverable guest that has no volumes (%#)',
  async (kind, { config }, text, risk) => {
    await write(`nodes/pve1/${kind}/101.conf`, text);
    await expect(claimForStart(services, config, 101, false)).rejects.toThrow(risk);
    await claimForStart(services, config, 101, true);
  },
);

test.each([
  ['a local volume', `scsi0: local:100/a.raw\nscsi1: ${lun}\n`],
  ['a local host disk', `scsi0: /dev/sdb\nscsi1: ${lun}\n`],
  ['neither disks nor a network', 'memory: 32\n'],
])('starts a VM with %s without quorum', async (_name, text) => {
  await write('nodes/pve1/qemu-server/100.conf', text);
  await start();
});

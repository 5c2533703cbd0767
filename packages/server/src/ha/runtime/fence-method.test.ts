/** @module-tag safety */
import { closeSync, constants, mkdirSync, mkdtempSync, openSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { MemoryStore } from '../../config-store/memory-store.ts';
import { qemuRunPaths } from '../../guests/qemu/run-paths.ts';
import { dataPaths } from '../../host/paths.ts';
import { claimPidFile } from '../../host/process/pidfile.ts';
import { testServices } from '../../node/testing/services.ts';
import { recordNfsPort } from '../../storage/tools/nfs/server-ports.ts';
import { fenceMethod, type KernelClients } from './fence-method.ts';

const idle: KernelClients = { mounts: [], unfenceableImages: new Set(), coveredVolumes: new Set() };

test.each([
  ['with the page cache', constants.O_RDWR, true],
  ['with direct I/O', constants.O_RDWR | constants.O_DIRECT, false],
  ['read-only', constants.O_RDONLY, false],
])('decides on a reset for a shared raw file that is open %s', async (_title, flags, needsReset) => {
  const paths = dataPaths(mkdtempSync('/var/tmp/ryokan-reset-'));
  onTestFinished(() => rmSync(paths.root, { recursive: true }));
  for (const folder of [paths.qemuRun, join(paths.root, '100')]) mkdirSync(folder, { recursive: true });
  // This process stands in for QEMU.
  claimPidFile(qemuRunPaths(paths, 100).pid);
  const file = openSync(join(paths.root, '100/vm-100-disk-0.raw'), flags | constants.O_CREAT);
  onTestFinished(() => closeSync(file));
  const store = new MemoryStore();
  await store.commit(
    [],
    [
      { path: 'vmlist/100', text: 'qemu pve1\n' },
      { path: 'nodes/pve1/qemu-server/100.conf', text: 'scsi0: nas:100/vm-100-disk-0.raw\n' },
    ],
  );
  const storage = {
    config: () => ({ storage: 'nas', type: 'dir', shared: true, properties: { shared: '1' } }),
  };
  expect(fenceMethod(testServices({ store, paths, storage }), 100, idle)).toBe(needsReset ? 'reset' : 'kill');
});

test('covers the target of a disk move before the config names it', async () => {
  const paths = dataPaths(mkdtempSync('/var/tmp/ryokan-reset-'));
  onTestFinished(() => rmSync(paths.root, { recursive: true }));
  mkdirSync(paths.qemuRun, { recursive: true });
  const config = (storage: string) => ({ storage, type: storage, properties: {} });
  const services = testServices({ paths, storage: { config } });
  await services.store.commit(
    [],
    [
      { path: 'vmlist/100', text: 'qemu pve1\n' },
      { path: 'nodes/pve1/qemu-server/100.conf', text: 'scsi0: lvmthin:vm-100-disk-0,cache=writeback\n' },
    ],
  );
  expect(fenceMethod(services, 100, idle)).toBe('kill');
  const move = { disk: 'scsi0', volid: 'cifs:100/vm-100-disk-0.raw' };
  writeFileSync(qemuRunPaths(paths, 100).diskSwitch, JSON.stringify(move));
  expect(fenceMethod(services, 100, idle)).toBe('reset');
});

const nfs = 'nfs4 hard,proto=tcp';
recordNfsPort('standard-port', 2049);
recordNfsPort('other-port', 3049);

test.each([
  ['lvmthin', '', '', '', 'freeze'],
  ['lvmthin', '', '', 'hostpci0: 0000:01:00.0', 'kill'],
  ['lvmthin', '', '', 'scsi1: /dev/sdb,shared=1', 'reset'],
  ['lvmthin', '', '', '[PENDING]\nscsi1: /dev/sdb,shared=1', 'reset'],
  ['lvmthin', '', '', '[PENDING]\nhostpci0: 0000:01:00.0', 'freeze'],
  ['lvm', 'shared', '', '', 'reset'],
  ['lvm', 'shared covered', '', '', 'freeze'],
  ['lvm', 'shared covered', '', 'scsi1: nas:vm-100-disk-1', 'reset'],
  ['rbd', '', '', '', 'freeze'],
  ['rbd', '', '', 'scsi1: nas:vm-101-disk-0', 'reset'],
  ['rbd', '', '', 'scsi1: nas:vm-101-disk-0,ro=1', 'freeze'],
  ['rbd', 'krbd', '', '', 'freeze'],
  ['rbd', 'krbd', '', 'scsi1: nas:base-1-disk-0/vm-100-shared-client', 'reset'],
  ['rbd', '', '', 'scsi1: nas:vm-100-shared-client', 'reset'],
  ['cifs', '', 'cifs hard', '', 'reset'],
  ['nfs', '', nfs, '', 'hold'],
  ['nfs', '', nfs, 'hostpci0: 0000:01:00.0', 'reset'],
  ['nfs', '', `${nfs},port=3049`, '', 'reset'],
  ['nfs', '', 'nfs soft,proto=tcp', '', 'reset'],
  ['nfs', '', 'nfs4 hard,proto=rdma', '', 'reset'],
  ['nfs', 'standard-port', '', '', 'hold'],
  ['nfs', 'other-port', '', '', 'reset'],
  ['nfs', 'unknown-port', '', '', 'reset'],
  ['dir', 'shared', nfs, '', 'hold'],
  ['dir', 'shared', 'ext4 rw', '', 'reset'],
])(
  'a VM on %s (%s, mounted as "%s") with "%s" gets the method %s',
  async (type, flag, mount, line, method) => {
    const pve1 = {
      id: 1,
      address: '192.0.2.1',
      port: 8006,
      fingerprint: '',
      publicKey: '',
    };
    const store = new MemoryStore();
    await store.commit(
      [],
      [
        { path: 'cluster.json', text: JSON.stringify({ name: 'a', version: 1, nodes: { pve1 } }) },
        { path: 'vmlist/100', text: 'qemu pve1\n' },
        { path: 'nodes/pve1/qemu-server/100.conf', text: `scsi0: nas:vm-100-disk-0\n${line}\n` },
        { path: 'nodes/pve2/qemu-server/101.conf', text: 'scsi0: nas:vm-101-disk-0\n' },
      ],
    );
    const storage = {
      configs: () => [],
      config: () => ({ storage: 'nas', type, properties: { [flag.split(' ')[0] ?? '']: '1', server: flag } }),
    };
    const [fileSystem = '', options = ''] = mount.split(' ');
    const mounts = [
      {
        root: '/',
        point: '/mnt/pve',
        source: '',
        type: fileSystem,
        options: options.split(','),
        isReadOnlyFileSystem: false,
      },
    ];
    const kernel = {
      mounts,
      coveredVolumes: new Set(flag.includes('covered') ? ['nas:vm-100-disk-0'] : []),
      unfenceableImages: new Set(['rbd/vm-100-shared-client']),
    };
    expect(fenceMethod(testServices({ store, storage }), 100, kernel)).toBe(method);
  },
);

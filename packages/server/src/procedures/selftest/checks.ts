/** The checks of the self-test. A check that throws has failed. */
import { RyokanError } from '@ryokan/api/errors.ts';
import { backupRun } from '@ryokan/api/methods/backup/backup.ts';
import { selftestLatency } from '@ryokan/api/methods/cluster/selftest.ts';
import {
  lxcFeature,
  lxcInterfaces,
  lxcStart,
  lxcStatusCurrent,
  lxcStop,
} from '@ryokan/api/methods/lxc/lxc.ts';
import { lxcSnapshotRollback, lxcSnapshotTake } from '@ryokan/api/methods/lxc/lxc-snapshots.ts';
import { qemuMigrate } from '@ryokan/api/methods/migration/qemu-migration.ts';
import { hardwarePci } from '@ryokan/api/methods/node/node-hardware.ts';
import { taskLog } from '@ryokan/api/methods/node/tasks.ts';
import { qemuFeature } from '@ryokan/api/methods/qemu/qemu-copy.ts';
import {
  qemuSnapshotCreate,
  qemuSnapshotRemove,
  qemuSnapshotRollback,
} from '@ryokan/api/methods/qemu/qemu-snapshots.ts';
import { volumeList } from '@ryokan/api/methods/storage/storage.ts';
import { joinTexts, msg } from '@ryokan/api/text.ts';
import { containerAddressPrefix } from './images.ts';
import { usesUefi, type VmSpec } from './presets.ts';
import { type CheckResult, failed, passed, skipped } from './report.ts';
import type { GuestAddress, TestGuests } from './test-guests.ts';
import { diskDamage, hex } from './test-vm.ts';

export type Check = (guests: TestGuests) => Promise<CheckResult>;

const withKvm = msg`[selftest.withKvm] the VM ran under KVM`;
const emulated = msg`[selftest.emulated] the VM was emulated, without KVM`;
const noSnapshots = skipped(
  msg`[selftest.noSnapshots] the storage has no snapshots in its default disk format`,
);
const matches = (checksum: number) => passed(msg`[selftest.matches] checksum ${hex(checksum)} matches`);

export const latencyCheck =
  (node: string): Check =>
  async (guests) => {
    const values = await guests.api.call(selftestLatency, await guests.filesOn(node));
    const { writes, 'median-ms': median, 'max-ms': max } = values;
    const detail = msg`[selftest.latency] ${writes} flushed writes: median ${median} ms, maximum ${max} ms`;
    return { outcome: 'info', detail, values };
  };

export const iommuCheck =
  (node: string): Check =>
  async ({ api }) => {
    const values: Record<string, string> = {};
    const devices = await api.call(hardwarePci, { node, 'pci-class-blacklist': '' });
    for (const { id, iommugroup = -1, vendor, device, device_name: name = '' } of devices) {
      if (iommugroup < 0) continue;
      const text = `${id} [${vendor}:${device}] ${name}`.trim();
      values[iommugroup] = [values[iommugroup] ?? [], text].flat().join('; ');
    }
    const count = Object.keys(values).length;
    const detail =
      count > 0
        ? msg`[selftest.iommuGroups] number of groups: ${count}`
        : msg`[selftest.noIommu] none. For PCI passthrough, enable VT-d or AMD-Vi in the firmware`;
    return { outcome: 'info', detail, values };
  };

export const kvmCheck =
  (spec: VmSpec): Check =>
  async (guests) =>
    (await (await guests.vm(spec)).usesKvm()) ? passed(withKvm) : failed(emulated);

/** A boot under emulation can reveal a failure, but proves nothing about the node's processor. */
export const bootCheck =
  (spec: VmSpec): Check =>
  async (guests) => {
    const vm = await guests.vm(spec);
    const proof = usesUefi(spec)
      ? msg`[selftest.secureBoot] the firmware read the disk and enforced Secure Boot`
      : msg`[selftest.booted] the guest booted`;
    return (await vm.usesKvm())
      ? passed(joinTexts([proof, withKvm], '; '))
      : skipped(joinTexts([proof, emulated], '; '));
  };

export const writeCheck =
  (spec: VmSpec): Check =>
  async (guests) => {
    const vm = await guests.vm(spec);
    await vm.write();
    return matches((await vm.verify()).disk);
  };

export const snapshotCheck =
  (spec: VmSpec): Check =>
  async (guests) => {
    const { api } = guests;
    const vm = await guests.vm(spec);
    if (!(await api.call(qemuFeature, { ...vm.address, feature: 'snapshot' })).hasFeature) return noSnapshots;
    const snapshot = { ...vm.address, snapname: 'selftest' };
    const checksum = await vm.write();
    await api.task(qemuSnapshotCreate, snapshot);
    await vm.write();
    await api.task(qemuSnapshotRollback, { ...snapshot, start: true });
    await vm.assertDiskChecksum(checksum);
    const latest = await vm.write();
    await api.task(qemuSnapshotRemove, snapshot);
    await vm.assertDiskChecksum(latest);
    return matches(checksum);
  };

/** Returns the volume ID of the new backup. */
async function backUp(
  { api, journal }: TestGuests,
  { node, vmid }: GuestAddress,
  storage: string,
): Promise<string> {
  await journal.add({ node, vmid, storage });
  await api.task(backupRun, {
    node,
    vmid: String(vmid),
    storage,
    mode: 'snapshot',
    remove: false,
    protected: false,
    'notes-template': journal.marker,
    'notification-mode': 'none',
  });
  const [backup] = await api.call(volumeList, { node, storage, vmid, content: 'backup' });
  if (backup) return backup.volid;
  throw new RyokanError('failed', msg`[selftest.backupMissing] the storage does not list the new backup`);
}

export const backupCheck =
  (spec: VmSpec, storage: string): Check =>
  async (guests) => {
    const vm = await guests.vm(spec);
    const checksum = await vm.write();
    const archive = await backUp(guests, vm.address, storage);
    await (await guests.restore(spec, archive)).assertDiskChecksum(checksum);
    return matches(checksum);
  };

/** Waits until a container has verified its data. Rejects unless its volume has recorded `boots` boots. */
async function verifyContainer(
  { api }: TestGuests,
  address: GuestAddress,
  boots: number,
): Promise<CheckResult> {
  const reported = await api.waitFor<string>(async () => {
    if ((await api.call(lxcStatusCurrent, address)).status !== 'running')
      throw new RyokanError(
        'failed',
        msg`[selftest.containerStopped] the container stopped before it had verified its data`,
      );
    return (await api.call(lxcInterfaces, address))
      .flatMap((link) => link['ip-addresses'])
      .map((entry) => String(entry['ip-address']))
      .find((text) => text.startsWith(containerAddressPrefix));
  });
  if (reported !== `${containerAddressPrefix}${boots}`) throw new RyokanError('failed', diskDamage);
  return passed(msg`[selftest.containerPassed] the container wrote, flushed and verified a file`);
}

export const containerCheck =
  (node: string, storage: string): Check =>
  async (guests) =>
    verifyContainer(guests, await guests.container(node, storage), 1);

export const containerSnapshotCheck =
  (node: string, storage: string): Check =>
  async (guests) => {
    const { api } = guests;
    const address = await guests.container(node, storage);
    if (!(await api.call(lxcFeature, { ...address, feature: 'snapshot' })).hasFeature) return noSnapshots;
    const snapshot = { ...address, snapname: 'selftest' };
    await verifyContainer(guests, address, 1);
    await api.task(lxcSnapshotTake, snapshot);
    await api.task(lxcStop, address);
    await api.task(lxcStart, address);
    await verifyContainer(guests, address, 2);
    await api.task(lxcSnapshotRollback, { ...snapshot, start: true });
    return verifyContainer(guests, address, 2);
  };

export const containerBackupCheck =
  (node: string, storage: string, target: string): Check =>
  async (guests) => {
    const address = await guests.container(node, storage);
    await verifyContainer(guests, address, 1);
    const archive = await backUp(guests, address, target);
    return verifyContainer(guests, await guests.restoreContainer(node, storage, archive), 2);
  };

export const migrationCheck =
  (spec: VmSpec, target: VmSpec): Check =>
  async (guests) => {
    const { api } = guests;
    const vm = await guests.vm(spec);
    await vm.write();
    const before = await vm.command('keepWriting');
    const upid = await api.task(qemuMigrate, {
      ...vm.address,
      target: target.node,
      online: true,
      'with-local-disks': true,
      ...(target.storage === spec.storage ? {} : { targetstorage: target.storage }),
    });
    vm.spec = target;
    const arrived = await vm.waitForStatus();
    if (arrived.seed !== before.seed || arrived.commands !== before.commands)
      return failed(msg`[selftest.stateLost] the guest lost its state during the migration`);
    await vm.waitForStatus(({ writes }) => writes > arrived.writes);
    const after = await vm.verify();

    const log = (await api.call(taskLog, { node: spec.node, upid, limit: 0 })).map(({ t }) => t);
    const summary = log.findLast((line) => line.includes('the guest was paused for')) ?? '';
    const figure = (pattern: RegExp) => {
      const text = pattern.exec(summary)?.[1];
      return text === undefined ? '?' : Number(text);
    };
    const [pause, rate] = [figure(/paused for (\d+) ms/), figure(/([\d.]{1,16}) MiB\/s/)];
    const [disk, memory] = [hex(after.disk), hex(after.memory)];
    const detail = msg`[selftest.migrated] checksums of disk (${disk}) and memory (${memory}) match; pause ${pause} ms, throughput ${rate} MiB/s`;
    return {
      ...passed(joinTexts([detail, (await vm.usesKvm()) ? withKvm : emulated], '; ')),
      values: { 'pause-ms': pause, 'mib-per-second': rate, writes: after.writes - before.writes },
    };
  };

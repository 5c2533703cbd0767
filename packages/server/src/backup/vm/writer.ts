/** Writes the backup of a VM: the disks at one point in time, and the config files that describe them. */

import { qemuVolumeKeys } from '@ryokan/api/schema/qemu-config.ts';
import { parseVolumeId } from '@ryokan/api/schema/volume-id.ts';
import { msg } from '@ryokan/api/text.ts';
import type { ConfigProperties } from '../../guests/core/config/config-file.ts';
import type { GuestDisk } from '../../guests/core/driver.ts';
import type { GuestServices } from '../../guests/core/guest-services.ts';
import { isAttachedElsewhere } from '../../guests/core/snapshots/shared-disks.ts';
import { isCdrom, parseDrive, refersToVolume } from '../../guests/qemu/drive-value.ts';
import { type ReadVmOptions, readVm, type VmContent } from '../../guests/qemu/point-in-time/read-vm.ts';
import { guestFirewall } from '../../network/firewall/documents.ts';
import type { TaskContext } from '../../tasks/task.ts';
import { RateLimit, type ReadLimits } from '../../util/rate-limit.ts';
import type { BackupSettings } from '../core/options.ts';
import { withOrigin } from '../core/origin.ts';
import { addStandbyBlobs } from '../core/standby-blobs.ts';
import type { BackupWriter, DiskCoverage, TaskLog, WriteRequest } from '../core/strategy.ts';
import { archiveVm } from './archive-vm.ts';
import { indexRecorder } from './differential/known-disks.ts';
import { configForBackup, deviceOf } from './disk-map.ts';
import { fleecingStorages } from './fleecing-storages.ts';
import { lastDisks, storeVm } from './store-vm.ts';
import type { VmaFile } from './vma/layout.ts';

export const vmWriter: BackupWriter = {
  archiveExtension: 'vma',
  datastoreType: 'vm',
  readsInChildProcesses: false,
  coverage,

  async writeArchive(services, request, output, task) {
    const { vmid } = request.guest;
    const pace = readLimitsOf(request.settings);
    const options = await readOptions(services, request, task);
    await readWithHooks(services, request, options, task, async (content) =>
      archiveVm(vmid, content, await configFiles(services, request, content.disks), output, pace, task),
    );
  },

  async writeDeduplicated(services, request, { storage, backup }, task) {
    const pace = readLimitsOf(request.settings);
    const options = await readOptions(services, request, task);
    const keys = options.disks.map(({ key }) => key);
    const last = await lastDisks(backup, keys);
    const since = new Map([...last].map(([key, { uuid }]) => [key, uuid]));
    const untracked = sharedDiskKeys(services, request.guest.vmid, request.guest.config.properties);
    const tracking = { storage, uuid: backup.uuid, since, untracked };
    const recordIndex = await indexRecorder(services, request.guest, options.disks);
    await readWithHooks(services, request, { ...options, tracking }, task, async (content) => {
      await addStandbyBlobs(services.store, backup);
      await storeVm(
        content,
        await configFiles(services, request, content.disks),
        backup,
        last,
        pace,
        task,
        recordIndex,
      );
      await backup.finish();
    });
  },
};

/**
 * Reads the VM after `pre-stop`. In `snapshot` mode, the restart phases run as soon as the state of the disks is
 * captured. In the other modes, they follow `backup-end`, as in Proxmox VE.
 */
async function readWithHooks(
  services: GuestServices,
  { guest, settings, hooks }: WriteRequest,
  options: ReadVmOptions,
  task: TaskContext,
  work: (content: VmContent) => Promise<void>,
): Promise<void> {
  if (guest.isRunning()) await hooks.beforePause();
  await readVm(services, guest, options, task, async (content) => {
    if (settings.mode === 'snapshot') await hooks.afterResume();
    await work(content);
  });
}

/** A backup includes every storage volume that does not have `backup=0`. It excludes passed-through disks. */
function coverage(properties: ConfigProperties): DiskCoverage {
  const included: GuestDisk[] = [];
  const excluded: GuestDisk[] = [];
  for (const key of qemuVolumeKeys) {
    const text = properties[key];
    if (text === undefined) continue;
    const drive = parseDrive(key, text);
    if (isCdrom(drive)) continue;
    (refersToVolume(drive) && drive.backup !== false ? included : excluded).push({ key, volid: drive.file });
  }
  return { included, excluded };
}

/** Returns the keys of the backed-up disks that another guest may write to. */
export function sharedDiskKeys(
  services: GuestServices,
  vmid: number,
  properties: ConfigProperties,
): Set<string> {
  const isShared = ({ key, volid }: GuestDisk) =>
    parseDrive(key, properties[key] ?? '').shared === true || isAttachedElsewhere(services, vmid, volid);
  const { included } = coverage(properties);
  return new Set(included.filter(isShared).map(({ key }) => key));
}

const readLimitsOf = ({ rate, workers }: BackupSettings): ReadLimits => ({
  limit: new RateLimit(rate),
  workers,
});

async function readOptions(
  services: GuestServices,
  { guest, settings, restart }: WriteRequest,
  task: TaskLog,
): Promise<ReadVmOptions> {
  const { properties } = guest.config;
  const { included, excluded } = coverage(properties);
  for (const { key, volid } of excluded)
    if (parseDrive(key, properties[key] ?? '').backup !== false)
      task.warn(
        msg`[backup.hostDiskSkipped] ${key}: '${volid}' is a device or file of the node and is not backed up. Set backup=0 on the disk to confirm this`,
      );
  const fallback = await defaultFleecingStorage(services, included);
  return {
    disks: included,
    excluded,
    mode: settings.mode,
    restart,
    ionice: settings.ionice,
    scratch: settings.scratch ?? fallback,
    fleecingStorages: (disk) => fleecingStorages(services, settings, disk, fallback, task),
  };
}

/** Returns the first storage of the disks that can create volumes, which an iSCSI target cannot, or else `local`. */
export async function defaultFleecingStorage(
  { storage }: Pick<GuestServices, 'storage'>,
  disks: readonly GuestDisk[],
): Promise<string> {
  for (const { volid } of disks) {
    const id = parseVolumeId(volid).storage;
    if ((await storage.driver(id)).capabilities.imageFormats.length > 0) return id;
  }
  return 'local';
}

/** Returns `qemu-server.conf`, plus the firewall rules if there are any. */
async function configFiles(
  services: GuestServices,
  { guest: { vmid, config }, settings }: WriteRequest,
  disks: readonly GuestDisk[],
): Promise<VmaFile[]> {
  const map = [];
  for (const { key, volid } of disks) {
    const { format } = await services.storage.info(volid);
    map.push({ key, device: deviceOf(key), storage: parseVolumeId(volid).storage, format });
  }
  const firewall = services.store.get(guestFirewall(vmid))?.text;
  return [
    {
      name: 'qemu-server.conf',
      data: Buffer.from(withOrigin(configForBackup(config.properties, map), 'qemu', settings.origin)),
    },
    ...(firewall === undefined ? [] : [{ name: 'qemu-server.fw', data: Buffer.from(firewall) }]),
  ];
}

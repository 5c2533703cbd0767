/** Grows disks and checks that there is enough free space for new ones. */

import { digestMismatch, RyokanError } from '@ryokan/api/errors.ts';
import { driveAddress } from '@ryokan/api/schema/qemu-config.ts';
import { parseVolumeId } from '@ryokan/api/schema/volume-id.ts';
import { type AnyText, msg } from '@ryokan/api/text.ts';
import { formatSize, parseSize } from '../core/config/disk-size.ts';
import { guestLock } from '../core/guest-lock.ts';
import type { ChangeContext, GuestServices } from '../core/guest-services.ts';
import { assertGuestUnlocked, readGuest, type StoredGuest, writeGuest } from '../core/guest-store.ts';
import { reserveVolumeSize } from '../core/quota/reserve.ts';
import { assertNoWriteConflict } from '../core/snapshots/shared-disks.ts';
import { isVolumeKey } from './config-change.ts';
import {
  type DriveValue,
  formatDrive,
  hostDiskKind,
  isCdrom,
  newVolumeRequest,
  parseDrive,
  refersToVolume,
} from './drive-value.ts';
import { withQmp } from './lifecycle/power.ts';
import { isRunning } from './lifecycle/process.ts';
import { rootNode, runningDiskSize } from './qmp/block-graph.ts';

/**
 * Throws if a new disk is larger than the free space on its storage, because such a disk could never fit.
 * Volumes are thin-provisioned, so a disk that passes this check may still run out of space later.
 */
export async function assertSpaceForNewDisks(
  services: GuestServices,
  set: Readonly<Record<string, string>>,
): Promise<void> {
  for (const [key, text] of Object.entries(set)) {
    if (!isVolumeKey(key)) continue;
    const request = newVolumeRequest(parseDrive(key, text));
    if (!request) continue;
    services.storage.assertContentAllowed(request.storage, 'images');
    // For these two, the size is only a placeholder.
    if (key === 'efidisk0' || key === 'tpmstate0') continue;
    const available = await services.storage.availableBytes(request.storage);
    const wanted = request.gib * 1024 ** 3;
    if (wanted > available)
      throw noSpaceError(msg`[qemu.diskOf] ${key}: a disk of`, request.storage, wanted, available);
  }
}

function noSpaceError(what: AnyText, storage: string, wanted: number, available: number): RyokanError {
  const gib = (bytes: number) => Number((bytes / 1024 ** 3).toFixed(1));
  return new RyokanError(
    'no-space',
    msg`[storage.doesNotFit] ${what} ${gib(wanted)} GiB does not fit on storage '${storage}': ${gib(available)} GiB free`,
    { context: { storage, wanted, available } },
  );
}

export interface ResizeRequest {
  readonly disk: string;
  /** An absolute size such as `40G`, or an increment such as `+10G`. */
  readonly size: string;
  readonly digest?: string | undefined;
  readonly skiplock?: boolean | undefined;
}

interface ResizeTarget {
  readonly guest: StoredGuest;
  readonly drive: DriveValue;
  readonly storage: string;
  /** Current and requested size in bytes. */
  readonly present: number;
  readonly wanted: number;
}

/**
 * Resolves the disk to resize and its new size. Throws if the disk cannot be resized or the storage lacks the
 * free space.
 */
export async function resizeTarget(
  services: GuestServices,
  vmid: number,
  request: ResizeRequest,
): Promise<ResizeTarget> {
  const guest = readGuest(services.store, 'qemu', services.settings.node, vmid);
  if (request.digest !== undefined && request.digest !== guest.digest) throw digestMismatch();
  const text = guest.file.properties[request.disk];
  const drive = text === undefined ? undefined : parseDrive(request.disk, text);
  if (text !== undefined && hostDiskKind(request.disk, text))
    throw new RyokanError(
      'unsupported',
      msg`[qemu.resizeHostDisk] '${request.disk}' is a device or file of the node. Resize it on the node while the VM is stopped`,
    );
  if (!drive || !refersToVolume(drive))
    throw new RyokanError('not-found', msg`[qemu.noSuchDisk] disk '${request.disk}' does not exist`);
  if (isCdrom(drive))
    throw new RyokanError('parameter', msg`[qemu.cdromSize] '${request.disk}' is a CD-ROM: it cannot grow`);
  const { storage } = parseVolumeId(drive.file);
  const { size: present } = await services.storage.info(drive.file);
  const amount = parseSize(request.size.replace(/^\+/, '')) ?? 0;
  const wanted = Math.ceil((request.size.startsWith('+') ? present + amount : amount) / 512) * 512;
  if (wanted < present) {
    throw new RyokanError(
      'unsupported',
      msg`[qemu.shrinkDisk] shrinking disks is not supported: '${request.disk}' has ${formatSize(present)}`,
    );
  }
  if (wanted > present && !isRunning(services.paths, vmid))
    await assertNoWriteConflict(services, drive.file, { vmid, type: 'qemu', format: 'qcow2', isRunning });
  const available = await services.storage.availableBytes(storage);
  const growth = wanted - present;
  if (growth > available) throw noSpaceError(`growing '${request.disk}' by`, storage, growth, available);
  return { guest, drive, storage, present, wanted };
}

export async function resizeDisk(
  services: GuestServices,
  vmid: number,
  request: ResizeRequest,
  context: ChangeContext & { user: string },
): Promise<void> {
  const { store, storage, paths } = services;
  await guestLock(services, 'qemu', vmid, context, async () => {
    const { guest, drive, present, wanted } = await resizeTarget(services, vmid, request);
    // The VM may have been hibernated while this task waited for its lock.
    if (!request.skiplock) assertGuestUnlocked(guest.file.properties);
    const running = isRunning(paths, vmid);
    if (wanted > present) await reserveVolumeSize(store, vmid, drive.file, wanted);
    if (wanted > present) await storage.resize(drive.file, wanted, running);
    // QEMU has the image of a running VM open and must resize it itself. An interrupted resize may have grown only the
    // volume, so QEMU and the config are checked even if the volume has the size already.
    if (running) {
      await withQmp(services, vmid, async (qmp) => {
        if (
          wanted === present &&
          (!driveAddress(request.disk) || (await runningDiskSize(qmp, request.disk)) >= wanted)
        )
          return;
        const node = await rootNode(qmp, request.disk);
        await qmp.execute('block_resize', { 'node-name': node, size: wanted });
      });
    }
    const size = formatSize(wanted);
    const properties = {
      ...guest.file.properties,
      [request.disk]: formatDrive(request.disk, { ...drive, size }),
    };
    await writeGuest(store, guest, { ...guest.file, properties }, context.user, { recordsFact: true });
    if (wanted === present) context.log(msg`[storage.sameSize] ${request.disk} already has this size`);
    else context.log(msg`[storage.resized] new size of ${request.disk}: ${size}`);
  });
}

/** Moves a disk to another storage or format, even while the VM is running. */

import { RyokanError, textOf } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { writeFileAtomic } from '../../../host/files.ts';
import { readsAsZeros } from '../../../storage/images/new-image.ts';
import type { TaskContext } from '../../../tasks/task.ts';
import type { LimitFor } from '../../core/copy/bandwidth.ts';
import type { CopyPlan } from '../../core/copy/copy-plan.ts';
import {
  type MoveRequest,
  type MoveWork,
  moveStopped,
  moveVolume,
  planVolumeMove,
  prepareSwitch,
  readForMove,
  switchConfig,
} from '../../core/copy/move.ts';
import { allocateCopyTarget } from '../../core/copy/volume-copy.ts';
import type { GuestServices } from '../../core/guest-services.ts';
import { readGuest } from '../../core/guest-store.ts';
import { driveNodes } from '../command-line/devices/block.ts';
import { type ConfiguredDrive, configuredDrives } from '../command-line/drive-options.ts';
import { addUnlimitedThrottleGroup, setLimits } from '../command-line/throttle-group.ts';
import { requireQemuConfig } from '../config.ts';
import { addDiskKey } from '../disk-key.ts';
import { hostDiskKind, isCdrom, parseDrive, refersToVolume } from '../drive-value.ts';
import { qemuDriver } from '../driver.ts';
import { assertDiskSwitchRecorded, pauseIfRunning } from '../lifecycle/pause.ts';
import { withQmp } from '../lifecycle/power.ts';
import { isRunning } from '../lifecycle/process.ts';
import { resolveVolume } from '../lifecycle/start-host.ts';
import { ioUringSupport } from '../qemu-facts.ts';
import { canReopen, type NodeNames, unusedNodeNames } from '../qmp/block-graph.ts';
import type { JsonObject, QmpClient } from '../qmp/client.ts';
import { qemuRunPaths } from '../run-paths.ts';
import { closeUnused } from '../snapshot/layers.ts';
import {
  limitedToSource,
  movingMirrorOf,
  sparseTarget,
  startMirror,
  switchOver,
  waitForBlockJobs,
} from './block-jobs.ts';
import { followDisks } from './catch-up.ts';
import { endSwitch, resumeUndo, settleMoveUndo } from './copy-undos.ts';

/** Plans the move. Throws if the disk cannot be moved. */
export async function planMove(services: GuestServices, request: MoveRequest): Promise<CopyPlan> {
  const { vmid, disk } = request;
  const guest = readForMove(services, qemuDriver, request);
  if (/^unused/.test(disk)) {
    throw new RyokanError(
      'unsupported',
      msg`[qemu.moveUnconfigured] cannot move disk '${disk}', only configured disks can be moved to another storage`,
    );
  }
  const text = guest.file.properties[disk];
  const drive = text === undefined ? undefined : parseDrive(disk, text);
  if (text !== undefined && hostDiskKind(disk, text))
    throw new RyokanError(
      'unsupported',
      msg`[qemu.moveHostDisk] '${disk}' cannot be moved: it is a device or file of the node, not a volume of a storage`,
    );
  if (!drive || !refersToVolume(drive))
    throw new RyokanError('not-found', msg`[qemu.noDisk] disk '${disk}' does not exist`);
  if (isCdrom(drive))
    throw new RyokanError('parameter', msg`[qemu.moveCdrom] you can't move a cdrom: '${disk}'`);
  if ((disk === 'efidisk0' || disk === 'tpmstate0') && isRunning(services.paths, vmid)) {
    throw new RyokanError(
      'state',
      msg`[qemu.moveRunning] cannot move '${disk}' while VM ${vmid} is running: stop it first`,
    );
  }
  return planVolumeMove(services, qemuDriver, guest, { key: disk, volid: drive.file }, request);
}

export async function moveDisk(
  services: GuestServices,
  request: MoveRequest,
  limitFor: LimitFor,
  task: TaskContext,
): Promise<void> {
  const { vmid } = request;
  const plan = () => planMove(services, request);
  const move: MoveWork = (copy, rateLimit) =>
    isRunning(services.paths, vmid)
      ? moveLive(services, vmid, copy, rateLimit, task)
      : moveStopped(services, qemuDriver, vmid, copy, rateLimit, task);
  await moveVolume(services, qemuDriver, request, { plan, move, limitFor }, task);
}

/**
 * Mirrors the disk while the VM keeps running. Once the target is in sync, the VM is paused while the disk
 * and the config are switched over. This ensures that every write goes to the volume that the config names.
 * If the move is interrupted, the undo step asks QEMU which volume the disk is on, and the VM stays paused until
 * the config agrees. Both volumes have the same content for that time.
 */
async function moveLive(
  services: GuestServices,
  vmid: number,
  copy: CopyPlan,
  rateLimit: number | undefined,
  task: TaskContext,
): Promise<void> {
  const { key, source } = copy;
  assertDiskSwitchRecorded(services.paths, vmid);
  await withQmp(services, vmid, async (qmp) => {
    const names = await unusedNodeNames(qmp, key);
    const mirror = movingMirrorOf(names);
    // Undo steps run in reverse order, so the move is resolved before the VM is resumed.
    const { status } = await qmp.execute<{ status: string }>('query-status');
    if (status === 'running' || status === 'suspended') task.undo(resumeUndo, { vmid });
    const move = { vmid, disk: key, from: source.volid, job: mirror.job, nodes: mirror.nodes.join(' ') };
    const undo = (volid: string) => task.undo(settleMoveUndo, { ...move, volid });
    const target = await allocateCopyTarget(services, copy, vmid, task, undo);
    await addDiskKey(services, qmp, target.volid);
    const { drive, filter, image } = await targetNodes(services, vmid, qmp, key, target.volid, names);
    const limited = await limitedToSource(qmp, key, image, target.size);
    await addUnlimitedThrottleGroup(qmp, names.root);
    const isZeroed = await readsAsZeros(services.storage, target.volid);
    await startMirror(qmp, key, { ...filter, file: limited }, mirror, { speed: rateLimit, isZeroed });
    const onProgress = (fraction: number) => task.progress(fraction, msg`[storage.copying] copying ${key}`);
    const mustWait = () => services.storage.mustWait(copy.storage);
    const onPoll = followDisks(qmp, [mirror], task);
    await waitForBlockJobs(qmp, [mirror], ['ready'], { signal: task.signal, onProgress, onPoll, mustWait });
    await prepareSwitch(services, qemuDriver, vmid, copy, target, task);
    const wasRunning = await pauseIfRunning(qmp);
    const { diskSwitch } = qemuRunPaths(services.paths, vmid);
    await writeFileAtomic(diskSwitch, JSON.stringify({ ...move, volid: target.volid }));
    await services.beforeAttach?.(vmid);
    await switchOver(qmp, mirror);
    await switchConfig(services, qemuDriver, vmid, copy, target, task.user);
    await endSwitch(services, vmid);
    await setLimits(qmp, key, drive.options);
    if (wasRunning) await qmp.execute('cont');
    await closeUnused(qmp, key);
    if (limited.size === undefined || drive.options.ro) return;
    const isWhole = await useWholeVolume(qmp, image, names, target.size).catch((error: unknown) => {
      task.log(textOf(error));
      return false;
    });
    if (!isWhole)
      task.log(
        msg`[qemu.movedDiskRounded] the new volume of '${key}' is slightly larger than the old one. Restart the VM before you resize the disk or migrate the VM`,
      );
  });
}

/**
 * Removes the size limit of `limitedToSource`, so that the disk has the same size as after the next start. Returns
 * false if this QEMU cannot do that.
 */
async function useWholeVolume(
  qmp: QmpClient,
  image: JsonObject,
  names: NodeNames,
  size: number,
): Promise<boolean> {
  if (!(await canReopen(qmp))) return false;
  await qmp.execute('blockdev-reopen', { options: [{ ...image, file: names.file }] });
  await qmp.execute('block_resize', { 'node-name': names.root, size });
  return true;
}

/** Returns the configured drive, and the throttle filter and image node of its new volume with the drive's options. */
async function targetNodes(
  services: GuestServices,
  vmid: number,
  qmp: QmpClient,
  key: string,
  volid: string,
  names: NodeNames,
): Promise<{ drive: ConfiguredDrive; filter: JsonObject; image: JsonObject }> {
  const { file } = readGuest(services.store, 'qemu', services.settings.node, vmid);
  const config = requireQemuConfig(file.properties, vmid);
  const drive = configuredDrives(config).find((candidate) => candidate.key === key);
  const volume = await resolveVolume(services, key, volid);
  if (!drive || !volume)
    throw new RyokanError('state', msg`[qemu.noRunningDisk] the running VM has no disk '${key}'`);
  const { root } = driveNodes(drive, volume, ioUringSupport(qmp.greeting.version.qemu), names);
  // The mirror writes to the target even if the disk is read-only. At the switch, QEMU makes the filter
  // read-only, and the nodes below inherit that unless they set the option themselves.
  const writable = (node: JsonObject): JsonObject => ({ ...node, 'read-only': undefined });
  const image = sparseTarget(services.storage, volid, root.file as JsonObject);
  return {
    drive,
    // Enable discard on the filter too, or the copy would not be sparse.
    filter: { ...writable(root), discard: 'unmap' },
    image: { ...writable(image), file: writable(image.file as JsonObject) },
  };
}

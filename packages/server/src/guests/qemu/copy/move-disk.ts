/** Moves a disk to another storage or format, even while the VM is running. */
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import type { TaskContext } from '../../../tasks/task.ts';
import type { LimitFor } from '../../core/copy/bandwidth.ts';
import {
  type MoveRequest,
  type MoveWork,
  moveStopped,
  moveVolume,
  planVolumeMove,
  readForMove,
  switchConfig,
} from '../../core/copy/move.ts';
import { allocateCopyTarget, type CopyPlan } from '../../core/copy/volume-copy.ts';
import type { GuestServices } from '../../core/guest-services.ts';
import { readGuest } from '../../core/guest-store.ts';
import { driveNodes } from '../command-line/devices/block.ts';
import { type ConfiguredDrive, configuredDrives } from '../command-line/drive-options.ts';
import { addUnlimitedThrottleGroup, setLimits } from '../command-line/throttle-group.ts';
import { requireQemuConfig } from '../config.ts';
import { addDiskKey } from '../disk-key.ts';
import { isCdrom, parseDrive, refersToVolume } from '../drive-value.ts';
import { qemuDriver } from '../driver.ts';
import { whilePaused } from '../lifecycle/pause.ts';
import { withQmp } from '../lifecycle/power.ts';
import { isRunning } from '../lifecycle/process.ts';
import { resolveVolume } from '../lifecycle/start-host.ts';
import { hasIoUring } from '../qemu-facts.ts';
import { type NodeNames, unusedNodeNames } from '../qmp/block-graph.ts';
import type { JsonObject } from '../qmp/client.ts';
import { closeUnused } from '../snapshot/layers.ts';
import { movingMirrorOf, sparseTarget, startMirror, switchOver, waitForBlockJobs } from './block-jobs.ts';
import { resumeUndo, settleMoveUndo } from './copy-undos.ts';

/** Plans the move. Throws if the disk cannot be moved. */
export async function planMove(services: GuestServices, request: MoveRequest): Promise<CopyPlan> {
  const { vmid, disk } = request;
  const guest = readForMove(services, qemuDriver, request);
  if (/^unused/.test(disk)) {
    throw new RyokanError(
      'unsupported',
      msg(
        'qemu.moveUnconfigured',
      )`cannot move disk '${disk}', only configured disks can be moved to another storage`,
    );
  }
  const text = guest.file.properties[disk];
  const drive = text === undefined ? undefined : parseDrive(disk, text);
  if (!drive || !refersToVolume(drive))
    throw new RyokanError('not-found', msg('qemu.noDisk')`disk '${disk}' does not exist`);
  if (isCdrom(drive))
    throw new RyokanError('parameter', msg('qemu.moveCdrom')`you can't move a cdrom: '${disk}'`);
  if ((disk === 'efidisk0' || disk === 'tpmstate0') && isRunning(services.paths, vmid)) {
    throw new RyokanError(
      'state',
      msg('qemu.moveRunning')`cannot move '${disk}' while VM ${vmid} is running: stop it first`,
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
 * If the move is interrupted, the undo step asks QEMU which volume the disk is on.
 */
async function moveLive(
  services: GuestServices,
  vmid: number,
  copy: CopyPlan,
  rateLimit: number | undefined,
  task: TaskContext,
): Promise<void> {
  const { key, source } = copy;
  await withQmp(services, vmid, async (qmp) => {
    const names = await unusedNodeNames(qmp, key);
    const mirror = movingMirrorOf(names);
    // Undo steps run in reverse order, so the move is resolved before the VM is resumed.
    const { status } = await qmp.execute<{ status: string }>('query-status');
    if (status === 'running') task.undo(resumeUndo, { vmid });
    const undo = (volid: string) =>
      task.undo(settleMoveUndo, {
        vmid,
        disk: key,
        from: source.volid,
        volid,
        job: mirror.job,
        nodes: mirror.nodes.join(' '),
      });
    const target = await allocateCopyTarget(services, copy, vmid, task, undo);
    await addDiskKey(services, qmp, target.volid);
    const { drive, node } = await targetNode(services, vmid, key, target.volid, names);
    await addUnlimitedThrottleGroup(qmp, names.root);
    await startMirror(qmp, key, node, mirror, { speed: rateLimit });
    const onProgress = (fraction: number) => task.progress(fraction, msg('storage.copying')`copying ${key}`);
    const mustWait = () => services.storage.mustWait(copy.storage);
    await waitForBlockJobs(qmp, [mirror], ['ready'], { signal: task.signal, onProgress, mustWait });
    await whilePaused(
      qmp,
      () => {},
      async () => {
        await switchOver(qmp, mirror);
        await setLimits(qmp, key, drive.options);
        await switchConfig(services, qemuDriver, vmid, copy, target, task.user);
      },
    );
    await closeUnused(qmp, key);
  });
}

/**
 * Returns the configured drive and the node tree for its new image, with the drive's options and a throttle
 * filter on top.
 */
async function targetNode(
  services: GuestServices,
  vmid: number,
  key: string,
  volid: string,
  names: NodeNames,
): Promise<{ drive: ConfiguredDrive; node: JsonObject }> {
  const { file } = readGuest(services.store, 'qemu', services.settings.node, vmid);
  const config = requireQemuConfig(file.properties, vmid);
  const drive = configuredDrives(config).find((candidate) => candidate.key === key);
  const volume = await resolveVolume(services, key, volid);
  if (!drive || !volume)
    throw new RyokanError('state', msg('qemu.noRunningDisk')`The running VM has no disk '${key}'.`);
  const { root } = driveNodes(drive, volume, hasIoUring(), names);
  // Enable discard on the filter too, or the copy would not be sparse.
  const node = { ...root, discard: 'unmap', file: sparseTarget(root.file as JsonObject) };
  return { drive, node };
}

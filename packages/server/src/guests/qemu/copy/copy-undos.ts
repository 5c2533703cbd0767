/**
 * Undo steps that clean up the mirror jobs of a running VM when their task fails or is interrupted. See
 * tasks/undo.ts.
 */

import { msg } from '@ryokan/api/text.ts';
import {
  textArg,
  type UndoArgs,
  type UndoContext,
  UndoSkipped,
  type UndoTable,
} from '../../../tasks/undo.ts';
import { moveToVolume } from '../../core/copy/volume-switch.ts';
import { withGuestLockForUndo } from '../../core/guest-lock.ts';
import type { GuestServices } from '../../core/guest-services.ts';
import { type StoredGuest, tryReadGuest, writeGuest } from '../../core/guest-store.ts';
import { removeUnusedVolume } from '../../core/undo-volume.ts';
import { configuredDrives } from '../command-line/drive-options.ts';
import { setLimits } from '../command-line/throttle-group.ts';
import { requireQemuConfig } from '../config.ts';
import { referencesVolume } from '../config-change.ts';
import { vmConfigRules } from '../config-rules.ts';
import { withQmp } from '../lifecycle/power.ts';
import { isRunning } from '../lifecycle/process.ts';
import { driveGraph } from '../qmp/block-graph.ts';
import type { QmpClient } from '../qmp/client.ts';
import { closeUnused } from '../snapshot/layers.ts';
import { abortMirror, endJob, type Mirror } from './block-jobs.ts';

/**
 * Cancels a mirror in a running VM. Arguments: `{ vmid, job, nodes }`, where `nodes` is a space-separated
 * list of node names.
 */
export const endMirrorUndo = 'qemu.end-mirror';
/** Resumes a VM that was paused temporarily. Arguments: `{ vmid }`. */
export const resumeUndo = 'qemu.resume';
/**
 * Resolves an interrupted live disk move according to QEMU's state. If the disk has switched to the new
 * volume, the config is updated to match. Otherwise the new volume is removed. Arguments:
 * `{ vmid, disk, from, volid, job, nodes }`.
 */
export const settleMoveUndo = 'qemu.settle-move';

export function mirrorUndos(undos: UndoTable, services: GuestServices): void {
  const whileRunning = (vmid: number, work: (qmp: QmpClient) => Promise<void>) =>
    withGuestLockForUndo(services, 'qemu', vmid, async () => {
      if (isRunning(services.paths, vmid)) await withQmp(services, vmid, work);
    });
  undos.onLocal(endMirrorUndo, (args) =>
    whileRunning(Number(args.vmid), (qmp) => abortMirror(qmp, mirrorFromArgs(args))),
  );
  undos.onLocal(resumeUndo, (args) =>
    whileRunning(Number(args.vmid), async (qmp) => {
      const { status } = await qmp.execute<{ status: string }>('query-status');
      if (status === 'paused') await qmp.execute('cont');
    }),
  );
  undos.onLocal(settleMoveUndo, (args, context) =>
    withGuestLockForUndo(services, 'qemu', Number(args.vmid), () => settleMove(services, args, context)),
  );
}

const mirrorFromArgs = (args: UndoArgs): Mirror => ({
  job: textArg(args, 'job'),
  nodes: textArg(args, 'nodes').split(' ').filter(Boolean),
});

async function settleMove(services: GuestServices, args: UndoArgs, context: UndoContext): Promise<void> {
  const [vmid, from, volid] = [Number(args.vmid), textArg(args, 'from'), textArg(args, 'volid')];
  const switched =
    isRunning(services.paths, vmid) &&
    (await withQmp(services, vmid, (qmp) => settleMirror(qmp, textArg(args, 'disk'), mirrorFromArgs(args))));
  if (switched) context.remember({ switched: 1 });
  await context.catchUp();
  const guest = tryReadGuest(services, 'qemu', vmid);
  if (!guest || !switched || referencesVolume(guest.file, volid)) {
    // If `switched` is recorded in the arguments, the VM had switched to the new volume and then stopped
    // while this undo was deferred.
    if (!switched && args.switched === 1)
      throw new UndoSkipped(
        msg(
          'task.volumeWritten',
        )`volume '${volid}' was kept because it may contain newer data than '${from}'`,
      );
    return removeUnusedVolume(services, volid, context);
  }
  await writeGuest(services.store, guest, moveToVolume(vmConfigRules, guest.file, from, volid), 'undo');
  await restoreIoLimits(services, guest, textArg(args, 'disk'));
}

/** Reapplies the disk's I/O limits. The target of a move is unthrottled while the copy runs. */
async function restoreIoLimits(
  services: GuestServices,
  { vmid, file }: StoredGuest,
  disk: string,
): Promise<void> {
  const drives = configuredDrives(requireQemuConfig(file.properties, vmid));
  const drive = drives.find(({ key }) => key === disk);
  if (drive) await withQmp(services, vmid, (qmp) => setLimits(qmp, disk, drive.options));
}

/** Ends the mirror job of a move and returns true if the disk has already switched to the target. */
async function settleMirror(qmp: QmpClient, disk: string, mirror: Mirror): Promise<boolean> {
  await endJob(qmp, mirror.job);
  await closeUnused(qmp, disk);
  return (await driveGraph(qmp, disk))?.name === mirror.nodes[0];
}

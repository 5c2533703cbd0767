/** Removes or sets aside the source volumes of a migration that was interrupted after its handover. */

import { parseUpid } from '@ryokan/api/schema/upid.ts';
import { msg } from '@ryokan/api/text.ts';
import { clusterClient } from '../cluster/rpc/cluster-client.ts';
import type { GuestServices } from '../guests/core/guest-services.ts';
import { type GuestType, guestOwner, salvageGuest } from '../guests/core/guest-store.ts';
import {
  removeVolumeIfExists,
  volumeExists,
  withoutForeignReferences,
} from '../guests/core/owned-volumes.ts';
import { setAsideVolume } from '../guests/core/set-aside.ts';
import { trashHeldImage } from '../guests/core/trash/held-image.ts';
import { assertUnused } from '../guests/core/undo-volume.ts';
import type { TaskContext } from '../tasks/task.ts';
import { TemporaryError } from '../tasks/temporary-error.ts';
import { textArg, type UndoArgs, type UndoContext } from '../tasks/undo.ts';
import { releaseSourceUndo } from './undo-names.ts';

/** The undo of the volumes that a successful migration removes from this node. */
export class SourceVolumesUndo {
  private args: UndoArgs | undefined;

  /** Must be created before the undo that settles the owner of the guest, so that it runs after it. */
  constructor(
    private readonly task: TaskContext,
    type: GuestType,
    vmid: number,
    volids: readonly string[],
  ) {
    if (volids.length === 0) return;
    this.args = { type, vmid, volids: volids.join(' ') };
    task.undo(releaseSourceUndo, this.args);
  }

  setTargetTask(upid: string): void {
    if (!this.args) return;
    this.args = { ...this.args, upid };
    this.task.amendUndo?.(releaseSourceUndo, { upid });
  }

  /** Discards all other undos of the task. */
  keepOnly(): void {
    this.task.keep(this.args && { name: releaseSourceUndo, args: this.args });
  }
}

/**
 * A guest on another node does not prove that the migration completed. HA may have recovered it there, even while the
 * task was still running, or it was restored there. Only the success of the target's task is proof. Idempotent.
 */
export async function releaseLeftVolumes(
  services: GuestServices,
  args: UndoArgs,
  context: UndoContext,
): Promise<void> {
  const vmid = Number(args.vmid);
  if (guestOwner(services.store, vmid)?.node === services.settings.node) return;
  const listed = textArg(args, 'volids').split(' ').filter(Boolean);
  if (listed.length === 0) return;
  const isComplete = await hasCompleted(services, vmid, textArg(args, 'upid'));
  const reason = msg`[migration.asideInterrupted] Volume of guest ${vmid} from an interrupted migration. Check that the guest has its data on its new node`;
  const release = async (volid: string) => {
    if (!(await volumeExists(services, volid))) return;
    await assertUnused(services, volid, context);
    if (isComplete && (await trashHeldImage(services, volid, (line) => services.log.info(String(line)))))
      return;
    await (isComplete
      ? removeVolumeIfExists(services, volid, 'own-copy')
      : setAsideVolume(services, volid, { reason }));
  };
  const warn = (text: unknown) => services.log.warn({ vmid, reason: String(text) }, 'interrupted migration');
  const failures: unknown[] = [];
  for (const volid of withoutForeignReferences(services, vmid, listed, { warn }))
    await release(volid).catch((error: unknown) => failures.push(error));
  if (failures.length > 0) throw failures[0];
}

/** Returns whether the target has completed the migration and still owns the guest. Throws while that is undecided. */
async function hasCompleted(services: GuestServices, vmid: number, upid: string): Promise<boolean> {
  const { store } = services;
  const target = parseUpid(upid)?.node;
  const owner = guestOwner(store, vmid);
  if (!owner || owner.node !== target) return false;
  const end = await clusterClient(services, { retrySeconds: 5 })
    .taskEnd(target, upid)
    .catch(() => 'unknown' as const);
  // A target that cannot start a container hands it back, and the container then needs these volumes.
  const mayReturn = salvageGuest(store, owner.type, target, vmid).file.properties.lock === 'migrate';
  if (end === undefined || (end === 'unknown' && mayReturn))
    throw new TemporaryError(
      'locked',
      msg`[migration.targetUnfinished] node '${target}' has not finished the migration yet`,
    );
  return end !== 'unknown' && end.outcome !== 'failed';
}

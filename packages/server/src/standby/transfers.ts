/**
 * Cleans up the backups that a failback has made at the second site. They are the only backups of the newest data until
 * the main site sends one of its own. Then the last of them becomes a recovery point, and the others are removed.
 */
import { backupsInUse } from '../backup/core/guest-state.ts';
import type { GuestServices } from '../guests/core/guest-services.ts';
import { transferNotes } from '../sites/release.ts';
import type { TaskContext } from '../tasks/task.ts';
import type { StandbyJobConfig } from './job.ts';
import { pointNotes, removePoint } from './points.ts';
import { type FollowedGuest, updateRecord } from './records.ts';

/** The caller must hold the guest lock, and must have applied a backup of the main site to the guest. */
export async function retireTransfers(
  services: GuestServices,
  job: StandbyJobConfig,
  { key, vmid, name, identity, localUid, mark, points }: FollowedGuest,
  task: TaskContext,
): Promise<void> {
  const { store, storage } = services;
  const backups = await storage.list(job.points, { content: 'backup', vmid });
  const transfers = backups
    .filter(({ notes }) => notes?.trim() === transferNotes(localUid ?? identity.uid ?? ''))
    .sort((a, b) => (a.ctime ?? 0) - (b.ctime ?? 0));
  // The backup of the original is the latest and most complete one. A protected backup is left to the user.
  const own = [...transfers, ...backups.filter(({ volid }) => volid === mark?.kept)].filter(
    (backup) => !backup.protected,
  );
  const [last, time] = [own.at(-1), transfers.at(-1)?.ctime];
  const isPoint = (volid: string) => points.some((point) => point.volid === volid);
  if (last && time !== undefined && !isPoint(last.volid)) {
    const point = { volid: last.volid, time, received: time, transferred: 0 };
    await updateRecord(store, job, key, (record) => ({
      points: [
        ...record.points.slice(0, 1),
        ...[point, ...record.points.slice(1)].sort((a, b) => b.received - a.received),
      ],
    }));
  }
  const { inUse } = backupsInUse(store);
  for (const { volid } of own.slice(0, -1))
    if (inUse.includes(volid) || !(await removePoint(services, volid, task))) return;
  // The protection comes last, so that a repetition chooses the same backup.
  if (last && (time !== undefined || isPoint(last.volid)))
    await storage.setAttributes(last.volid, { protected: true, notes: pointNotes(job, name ?? `${vmid}`) });
  await updateRecord(store, job, key, { mayHaveTransfers: undefined });
}

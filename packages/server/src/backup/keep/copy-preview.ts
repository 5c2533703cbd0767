/** Predicts which backups the retention of a second storage removes once the copies have arrived. */
import { keepsAll } from '@ryokan/api/retention.ts';
import { formatVolumeId } from '@ryokan/api/schema/volume-id.ts';
import type { GuestServices } from '../../guests/core/guest-services.ts';
import { retentionOf } from '../core/options.ts';
import { pruneRecords } from '../core/ownership.ts';
import { guestTypeOf } from '../core/source.ts';
import { provenanceIn } from './backup-identity.ts';
import { presentCopyMark } from './copy-mark.ts';
import { backupsToCopy, localSource } from './copy-selection.ts';
import type { MarkedBackup, UpcomingBackup } from './guest-marks.ts';
import { knownDamage } from './known-damage.ts';
import { markedBackups } from './prune.ts';
import { type BackupCopyRequest, otherNodeOf } from './send-backups.ts';

/** What a backup run does to the source before it copies. */
export interface PrecedingRun {
  readonly added: readonly UpcomingBackup[];
  /** Volume IDs of the backups that it prunes. */
  readonly removed: readonly string[];
}

/** Returns nothing for a target that only another node can read. */
export async function expiredByCopy(
  services: GuestServices,
  request: BackupCopyRequest,
  signal: AbortSignal,
  { added, removed }: PrecedingRun = { added: [], removed: [] },
): Promise<MarkedBackup[]> {
  const { storage } = services;
  const { from, to } = request;
  const { datastore } = await storage.driver(from);
  if (!datastore || otherNodeOf(services, to)) return [];
  const retention = retentionOf(storage, to, undefined);
  if (keepsAll(retention)) return [];
  const stored = localSource(storage, from, datastore);
  const remains = ({ name }: { name: string }) => !removed.includes(formatVolumeId(from, `backup/${name}`));
  const source = { ...stored, list: async () => (await stored.list()).filter(remains) };
  const upcoming: UpcomingBackup[] = [];
  for (const { name, vmid, time } of await backupsToCopy(services, source, request, { warn() {}, signal })) {
    const provenance = await source
      .open(name)
      .then((backup) => provenanceIn(backup, signal).finally(() => backup.close()))
      // A backup that cannot be read now may still be copied later, so the preview continues with the others.
      .catch(() => undefined);
    if (provenance) upcoming.push({ ...provenance, type: guestTypeOf(name), vmid, ctime: time });
  }
  // Archives are not copied.
  if (datastore.isTarget) upcoming.push(...added);
  const filter = {
    cause: { kind: 'copy', volids: [], mark: presentCopyMark(services.store) } as const,
    upcoming: (vmid: number) => upcoming.filter((backup) => backup.vmid === vmid),
    ...pruneRecords(services),
    knownDamage: knownDamage(services),
  };
  const marked = await markedBackups(storage, to, retention, filter, signal);
  return marked.filter(({ mark, vmid }) => mark === 'remove' && upcoming.some((copy) => copy.vmid === vmid));
}

/** Attributes the backups of a storage to their guests, and finds those that no retention covers. */

import { textOf } from '@ryokan/api/errors.ts';
import type { ReclaimReport, UncheckedItem } from '@ryokan/api/methods/storage/reclaim.ts';
import type { RetentionCandidate } from '@ryokan/api/retention.ts';
import { parseVolumeId } from '@ryokan/api/schema/volume-id.ts';
import { type AnyText, msg, withTexts } from '@ryokan/api/text.ts';
import { adoptionOf, backupsInUse } from '../backup/core/guest-state.ts';
import { ownershipOf } from '../backup/core/ownership.ts';
import { versionOf } from '../backup/keep/backup-facts.ts';
import { ownerKey } from '../backup/keep/backup-identity.ts';
import { type Depth, findLack, latestUnchanged } from '../backup/keep/completeness.ts';
import { inspectBackups } from '../backup/keep/inspection.ts';
import { latestWithLostChunks } from '../backup/keep/lost-chunks.ts';
import { backupOf } from '../backup/keep/prune.ts';
import type { GuestServices } from '../guests/core/guest-services.ts';
import { guestOwner } from '../guests/core/guest-store.ts';
import { currentIdentity, isSameGuest } from '../guests/core/identity.ts';
import type { Volume } from '../storage/core/manager.ts';
import type { VolumeCaller } from '../storage/core/volume-access.ts';
import { mapConcurrent } from '../util/map-concurrent.ts';
import { TimeSlices } from '../util/time-slices.ts';
import { upcomingPrunesOn } from './retentions.ts';

export interface AttributedBackup extends RetentionCandidate {
  readonly used: number;
  /** How the backup relates to the guest that has its VMID now. With `deleted`, there is no such guest. */
  readonly relation: 'own' | 'adopted' | 'earlier' | 'other-site' | 'deleted';
  /** True for the newest usable backup of its guest on the storage. */
  readonly isLast: boolean;
  readonly isAdoptable: boolean;
  /** See `Ownership.isOwn`. */
  readonly isOwn: boolean;
}

/** Returns the guest of each readable backup, the problem of each other one, and the backups that lack a chunk. */
export async function readBackups(
  services: GuestServices,
  storage: string,
  volumes: readonly Volume[],
  signal: AbortSignal,
) {
  const listed = volumes
    .filter(({ unreadable }) => unreadable === undefined)
    .map((volume) => ({ volid: volume.volid, version: versionOf(volume) }));
  const { identities, problems } = await inspectBackups(services.storage, storage, listed, {
    signal,
    skipsChunks: true,
  });
  for (const { volid, unreadable } of volumes)
    if (!identities.get(volid) && !problems.has(volid))
      problems.set(volid, unreadable ?? msg`[reclaim.notArchive] The file cannot be read as a backup.`);
  const usable = volumes.filter(({ volid, verified }) => identities.get(volid) && verified !== 'failed');
  return { identities, problems, incomplete: await latestWithLostChunks(services.storage, storage, usable) };
}

/** Takes the backups of one VMID, and returns the readable ones, newest first. */
export async function attributeBackups(
  services: GuestServices,
  volumes: readonly Volume[],
  { identities, incomplete }: Awaited<ReturnType<typeof readBackups>>,
): Promise<AttributedBackup[]> {
  const { store } = services;
  const vmid = volumes[0]?.vmid ?? 0;
  const readable = volumes.filter(({ volid }) => identities.get(volid));
  const found = readable.flatMap(({ volid }) => identities.get(volid) ?? []);
  const present = currentIdentity(store, vmid);
  const presentType = guestOwner(store, vmid)?.type;
  const adopted = adoptionOf(store, vmid)?.volumes ?? [];
  const ownership = await ownershipOf(services, vmid, found);
  const known = [...(present ? [present] : []), ...found];
  const seen = new Set<string>();
  const backups: AttributedBackup[] = [];
  for (const volume of readable.sort((a, b) => (b.ctime ?? 0) - (a.ctime ?? 0))) {
    const identity = identities.get(volume.volid);
    if (!identity) continue;
    const backup = backupOf(volume);
    const damaged = backup.damaged === true || incomplete.has(volume.volid);
    const isOfOtherSite = ownership.isOfOtherSite(identity, backup.ctime);
    const key = `${backup.type} ${ownerKey(identity, known)} ${isOfOtherSite}`;
    const isLast = !damaged && !seen.has(key);
    if (isLast) seen.add(key);
    const hasSameType = backup.type === presentType;
    const unadopted = isOfOtherSite ? 'other-site' : 'earlier';
    const other = adopted.includes(volume.volid) ? 'adopted' : unadopted;
    const relation = !present
      ? 'deleted'
      : hasSameType && !isOfOtherSite && isSameGuest(identity, present)
        ? 'own'
        : other;
    const isAdoptable = relation === unadopted && hasSameType && !backup.renamed && !backup.protected;
    backups.push({
      ...backup,
      damaged,
      used: volume.used || volume.size,
      relation,
      isLast,
      isAdoptable,
      isOwn: ownership.isOwn(identity, backup.ctime),
    });
  }
  return backups;
}

/**
 * Like `attributeBackups`, but a backup that makes older ones of its guest dispensable is only the last usable one if it
 * is complete. Rejects if that cannot be determined. The caller may already have the result of `attributeBackups` as
 * `unconfirmed`, and the volume IDs of backups that are `complete` at this depth.
 */
export async function attributeConfirmed(
  services: GuestServices,
  volumes: readonly Volume[],
  read: Awaited<ReturnType<typeof readBackups>>,
  depth: Depth,
  { unconfirmed, complete }: { unconfirmed?: AttributedBackup[]; complete?: ReadonlySet<string> } = {},
): Promise<AttributedBackup[]> {
  const unchecked = new Map(
    volumes.filter(({ volid }) => !complete?.has(volid)).map((volume) => [volume.volid, volume]),
  );
  const incomplete = new Set(volumes.map(({ volid }) => volid).filter((volid) => read.incomplete.has(volid)));
  let backups = unconfirmed ?? (await attributeBackups(services, volumes, read));
  for (;;) {
    const before = incomplete.size;
    for (const { volid, isLast, ctime } of backups) {
      const volume = unchecked.get(volid);
      if (!volume || !isLast || !backups.some((other) => !other.isLast && other.ctime <= ctime)) continue;
      unchecked.delete(volid);
      if (await findLack(services.storage, { volid, version: versionOf(volume) }, depth))
        incomplete.add(volid);
    }
    if (incomplete.size === before) return backups;
    backups = await attributeBackups(services, volumes, { ...read, incomplete });
  }
}

/** The check of a guest mostly waits for the storage. */
const maxConcurrentGuests = 8;

/** `volumes` are the backups on the storage that the caller may remove. */
export async function uncoveredBackups(
  services: GuestServices,
  caller: VolumeCaller & { readonly signal: AbortSignal },
  storage: string,
  volumes: readonly Volume[],
): Promise<ReclaimReport> {
  const { node } = services.settings;
  const { inUse, mayBeInUse } = backupsInUse(services.store);
  const namesInUse = new Set(inUse.map((volid) => parseVolumeId(volid).name));
  const upcomingPrunes = upcomingPrunesOn(services, storage);
  const hasServer = services.storage.config(storage).type === 'pbs';
  const read = await readBackups(services, storage, volumes, caller.signal);
  let checked: Promise<Set<string>> | undefined;
  const unchanged = () => (checked ??= latestUnchanged(services.storage, storage, volumes));
  const skipped = (name: string, reason: AnyText): UncheckedItem => ({
    node,
    name,
    ...withTexts({ reason }),
  });
  const check = async (
    vmid: number | undefined,
    group: readonly Volume[],
  ): Promise<Required<ReclaimReport>> => {
    const { items, unknown, unchecked }: Required<ReclaimReport> = { items: [], unknown: [], unchecked: [] };
    const isPruned = vmid !== undefined && upcomingPrunes(vmid).length > 0;
    const mayAdopt =
      isPruned &&
      caller.can(`/storage/${storage}`, ['Datastore.Allocate']) &&
      caller.can(`/vms/${vmid}`, ['VM.Backup']);
    const unconfirmed = await attributeBackups(services, group, read);
    const backups = unconfirmed.some((backup) => whyUncovered(backup, isPruned, hasServer))
      ? await attributeConfirmed(services, group, read, 'changed-files', {
          unconfirmed,
          complete: await unchanged(),
        })
      : unconfirmed;
    for (const { volid } of group) {
      const problem = read.problems.get(volid);
      if (problem !== undefined) unchecked.push(skipped(volid, problem));
    }
    for (const backup of backups) {
      const { volid, used, ctime, isLast, isAdoptable, isOwn, relation } = backup;
      const reason = whyUncovered(backup, isPruned, hasServer);
      if (!reason || backup.protected || namesInUse.has(parseVolumeId(volid).name)) continue;
      const isUnknown = !isOwn && relation !== 'adopted';
      (isUnknown ? unknown : items).push({
        kind: 'backup',
        name: volid,
        node,
        storage,
        used,
        time: ctime,
        ...(vmid === undefined ? {} : { vmid }),
        ...(isLast && vmid !== undefined ? { last: 1 } : {}),
        ...(isAdoptable && mayAdopt ? { adoptable: 1 } : {}),
        ...withTexts({ reason: isUnknown && relation !== 'other-site' ? unknownGuest : reason }),
      });
    }
    return { items, unknown, unchecked };
  };
  const groups = [...Map.groupBy(volumes, (volume) => volume.vmid)];
  const reports: ReclaimReport[] = [];
  const slices = new TimeSlices(caller.signal);
  await mapConcurrent(groups.length, maxConcurrentGuests, async (index) => {
    caller.signal.throwIfAborted();
    if (slices.isOver) await slices.next();
    const [vmid, group = []] = groups[index] ?? [];
    const skip = (reason: AnyText) => ({ items: [], unchecked: [skipped(String(vmid ?? storage), reason)] });
    reports[index] = group.some(mayBeInUse)
      ? skip(damagedRecord)
      : await check(vmid, group).catch((error: unknown) => skip(textOf(error)));
  });
  return {
    items: reports.flatMap(({ items }) => items),
    unknown: reports.flatMap(({ unknown = [] }) => unknown),
    unchecked: reports.flatMap(({ unchecked }) => unchecked),
  };
}

const unknownGuest = msg`[reclaim.unknownGuest] This cluster has no record of its guest. It may be the backup of another host.`;

export const damagedRecord = msg`[reclaim.damagedRecord] A file in /etc/pve/backup-state is damaged, so it is unknown what a restore still needs.`;

function whyUncovered(
  { relation, isLast, renamed, type }: AttributedBackup,
  isPruned: boolean,
  hasServer: boolean,
): AnyText | undefined {
  if (relation === 'own' && isLast) return undefined;
  if (renamed || type === undefined) return msg`[reclaim.renamed] Retention skips renamed backups.`;
  if (relation === 'deleted') return msg`[reclaim.deletedGuest] Its guest was deleted.`;
  if (relation === 'earlier')
    return msg`[reclaim.earlierGuest] It belongs to another guest that had this VMID.`;
  if (relation === 'other-site')
    return msg`[reclaim.otherSite] Another site has made it, and may still run this guest.`;
  if (isPruned) return undefined;
  return hasServer
    ? msg`[reclaim.serverRetention] No retention is set here. The backup server may have its own.`
    : msg`[reclaim.noRetention] No retention applies to this guest on this node and storage.`;
}

/** Moves the volumes that a request discards to the trash, and deletes those that it cannot keep. */
import { randomBytes } from 'node:crypto';
import { RyokanError } from '@ryokan/api/errors.ts';
import {
  formatImageName,
  formatVolumeId,
  parseVolumeId,
  tryParseVolumeName,
  withoutBase,
} from '@ryokan/api/schema/volume-id.ts';
import { msg, type Text } from '@ryokan/api/text.ts';
import { type PlannedConsequence, reportConsequences, skipInDryRun } from '../../../config-store/dry-run.ts';
import type { StorageDriver } from '../../../storage/core/driver.ts';
import type { Volume } from '../../../storage/core/manager.ts';
import { assertNoLinkedClones } from '../../../storage/core/volumes.ts';
import { setAsideFileName } from '../../../storage/deletion/set-aside-records.ts';
import { imageExtension, imagePrefix } from '../../../storage/images/image-names.ts';
import {
  describeEntry,
  entryWrite,
  guestTitle,
  type TrashEntry,
  type TrashedVolume,
  type TrashRecord,
  trashDays,
} from '../../../storage/trash/entries.ts';
import { isShort, spaceRulesOf } from '../../../storage/trash/space.ts';
import { deleteEntry, entriesWith, findVolume, storageOf } from '../../../storage/trash/trash.ts';
import { readableTime } from '../../../util/readable-time.ts';
import { isBaseVolume } from '../copy/base-volume.ts';
import type { ChangeContext, GuestServices } from '../guest-services.ts';
import { guestOwner, salvageGuest } from '../guest-store.ts';
import { identityOf } from '../identity.ts';
import { heldConsequences } from './held-consequences.ts';
import { renameTrashed } from './rename.ts';

export type TrashHost = Pick<GuestServices, 'store' | 'storage' | 'settings'>;
export type TrashContext = Pick<ChangeContext, 'log' | 'warn' | 'user' | 'upid'>;

/** What happens to the volumes that a request discards. A dry run reports it, and the request executes it. */
export interface Disposal {
  /** False if the request or the datacenter has turned the trash off. */
  readonly usesTrash: boolean;
  /** How long the trash keeps the volumes. */
  readonly days?: number;
  readonly kept: readonly TrashedVolume[];
  /** `reason` says why the trash cannot keep the volume. */
  readonly deleted: readonly { readonly volid: string; readonly bytes: number; readonly reason?: Text }[];
  readonly missing: readonly string[];
  /** The entries with linked clones of a deleted base image. */
  readonly dependents: readonly TrashEntry[];
  /** The entries that are stored inside a deleted volume. */
  readonly lostStates?: readonly PlannedConsequence[];
}

/** Returns a new ID that marks the volume as set aside, also for nodes that cannot read the entry. */
export function asideIdFor({ volid, format }: Pick<Volume, 'volid' | 'format'>): string | undefined {
  const { storage, name } = parseVolumeId(volid);
  const image = tryParseVolumeName(name);
  if (image?.kind !== 'image') return undefined;
  const prefix = image.isBase ? (format === 'subvol' ? 'basevol' : 'base') : imagePrefix(format);
  const file = setAsideFileName(prefix, image.vmid, imageExtension(image.file));
  return formatVolumeId(storage, formatImageName({ ...image, file }));
}

/** Returns why the trash would have to give up `bytes` more on this storage at once. */
export async function findNoRoom({ storage }: TrashHost, id: string, bytes = 0): Promise<Text | undefined> {
  const rules = spaceRulesOf(await storage.driver(id), storage.config(id));
  // Existing volumes on thick storage are in the way only when a new one needs their space.
  if ((!rules.isThin && bytes === 0) || !isShort(await storage.summary(id), rules, bytes)) return undefined;
  return msg`[trash.noRoom] storage '${id}' has too little free space for the trash`;
}

/** Throws 'state' if a linked clone outside the trash needs one of the volumes. */
export async function planDisposal(
  services: TrashHost,
  volids: readonly string[],
  isPermanent = false,
  days = trashDays(services.store),
): Promise<Disposal> {
  const usesTrash = !isPermanent && days > 0;
  const kept: TrashedVolume[] = [];
  const deleted: Disposal['deleted'][number][] = [];
  const missing: string[] = [];
  const dependents: TrashEntry[] = [];
  const reasons = new Map<string, Text | undefined>();
  // A config can name a linked clone with and without its base.
  for (const [from, volid] of new Map(volids.map((volid) => [withoutBase(volid), volid]))) {
    const volume = await findVolume(services.storage, volid);
    if (!volume) {
      missing.push(volid);
      continue;
    }
    const id = storageOf(volume);
    if (usesTrash && !reasons.has(id)) reasons.set(id, await findNoRoom(services, id));
    const bytes = await bytesHeldBy(await services.storage.driver(id), volume);
    const clones = await trashedClonesOf(services, from);
    const [aside, reason] = [asideIdFor(volume), reasons.get(id)];
    if (usesTrash && aside !== undefined && !reason) {
      kept.push({ from, volid: aside, bytes, ...(clones.length > 0 && { clones }) });
      continue;
    }
    deleted.push({ volid, bytes, ...(reason && { reason }) });
    if (clones.length > 0) dependents.push(...entriesWith(services, clones));
  }
  const gone = deleted.map(({ volid }) => volid);
  const lostStates = gone.length > 0 ? heldConsequences(services, gone) : [];
  return { usesTrash, days, kept, deleted, missing, dependents, lostStates };
}

/** Returns the space that the deletion of a volume frees. */
async function bytesHeldBy(driver: StorageDriver, { name, format, size, used }: Volume): Promise<number> {
  const { thin, liveSnapshot } = driver.capabilities;
  if (driver.capabilities.copiedSnapshot?.includes(format)) {
    const copies = await driver.snapshotCopies?.(name);
    // What reflinks share is unknown, and the trash must not promise space that it cannot free.
    if (copies && !copies.usesReflinks)
      return Object.values(copies.bytes).reduce((sum, bytes) => sum + bytes, used);
  }
  if (thin || format === 'subvol') return used;
  // On thick storage, each snapshot layer is as large as the disk.
  const hasLayers = liveSnapshot === 'layers' && format === 'qcow2';
  const layers = hasLayers ? await driver.snapshotList(name).catch(() => []) : [];
  return Math.max(size, used) * (1 + layers.length);
}

async function trashedClonesOf({ storage }: TrashHost, volid: string): Promise<string[]> {
  if (!isBaseVolume(volid)) return [];
  const { storage: id, name } = parseVolumeId(volid);
  const clones = (await storage.list(id, { withTrash: true })).filter(
    ({ parent, setAside }) => parent === volid && setAside?.trash,
  );
  const isTrashed = (clone: string) => clones.some((volume) => volume.name === clone);
  await assertNoLinkedClones(await storage.driver(id), name, isTrashed);
  return clones.map((clone) => withoutBase(clone.volid));
}

/** Returns true if enough is kept for a restore to be of use. A guest without disks consists of its config. */
export const isRestorable = ({ usesTrash, kept, deleted }: Disposal): boolean =>
  usesTrash && (kept.length > 0 || deleted.length === 0);

/** In a dry run, reports the disposal and returns true. */
export function reportDisposal(
  { kept, deleted, dependents, lostStates = [] }: Disposal,
  vmid?: number,
): boolean {
  const volume = (volid: string, size: number) =>
    ({ kind: 'volume', id: volid, name: volid, vmid, size }) as const;
  for (const { from } of kept) skipInDryRun(`removes the volume '${from}', which goes to the trash`);
  for (const { volid } of deleted) skipInDryRun(`removes the volume '${volid}'`);
  return reportConsequences([
    ...kept.map(({ from, bytes }): PlannedConsequence => ({ action: 'trash', ...volume(from, bytes) })),
    ...deleted.map(
      ({ volid, bytes, reason }): PlannedConsequence => ({
        action: 'delete',
        ...volume(volid, bytes),
        detail: reason,
      }),
    ),
    ...dependents.map(dependentConsequence),
    ...lostStates,
  ]);
}

export const dependentConsequence = (entry: TrashEntry): PlannedConsequence => ({
  action: 'delete',
  kind: 'guest',
  id: entry.id,
  name: describeEntry(entry),
  detail: msg`[trash.needsTemplate] it is a linked clone in the trash, and needs the template`,
  visibleWith: { path: '/vms', privileges: ['VM.Audit'] },
});

/** Logs what will not be kept. Call this before the first change. */
export function announceDisposal({ deleted, missing }: Disposal, context: TrashContext): void {
  for (const volid of missing) context.warn(msg`[storage.volumeGone] volume '${volid}' no longer exists`);
  // A warning would make some clients treat the removal as failed.
  for (const { volid, reason } of deleted)
    if (reason) context.log(msg`[trash.notKept] '${volid}' will be deleted permanently, because ${reason}`);
}

/** Describes the guest that has this VMID now. */
export function entryGuest({ store }: TrashHost, vmid: number): TrashRecord['guest'] {
  const owner = guestOwner(store, vmid);
  if (!owner) return undefined;
  const { properties } = salvageGuest(store, owner.type, owner.node, vmid).file;
  const { uid, fingerprint } = identityOf(properties);
  return { vmid, type: owner.type, name: properties.name ?? properties.hostname, uid, fingerprint };
}

export function guestConsequence(
  services: TrashHost,
  vmid: number,
  action: PlannedConsequence['action'],
): PlannedConsequence {
  const guest = entryGuest(services, vmid);
  return { action, kind: 'guest', id: String(vmid), vmid, name: guest ? guestTitle(guest) : String(vmid) };
}

export type EntryContent = Omit<TrashRecord, 'timeMs' | 'user' | 'upid' | 'expires'>;

export function newEntry(
  { store, settings }: TrashHost,
  content: EntryContent,
  context: TrashContext,
  days = trashDays(store),
): TrashEntry {
  const timeMs = Date.now();
  return {
    ...content,
    id: randomBytes(4).toString('hex'),
    node: settings.node,
    timeMs,
    expires: Math.floor(timeMs / 1000) + days * 86_400,
    user: context.user ?? 'root@pam',
    upid: context.upid,
  };
}

/** Stores the entry before it renames the volumes, so that a crash cannot leave one without its record. */
export async function moveToTrash(services: TrashHost, entry: TrashEntry): Promise<void> {
  await services.store.commit([], [entryWrite(entry)], { author: entry.user });
  for (const volume of entry.volumes) await renameTrashed(services, volume, volume.from, volume.volid);
}

export const inTrashUntil = (entry: TrashEntry): Text =>
  msg`[trash.kept] in the trash until ${readableTime(entry.expires ?? 0)}, as entry ${entry.id}: ${describeEntry(entry)}`;

export async function deleteUnkept(
  services: TrashHost,
  disposal: Disposal,
  context: TrashContext,
): Promise<void> {
  for (const entry of disposal.dependents)
    if (await deleteEntry(services, entry.id, context.user ?? 'trash'))
      context.log(msg`[trash.deleted] deleted from the trash: ${describeEntry(entry)}`);
  for (const { volid } of disposal.deleted) {
    await services.storage.remove(volid, 'requested').catch((error: unknown) => {
      if (!(error instanceof RyokanError) || error.code !== 'not-found') throw error;
    });
    context.log(msg`[storage.volumeRemoved] removed volume '${volid}'`);
  }
}

/**
 * Discards volumes that no config refers to. The caller must have checked that they may be removed. If this is
 * interrupted, the remaining volumes stay on their storage. With `keepsConfig`, there is an entry even without volumes.
 */
export async function discardVolumes(
  services: TrashHost,
  disposal: Disposal,
  { keepsConfig, ...content }: Omit<EntryContent, 'volumes'> & { readonly keepsConfig?: boolean | undefined },
  context: TrashContext,
): Promise<void> {
  announceDisposal(disposal, context);
  if (disposal.kept.length > 0 || (keepsConfig && disposal.usesTrash)) {
    const entry = newEntry(services, { ...content, volumes: [...disposal.kept] }, context, disposal.days);
    await moveToTrash(services, entry);
    context.log(inTrashUntil(entry));
  }
  await deleteUnkept(services, disposal, context);
}

/**
 * A standby job's records of the guests of its source. The state of a guest is not stored, but derived from its
 * record and the standby mark, so the two cannot disagree about whether it may be overwritten.
 */
import type { RecoveryPoint, StandbyGuest } from '@ryokan/api/methods/backup/standby.ts';
import type { Retention } from '@ryokan/api/retention.ts';
import type { TextsByProperty } from '@ryokan/api/text.ts';
import { catalog } from '../config-store/catalog/catalog.ts';
import type { ConfigStore } from '../config-store/store.ts';
import {
  hasStandbyMark,
  type StandbyMark,
  standbyMarkOf,
  standbyMarks,
} from '../guests/core/config/standby-mark.ts';
import { unfinishedRestoreOf } from '../guests/core/config/unfinished-restore.ts';
import type { GuestServices } from '../guests/core/guest-services.ts';
import { type GuestType, guestOwner, salvageGuest, usedVmids } from '../guests/core/guest-store.ts';
import { currentIdentity, type GuestIdentity } from '../guests/core/identity.ts';
import type { FollowedGuest as ReportedGuest } from '../sites/services.ts';
import { type StandbyJobConfig, siteOfJob, standbyJobsOf } from './job.ts';

export interface StoredPoint extends RecoveryPoint {
  /** Name of the backup at the source. */
  readonly source?: string;
  /** The instance of the guest that the backup was taken from. See `GuestIdentity`. */
  readonly rtime?: number | undefined;
  /** Most of the data differs from the previous point, as after an attack by ransomware. */
  readonly isSuspicious?: boolean;
  /** The retention of the removed job that received the point. A later job keeps the point at least as long. */
  readonly retention?: Retention;
}

interface Problem {
  readonly problem?: string | undefined;
  readonly texts?: TextsByProperty | undefined;
}

export type IdleReason = 'stopped' | 'deleted';

/** All times are in seconds since the epoch. */
export interface GuestRecord extends Problem {
  /** The VMID here. It is only a plan until the standby exists. */
  readonly vmid: number;
  readonly sourceVmid: number;
  readonly type: GuestType;
  readonly identity: GuestIdentity;
  readonly name?: string | undefined;
  /** Newest first. */
  readonly points: StoredPoint[];
  /** A copy that has begun and is not a point yet. */
  readonly incoming?: string | undefined;
  /** Fingerprint of the key of the last encrypted backup that was received. */
  readonly sourceKey?: string | undefined;
  /** The VMID that the guest now has at the paired site, if the job does not select that VMID. */
  readonly movedTo?: number | undefined;
  /** The backups of a failback have yet to be cleaned up. See transfers.ts. */
  readonly mayHaveTransfers?: boolean | undefined;
  readonly omitted?: readonly string[];
  /** The keys of the volumes that had data of the source at the failover. */
  readonly received?: readonly string[] | undefined;
  /** The last planned switch has brought the guest back to its main site. */
  readonly isFailback?: boolean | undefined;
  readonly activeSince?: number | undefined;
  /** The recovery point that the disks held at the failover. */
  readonly activePoint?: string | undefined;
  /** Since the guest became active, a failover or switch has started it or has decided to leave it stopped. */
  readonly isStartDone?: boolean | undefined;
  /** The guest was already stopped when the other site released it for the last planned switch. */
  readonly wasStopped?: boolean | undefined;
  /** Since when the updates have found the guest out of use at the paired site. See idle.ts. */
  readonly idle?: { readonly reason: IdleReason; readonly since: number } | undefined;
  /** The process of the failover that has selected the guest, until that failover ends. */
  readonly failoverProcess?: { readonly pid: number; readonly startTime: number | undefined } | undefined;
  /** The paired site from which the guest has failed over. */
  readonly takenFrom?: string | undefined;
  /** The uid that the guest had here at its failover. A guest from Proxmox VE has none at its source. */
  readonly localUid?: string | undefined;
}

export const guestRecords = catalog.standbyGuest.as<GuestRecord>();

/** How long the last point before a suspicious one is kept, whatever the retention says. */
export const suspicionSeconds = 14 * 86_400;

export const nowSeconds = (): number => Math.floor(Date.now() / 1000);

export interface FollowedGuest extends GuestRecord {
  /** Names the record. It is derived from the identity that the guest had when the job first saw it. */
  readonly key: string;
  readonly state: StandbyGuest['state'];
  readonly mark?: StandbyMark | undefined;
}

/** Returns the keys of the job's records, including damaged ones. */
export const keysOfJob = (store: ConfigStore, id: string): string[] =>
  store.list(`standby/${id}/guests/`).flatMap(({ path }) => catalog.standbyGuest.match(path)?.word ?? []);

/** Returns the guests by VMID. One with a damaged record or mark is passed to `onDamage`, which by default throws. */
export function guestsOfJob(
  store: ConfigStore,
  job: StandbyJobConfig,
  onDamage?: (error: unknown, key: string) => void,
): FollowedGuest[] {
  const local = new LocalGuests(store);
  const guests = keysOfJob(store, job.id).flatMap((key) => {
    try {
      return readFollowed(store, job, key, local) ?? [];
    } catch (error) {
      if (!onDamage) throw error;
      onDamage(error, key);
      return [];
    }
  });
  return guests.sort((a, b) => a.vmid - b.vmid);
}

/** Returns undefined if the job has forgotten the guest. */
export function readFollowed(
  store: ConfigStore,
  job: StandbyJobConfig,
  key: string,
  local = new LocalGuests(store),
): FollowedGuest | undefined {
  const record = guestRecords.read(store, job.id, key);
  if (!record) return undefined;
  const vmid = local.find(key, record);
  if (vmid === undefined) return { ...record, key, state: 'pending', activeSince: undefined };
  const mark = standbyMarkOf(store, vmid);
  return { ...record, key, vmid, mark, state: stateOf(store, job, key, { ...record, vmid }, mark) };
}

const jobExists = (store: ConfigStore, id: string): boolean =>
  standbyJobsOf(store).some((job) => job.id === id);

function stateOf(
  store: ConfigStore,
  job: StandbyJobConfig,
  key: string,
  { vmid, type, activeSince }: GuestRecord,
  mark: StandbyMark | undefined,
): FollowedGuest['state'] {
  const owner = guestOwner(store, vmid);
  if (owner?.type !== type) return 'conflict';
  if (!mark) return activeSince === undefined ? 'conflict' : 'active';
  if ((mark.key ?? key) !== key) return 'conflict';
  if (
    mark.job !== undefined &&
    mark.job !== job.id &&
    store.get(guestRecords.path(mark.job, key)) &&
    jobExists(store, mark.job)
  )
    return 'conflict';
  if (!mark.isCopy) return 'original';
  const { properties } = salvageGuest(store, type, owner.node, vmid).file;
  return mark.point === undefined || unfinishedRestoreOf(properties) ? 'incomplete' : 'standby';
}

/** Finds the guest at this site that belongs to a record. Reads all guests only if it is not at the recorded VMID. */
export class LocalGuests {
  private index: Map<string, number> | undefined;

  constructor(private readonly store: ConfigStore) {}

  find(key: string, { vmid, localUid, identity }: GuestRecord): number | undefined {
    const names = [key, localUid, identity.uid].flatMap((name) => name ?? []);
    if (this.namesOf(vmid).some((name) => names.includes(name))) return vmid;
    this.index ??= new Map(
      [...usedVmids(this.store)].flatMap((id) => this.namesOf(id).map((name) => [name, id] as const)),
    );
    return names.map((name) => this.index?.get(name)).find((found) => found !== undefined);
  }

  private namesOf(vmid: number): string[] {
    const text = this.store.get(standbyMarks.path(vmid))?.text;
    const key = text === undefined ? undefined : standbyMarks.inspect(text).value?.key;
    return [key, currentIdentity(this.store, vmid)?.uid].flatMap((name) => name ?? []);
  }
}

/** Changes a record, unless the job has forgotten it. */
export async function updateRecord(
  store: ConfigStore,
  job: StandbyJobConfig,
  key: string,
  change: Partial<GuestRecord> | ((record: GuestRecord) => Partial<GuestRecord>),
): Promise<void> {
  const edit = (record: GuestRecord | undefined) =>
    record ? { ...record, ...(typeof change === 'function' ? change(record) : change) } : null;
  const present = guestRecords.read(store, job.id, key);
  if (!present || JSON.stringify(edit(present)) === JSON.stringify(present)) return;
  await guestRecords.update(store, [job.id, key], edit, { author: 'standby' });
}

/** Merges into the job's record those that removed jobs have left for the same guest, so that its retention covers their points. */
export async function adoptRecords(store: ConfigStore, job: StandbyJobConfig, key: string): Promise<void> {
  for (const { path, text, revision } of store.list('standby/')) {
    if (!path.endsWith(`/guests/${key}.json`) || jobExists(store, path.split('/')[1] ?? '')) continue;
    const [left, document] = [guestRecords.inspect(text).value, store.get(guestRecords.path(job.id, key))];
    const own = document && guestRecords.inspect(document.text).value;
    if (!left || !own) continue;
    const byVolume = new Map([...own.points, ...left.points].map((point) => [point.volid, point]));
    const points = [...byVolume.values()].sort((a, b) => b.received - a.received);
    await store.commit(
      [
        { path, revision },
        { path: document.path, revision: document.revision },
      ],
      [
        { path, text: null },
        { path: document.path, text: guestRecords.format({ ...left, ...own, points }) },
      ],
      { author: 'standby' },
    );
  }
}

/** Returns what this site reports to a paired main site. Throws if a record is damaged. */
export function followedGuests(
  services: Pick<GuestServices, 'store' | 'storage'>,
  site: string,
): ReportedGuest[] {
  const { store } = services;
  const followed = standbyJobsOf(store)
    .filter((job) => siteOfJob(services, job) === site)
    .flatMap((job) =>
      guestsOfJob(store, job)
        .filter(
          ({ state, sourceVmid }) => state === 'active' || (state !== 'conflict' && job.selects(sourceVmid)),
        )
        .map((guest) => ({ ...guest, storage: job.points })),
    );
  return [...followed, ...guestsTakenFrom(store, site)].flatMap(
    ({ identity: { uid }, state, activeSince, failoverProcess, sourceVmid, storage }): ReportedGuest[] => {
      if (uid === undefined) return [];
      const guest = { uid, sourceVmid, points: storage };
      if (state === 'active') return [{ ...guest, state, takeover: activeSince }];
      return [
        failoverProcess
          ? { ...guest, state: 'failing-over', takeover: failoverProcess.startTime }
          : { ...guest, state: 'standby' },
      ];
    },
  );
}

/** Also finds the guests whose job has since been removed, or has been given another source. */
function guestsTakenFrom(
  store: ConfigStore,
  site: string,
): (FollowedGuest & { readonly storage: string | undefined })[] {
  const local = new LocalGuests(store);
  return store.list('standby/').flatMap(({ path }) => {
    const key = catalog.standbyGuest.match(path)?.word;
    const record = key === undefined ? undefined : guestRecords.inspect(store.get(path)?.text ?? '').value;
    if (key === undefined || record?.takenFrom !== site || record.activeSince === undefined) return [];
    const vmid = local.find(key, record);
    return vmid === undefined || hasStandbyMark(store, vmid)
      ? []
      : { ...record, key, state: 'active', storage: record.points[0]?.volid.split(':')[0] };
  });
}

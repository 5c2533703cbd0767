/** Finds the newest usable backup of each guest on the storages of all nodes, for the coverage report. */

import { setTimeout as sleep } from 'node:timers/promises';
import { backupConfig } from '@ryokan/api/methods/backup/backup.ts';
import { volumeList } from '@ryokan/api/methods/storage/storage.ts';
import { isVmBackup, parseVolumeId } from '@ryokan/api/schema/volume-id.ts';
import { readMembers } from '../../cluster/members-document.ts';
import { clusterClient } from '../../cluster/rpc/cluster-client.ts';
import { withPreloadedGuests } from '../../config-store/preloaded.ts';
import type { GuestServices } from '../../guests/core/guest-services.ts';
import { usedVmids } from '../../guests/core/guest-store.ts';
import { type GuestIdentity, identityOf } from '../../guests/core/identity.ts';
import { readStorageConfig } from '../../storage/core/config/relative-paths.ts';
import { contentOf, isForNode, isOn, isShared } from '../../storage/core/config/storage-config.ts';
import type { Volume } from '../../storage/core/manager.ts';
import { mapConcurrent } from '../../util/map-concurrent.ts';
import { TimeSlices } from '../../util/time-slices.ts';
import { type BackupState, backupState, storedTimes } from '../core/guest-state.ts';
import { backupStrategies } from '../strategies.ts';
import { BackupOwners, type OwnedBackup } from './backup-owner.ts';
import { latestDamaged } from './lost-chunks.ts';

export interface CheckedBackupState extends BackupState {
  /** Why there is no `backup` although the guest has had one or may have one. */
  readonly lack?: 'backup-missing' | 'backup-unreadable';
  /** Set with `backup-unreadable` if the remaining backups are known to be damaged, and not just out of reach. */
  readonly isDamaged?: true;
  /** Listing results for the storages that have received a backup, by storage ID. */
  readonly listed?: Readonly<Record<string, ListedDestination>>;
}

interface ListedDestination {
  /** Time of the newest usable backup, or 0 if none is left. Absent unless all listings are complete and current. */
  readonly newest?: number;
  /** Volume ID of a damaged backup that is newer than all usable ones. */
  readonly damaged?: string | undefined;
  /** True if the storage is enabled, and its listing has failed on at least one node. */
  readonly isUnlisted?: boolean;
}

interface ListedBackup extends OwnedBackup {
  readonly isUsable: boolean;
  readonly unreadable?: string | undefined;
}

/** The backups of one storage by VMID. Undefined if the storage could not be listed. */
type Listing = ReadonlyMap<number | undefined, readonly ListedBackup[]> | undefined;

interface ListingScope {
  readonly node: string;
  readonly storage: string;
  /** Undefined for all guests. */
  readonly vmid: number | undefined;
}

interface ListingRun {
  readonly listing: Promise<Listing>;
  /** The last backups on record when the listing began, as volume IDs and `storedKey`s. It may lack later ones. */
  readonly recorded: ReadonlySet<string | undefined>;
  /** On the monotonic clock, like `expires`, which is infinite while the listing runs. */
  readonly startMs: number;
  expires: number;
}

interface ListingOptions {
  /** No request waits for the result, so a slow storage gets more time. */
  readonly isBackground?: boolean;
  /** Uses the previous background listing of a storage that does not respond at once. The records cover later backups. */
  readonly isUrgent?: boolean;
  /** A finished listing that began before this time on the monotonic clock is not reused. */
  readonly notBeforeMs?: number;
}

/** A backup that is not on record is read once, which starts a program for an archive. */
const maxConcurrentGuests = 4;
const urgentTimeoutMs = 300;
const listTimeoutMs = 5000;
/** Counts from the start of a listing, so that a storage that hangs causes this delay only once. */
const backgroundTimeoutMs = 60_000;
/** The time for checking new backups. It is below `listTimeoutMs`, because a request may join the listing. */
const backgroundChecksMs = 2000;
/** A listing that outlasts `listTimeoutMs` serves the later requests for this many times as long, or none would get it. */
const reuseFactor = 30;

export class BackupInventory {
  private readonly listings = new Map<string, ListingRun>();
  private readonly previous = new Map<string, ListingRun>();

  constructor(private readonly services: GuestServices) {}

  /** Returns the recorded state of each guest, corrected by the backups that exist. */
  async statesOf(
    vmids: readonly number[],
    signal: AbortSignal,
    options: ListingOptions = {},
  ): Promise<Map<number, CheckedBackupState>> {
    if (vmids.length === 0) return new Map();
    const before = withPreloadedGuests(this.services.store);
    const only = vmids.length === 1 && !options.isBackground ? vmids[0] : undefined;
    const lastBackups = new Set(
      (only === undefined ? [...usedVmids(before)] : [only]).flatMap((vmid) => {
        const state = backupState(before, vmid);
        return [state.backup?.volume, ...storedTimes(state).map((entry) => storedKey(vmid, ...entry))];
      }),
    );
    const places = await Promise.all(
      this.places().map(async (place) => ({
        storage: place.storage,
        ...(await this.waitForListing({ ...place, vmid: only }, lastBackups, options)),
      })),
    );
    const disabled = this.backupStorages()
      .filter(({ properties }) => isOn(properties.disable))
      .map(({ storage }) => storage);
    const isAllListed = disabled.length === 0 && places.every(({ listing }) => listing);
    // A backup may have ended during the listings.
    const store = withPreloadedGuests(this.services.store);
    const owners = new BackupOwners({ store, storage: this.services.storage }, signal);
    const states = new Map<number, CheckedBackupState>();
    const correct = async (vmid: number) => {
      const {
        backup: recorded,
        sameDisk,
        ...rest
      } = withNewestBackups(vmid, backupState(store, vmid), places);
      const backups = places.flatMap(({ listing }) => listing?.get(vmid) ?? []);
      const usable = backups
        .filter(({ isUsable }) => isUsable)
        .sort((a, b) => (b.ctime ?? 0) - (a.ctime ?? 0));
      const recordedStorage = recorded?.volume && parseVolumeId(recorded.volume).storage;
      const isNewerThanListing = places.some(
        (place) => place.storage === recordedStorage && !place.recorded.has(recorded?.volume),
      );
      if (
        recorded &&
        (recorded.problem !== undefined ||
          isNewerThanListing ||
          usable.some(({ volid }) => volid === recorded.volume))
      ) {
        const isCheckable = recorded.problem !== undefined && isAllListed;
        const lastGood = isCheckable ? { lastGood: existingLastGood(rest.lastGood, usable[0]) } : {};
        states.set(vmid, { ...rest, ...lastGood, backup: recorded, sameDisk: sameDisk === true });
        return;
      }
      const isOutOfReach =
        backups.some(({ unreadable }) => unreadable !== undefined) ||
        disabled.some((storage) => storage === recordedStorage) ||
        places.some(({ storage, listing }) => storage === recordedStorage && !listing);
      const hasUnusable = usable.length < backups.length;
      const lack = isOutOfReach || hasUnusable ? 'backup-unreadable' : recorded && 'backup-missing';
      const damage = recorded && hasUnusable && !isOutOfReach ? { isDamaged: true as const } : {};
      states.set(vmid, lack ? { ...rest, lack, ...damage } : rest);
      for (const backup of usable) {
        if (await owners.isOfOtherGuest(backup)) continue;
        const isOnSameDisk = sameDisk === true && parseVolumeId(backup.volid).storage === recordedStorage;
        states.set(vmid, {
          ...rest,
          backup: { time: backup.ctime ?? 0, volume: backup.volid },
          sameDisk: isOnSameDisk,
        });
        break;
      }
    };
    const slices = new TimeSlices();
    await mapConcurrent(vmids.length, maxConcurrentGuests, async (index) => {
      await correct(vmids[index] as number);
      if (slices.isOver) await slices.next();
    });
    return states;
  }

  private backupStorages() {
    const { storages } = readStorageConfig(this.services.store, this.services.paths);
    return storages.filter((config) => contentOf(config, ['backup']).includes('backup'));
  }

  /** Returns each enabled backup storage once if it is shared, and otherwise once per node. */
  private places(): { node: string; storage: string }[] {
    const { store, settings } = this.services;
    const nodes = [...new Set([settings.node, ...Object.keys(readMembers(store)?.nodes ?? {})])];
    return this.backupStorages()
      .filter((config) => !isOn(config.properties.disable))
      .flatMap((config) =>
        nodes
          .filter((node) => isForNode(config, node))
          .slice(0, isShared(config) ? 1 : undefined)
          .map((node) => ({ node, storage: config.storage })),
      );
  }

  private async waitForListing(
    scope: ListingScope,
    recorded: ListingRun['recorded'],
    { isBackground = false, isUrgent = false, notBeforeMs = 0 }: ListingOptions,
  ) {
    const key = JSON.stringify(scope);
    const run = this.listing(scope, recorded, notBeforeMs, isBackground ? backgroundChecksMs : undefined);
    const previous = this.previous.get(key);
    const fallback = isUrgent && previous && previous.startMs >= notBeforeMs ? previous : undefined;
    if (isBackground)
      void run.listing.then((result) => (result ? this.previous.set(key, run) : this.previous.delete(key)));
    const remainingMs = isBackground ? run.startMs + backgroundTimeoutMs - performance.now() : 0;
    const timeoutMs = fallback ? urgentTimeoutMs : Math.max(listTimeoutMs, remainingMs);
    const resultOf = async (used: ListingRun) => ({ recorded: used.recorded, listing: await used.listing });
    const late = sleep(timeoutMs, undefined, { ref: false }).then(() =>
      fallback ? resultOf(fallback) : { recorded: run.recorded, listing: undefined },
    );
    return Promise.race([resultOf(run), late]);
  }

  /** Joins the listing that is running, so that a storage that hangs does not collect requests. */
  private listing(
    scope: ListingScope,
    recorded: ListingRun['recorded'],
    notBeforeMs: number,
    budgetMs: number | undefined,
  ): ListingRun {
    const key = JSON.stringify(scope);
    const last = this.listings.get(key);
    if (last?.expires === Number.POSITIVE_INFINITY) return last;
    if (last && last.expires > performance.now() && last.startMs >= notBeforeMs) return last;
    const startMs = performance.now();
    const listing = this.list(scope, budgetMs).then(
      (backups) => Map.groupBy(backups, ({ vmid }) => vmid),
      () => undefined,
    );
    const run = { listing, recorded, startMs, expires: Number.POSITIVE_INFINITY };
    this.listings.set(key, run);
    void listing.then((result) => {
      const elapsedMs = performance.now() - startMs;
      run.expires = startMs + elapsedMs * reuseFactor;
      if (!result || elapsedMs < listTimeoutMs) this.listings.delete(key);
    });
    return run;
  }

  private async list(
    { node, storage, vmid }: ListingScope,
    budgetMs: number | undefined,
  ): Promise<ListedBackup[]> {
    const filter = { content: 'backup', ...(vmid === undefined ? {} : { vmid }) } as const;
    const { services } = this;
    if (node === services.settings.node) {
      const volumes = await services.storage.list(storage, filter);
      const isCandidate = (volume: Volume) => isUsable(volume, volume.verified);
      const damaged = await latestDamaged(services.storage, storage, volumes.filter(isCandidate), {
        budgetMs,
      });
      return volumes.map((volume) => ({
        ...volume,
        isUsable: isCandidate(volume) && !damaged.has(volume.volid),
      }));
    }
    const rows = await clusterClient(services).getOnce(node, volumeList, {
      node,
      storage,
      ...filter,
    });
    return rows.map((row) => ({
      ...row,
      isUsable: isUsable(row, row.verification?.state) && !row.damaged,
      remote: { node, readIdentity: () => this.readIdentityOn(node, row.volid) },
    }));
  }

  private async readIdentityOn(node: string, volid: string): Promise<GuestIdentity> {
    const client = clusterClient(this.services, { signal: AbortSignal.timeout(listTimeoutMs) });
    const text = await client.getOnce(node, backupConfig, { node, volume: volid });
    return identityOf(backupStrategies[isVmBackup(volid) ? 'qemu' : 'lxc'].restorer.parseConfig(text));
  }
}

/** The record of a failed run has only the time of the last good backup, which may since be gone or damaged. */
const existingLastGood = (recorded: number | undefined, newest: ListedBackup | undefined) =>
  recorded === undefined || !newest ? undefined : Math.min(recorded, newest.ctime || recorded);

const storedKey = (vmid: number, storage: string, time: number): string => `${vmid} ${storage} ${time}`;

function withNewestBackups(
  vmid: number,
  state: BackupState,
  places: readonly { storage: string; recorded: ListingRun['recorded']; listing: Listing }[],
): CheckedBackupState {
  const listedOn = (storage: string, time: number): ListedDestination => {
    const own = places.filter((place) => place.storage === storage);
    if (own.some(({ listing }) => !listing)) return { isUnlisted: true };
    const key = storedKey(vmid, storage, time);
    if (own.length === 0 || !own.every(({ recorded }) => recorded.has(key))) return {};
    const backups = own.flatMap(({ listing }) => listing?.get(vmid) ?? []);
    const newest = Math.max(
      0,
      ...backups.filter(({ isUsable }) => isUsable).map(({ ctime }) => ctime || time),
    );
    const damaged = backups.find(
      ({ isUsable, unreadable, ctime = 0 }) => !isUsable && unreadable === undefined && ctime > newest,
    );
    return { newest, damaged: damaged?.volid };
  };
  const rows = storedTimes(state).map(([storage, time]) => [storage, listedOn(storage, time)] as const);
  return rows.length > 0 ? { ...state, listed: Object.fromEntries(rows) } : state;
}

const isUsable = (
  backup: { size: number; unreadable?: string | undefined },
  verified: string | undefined,
): boolean => backup.size > 0 && backup.unreadable === undefined && verified !== 'failed';

/**
 * Records the last backup of a guest and the last boot test, which verifies that a backup can be restored.
 * The state is stored in `backup-state/<vmid>.json`, so that every node in the cluster can read it.
 */
import {
  isDeduplicated,
  isVmBackup,
  parseVolumeId,
  tryParseVolumeName,
} from '@ryokan/api/schema/volume-id.ts';
import type { TextsByProperty } from '@ryokan/api/text.ts';
import { catalog } from '../../config-store/catalog/catalog.ts';
import type { ConfigStore } from '../../config-store/store.ts';
import { guestOwner, usedVmids } from '../../guests/core/guest-store.ts';
import { currentIdentity, type GuestIdentity, isSameGuest } from '../../guests/core/identity.ts';

export interface BackupRecord {
  /** Seconds since the epoch. */
  readonly time: number;
  /** Volume ID of the backup. Absent if the backup failed. */
  readonly volume?: string;
  /** Reason for the failure. */
  readonly problem?: string;
  /** Translatable form of `problem`, for clients that localize messages. */
  readonly texts?: TextsByProperty;
}

export interface BootTestRecord extends BackupRecord {
  /** Time the guest took to boot. */
  readonly seconds?: number;
}

/** Backups of earlier guests or other sites with the same VMID, which the user has put under the retention of `guest`. */
export interface Adoption {
  readonly guest: GuestIdentity;
  readonly volumes: readonly string[];
}

/** The predecessors of one instance of a guest, each given by its `rtime`. See ownership.ts. */
export interface Lineage {
  readonly rtime: number;
  /** The instances that have ended in this cluster. 0 is the guest before it had a uid. */
  readonly own: readonly number[];
  /** The instances that this one was restored from, wherever they ran. */
  readonly origins?: readonly number[];
}

/** The backups and copies of a guest to one storage. */
export interface DestinationRecord {
  /** The last attempt, if it failed. */
  readonly failure?: BackupRecord | undefined;
  /** Time of the last success, in seconds since the epoch. */
  readonly storedAt?: number | undefined;
  /** Whether one disk failure would destroy both the guest and these backups. Undefined if unknown. */
  readonly sharesDisk?: boolean | undefined;
}

export interface BackupState {
  readonly backup?: BackupRecord | undefined;
  /** Time of the last successful backup, if `backup` failed. */
  readonly lastGood?: number | undefined;
  /** By storage ID, so that a backup to one storage does not hide a failure on another. */
  readonly destinations?: Readonly<Record<string, DestinationRecord>> | undefined;
  /** The default storage of the node that made the last attempt. Each node has its own /etc/vzdump.conf. */
  readonly defaultStorage?: string;
  readonly test?: BootTestRecord | undefined;
  /** When `test` ended, in seconds since the epoch. A later screenshot is from the backup of another guest. */
  readonly testEnd?: number;
  /** The node that ran `test`, and so has its screenshot. */
  readonly testNode?: string;
  /** The last test of each of the other recently tested backups, the newest first. */
  readonly earlierTests?: readonly BootTestRecord[];
  /** True if the backup is on the same disk as the guest, so a disk failure would destroy both. */
  readonly sameDisk?: boolean;
  /** Config keys of the volumes whose files are all excluded from the backup with the ID `volume`. */
  readonly excluded?: { readonly volume: string; readonly keys: readonly string[] } | undefined;
  /** Config keys of the disks that the backup with the ID `volume` has covered. Absent for those of older releases. */
  readonly included?: { readonly volume: string; readonly keys: readonly string[] } | undefined;
  /** By storage ID, the newest backups with the volumes that later ones had no space for. Retention keeps them. */
  readonly lastCopies?: Readonly<Record<string, readonly string[]>>;
  readonly adopted?: Adoption | undefined;
  readonly lineage?: Lineage;
  /** Fingerprint of the key that the guest arrived with from another site. It encrypts its backups on storages without a key. */
  readonly inheritedKey?: string;
  /** The unused disks that a restore has replaced. */
  readonly replaced?: readonly {
    readonly volume: string;
    /** No node may remove the disk before this time except through the trash. Seconds since the epoch. */
    readonly until: number;
    /** The disk goes to the trash for so many days when the live restore is complete. Without this, it stays. */
    readonly trashDays?: number;
    /** The request has asked to keep the disk, so it stays if the trash has no space. */
    readonly mustKeep?: boolean;
  }[];
  /** Volume IDs of the backups for which an unfinished restore may have removed or overwritten the guest's disks. */
  readonly restoringFrom?: readonly string[] | undefined;
  /** Set while the guest's disks depend on a backup: its volume ID, its `disksDigest`, and the overlays that it backs. */
  readonly liveRestore?:
    | { readonly archive: string; readonly digest: string; readonly volumes: readonly string[] }
    | undefined;
}

/** The document has one map by storage ID for each field of `DestinationRecord`. */
export interface StoredBackupState extends Omit<BackupState, 'destinations'> {
  readonly failedOn?: Readonly<Record<string, BackupRecord>> | undefined;
  readonly storedOn?: Readonly<Record<string, number>> | undefined;
  readonly sameDiskOn?: Readonly<Record<string, boolean>> | undefined;
}

export function fromStoredState({
  failedOn,
  storedOn,
  sameDiskOn,
  ...state
}: StoredBackupState): BackupState {
  const rows = new Map<string, DestinationRecord>();
  const columns = { storedAt: storedOn, failure: failedOn, sharesDisk: sameDiskOn };
  for (const [field, column] of Object.entries(columns))
    for (const [storage, value] of Object.entries(column ?? {}))
      rows.set(storage, { ...rows.get(storage), [field]: value });
  return rows.size > 0 ? { ...state, destinations: Object.fromEntries(rows) } : state;
}

export function toStoredState({ destinations = {}, ...state }: BackupState): StoredBackupState {
  const column = <Value>(cellOf: (row: DestinationRecord) => Value | undefined) => {
    const cells = Object.entries(destinations).flatMap(([storage, row]) => {
      const value = cellOf(row);
      return value === undefined ? [] : [[storage, value] as const];
    });
    return cells.length > 0 ? Object.fromEntries(cells) : undefined;
  };
  return {
    ...state,
    failedOn: column(({ failure }) => failure),
    storedOn: column(({ storedAt }) => storedAt),
    sameDiskOn: column(({ sharesDisk }) => sharesDisk),
  };
}

/** Returns each storage that has received a backup or copy, with the time of the last one. */
export const storedTimes = ({ destinations = {} }: BackupState): [storage: string, time: number][] =>
  Object.entries(destinations).flatMap(([storage, { storedAt }]) =>
    storedAt === undefined ? [] : [[storage, storedAt]],
  );

const stateDocument = catalog.backupState.as<StoredBackupState>();

type RestoreRecords = Pick<BackupState, 'liveRestore' | 'replaced' | 'restoringFrom'>;

/** Returns the history of backups and tests. A damaged document has none, so that the guest is still backed up. */
export const backupState = (
  store: Pick<ConfigStore, 'get'>,
  vmid: number,
): Omit<BackupState, keyof RestoreRecords> => fromStoredState(inspectState(store, vmid).value ?? {});

/** Returns the records that protect data. Throws 'state' if the document is damaged. */
export const restoreRecords = (store: Pick<ConfigStore, 'get'>, vmid: number): RestoreRecords =>
  stateDocument.read(store, vmid) ?? {};

export const inspectState = (store: Pick<ConfigStore, 'get'>, vmid: number) =>
  stateDocument.inspect(store.get(stateDocument.path(vmid))?.text ?? '{}');

export const lastGoodTime = ({ backup, lastGood }: BackupState): number | undefined =>
  backup?.problem === undefined ? backup?.time : lastGood;

/** Returns the storage of the last successful backup. Its copies to other storages have later times. */
export function lastGoodStorage(state: BackupState): string | undefined {
  const { backup, lastGood } = state;
  if (backup?.volume !== undefined) return parseVolumeId(backup.volume).storage;
  if (backup === undefined || lastGood === undefined) return undefined;
  return storedTimes(state)
    .filter(([, time]) => time >= lastGood)
    .sort((a, b) => a[1] - b[1])[0]?.[0];
}

/** Returns the last boot test, or that of the newest tested backup if it failed. An older backup cannot make up for it. */
export function decisiveTest({ test, earlierTests = [] }: BackupState): BootTestRecord | undefined {
  if (!test || test.problem !== undefined || earlierTests.every(({ problem }) => problem === undefined))
    return test;
  const newest = earlierTests.reduce((a, b) => (creationTime(b) > creationTime(a) ? b : a), test);
  return newest.problem === undefined ? test : newest;
}

/** Returns 0 for a backup whose name has no time. */
function creationTime({ volume = '' }: BackupRecord): number {
  const name = tryParseVolumeName(volume.slice(volume.indexOf(':') + 1));
  return (name?.kind === 'file' && name.ctime) || 0;
}

/** Times in seconds since the epoch. A time is undefined if no such event is on record. */
export interface BackupTimes {
  readonly lastGood: number | undefined;
  readonly lastAttempt: number | undefined;
  readonly lastAttemptFailed: boolean;
  /** Undefined if the `decisiveTest` failed. */
  readonly lastGoodTest: number | undefined;
}

export function timesOf(state: BackupState): BackupTimes {
  const test = decisiveTest(state);
  return {
    lastGood: lastGoodTime(state),
    lastAttempt: state.backup?.time,
    lastAttemptFailed: state.backup?.problem !== undefined,
    lastGoodTest: test?.problem === undefined ? test?.time : undefined,
  };
}

/**
 * Returns the backups that unfinished restores on any node depend on. A guest with a damaged record may depend on
 * its own backups. If it has a qcow2 disk, which could be an overlay, it may depend on any deduplicated VM backup.
 */
export function backupsInUse(store: ConfigStore) {
  const vmids = usedVmids(store);
  const states = catalog.backupState.list(store).flatMap(({ path, text }) => {
    const vmid = Number(catalog.backupState.match(path)?.vmid);
    return vmids.has(vmid) ? { vmid, ...stateDocument.inspect(text) } : [];
  });
  const damaged = states.flatMap(({ vmid, damage }) => (damage ? vmid : []));
  const mayHaveOverlay = damaged.some((vmid) =>
    store.get(catalog.vmConfig.path(guestOwner(store, vmid)?.node ?? '', vmid))?.text.includes('qcow2'),
  );
  return {
    inUse: states.flatMap(({ value }) =>
      [value?.liveRestore?.archive ?? [], value?.restoringFrom ?? []].flat(),
    ),
    lastCopies: states.flatMap(({ value }) => Object.values(value?.lastCopies ?? {}).flat()),
    mayBeInUse: ({ vmid, volid }: { readonly vmid?: number | undefined; readonly volid: string }) =>
      damaged.some((other) => other === vmid) ||
      (mayHaveOverlay && isDeduplicated(volid) && isVmBackup(volid)),
  };
}

/** Like `backupsInUse`, plus the backups that only retention must keep. The user may remove those. */
export function exemptBackups(store: ConfigStore) {
  const { inUse, lastCopies, mayBeInUse } = backupsInUse(store);
  return { inUse: [...inUse, ...lastCopies], mayBeInUse };
}

/** Lets retention prune the backups that a restore of the guest has needed. */
export const releaseRestoredBackups = (store: ConfigStore, vmid: number): Promise<void> =>
  updateBackupState(store, vmid, { restoringFrom: undefined });

/** An adoption ends when another guest takes the VMID. */
export function adoptionOf(store: ConfigStore, vmid: number): Adoption | undefined {
  const { adopted } = backupState(store, vmid);
  const guest = adopted && currentIdentity(store, vmid);
  return adopted && guest && isSameGuest(adopted.guest, guest) ? { ...adopted, guest } : undefined;
}

/** Sets the fields of `change`. Rows of `destinations` are merged field by field, and `undefined` removes all rows. */
export async function updateBackupState(
  store: ConfigStore,
  vmid: number,
  change: BackupState,
): Promise<void> {
  await stateDocument.update(
    store,
    [vmid],
    (stored = {}) => {
      const present = fromStoredState(stored);
      const lastGood = change.backup?.problem === undefined ? undefined : lastGoodTime(present);
      return toStoredState({
        ...present,
        ...('backup' in change ? { lastGood } : {}),
        ...testHistory(present, change),
        ...change,
        ...mergedDestinations(present, change),
      });
    },
    { author: 'backup' },
  );
}

function mergedDestinations(
  { destinations: present }: BackupState,
  { destinations }: BackupState,
): BackupState {
  if (!destinations) return {};
  const rows = Object.entries(destinations).map(([storage, row]) => [
    storage,
    { ...present?.[storage], ...row },
  ]);
  return { destinations: { ...present, ...Object.fromEntries(rows) } };
}

const keptTests = 30;

function testHistory({ test, earlierTests = [] }: BackupState, change: BackupState): BackupState {
  if (!test || !change.test) return {};
  const others = [test, ...earlierTests].filter(({ volume }) => volume !== change.test?.volume);
  return { earlierTests: others.slice(0, keptTests) };
}

/** Returns a function that looks up the last boot test of a backup. It reads the state of each guest once. */
export function bootTestFinder(store: ConfigStore) {
  const states = new Map<number, BackupState>();
  return (vmid: number, volid: string): (Omit<BootTestRecord, 'volume'> & { node?: string }) | undefined => {
    const state = states.get(vmid) ?? backupState(store, vmid);
    states.set(vmid, state);
    const { test, testNode: node, earlierTests = [] } = state;
    const found = [test, ...earlierTests].find((candidate) => candidate?.volume === volid);
    if (!found) return undefined;
    const { volume: _volume, ...result } = found;
    return found === test && node !== undefined ? { ...result, node } : result;
  };
}

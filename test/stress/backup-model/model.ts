/** The data that the node must hold: the volumes of each guest, detached volumes, backups and the trash. */

/** Describes a disk block by block, or a file tree path by path. Never changed in place. */
export type Content = ReadonlyMap<string, string>;

/** The content of each volume, by config key such as `scsi0` or `mp0`. */
export type Contents = Readonly<Record<string, Content>>;

export type GuestType = 'qemu' | 'lxc';

export const volumeStorages = ['files', 'pool'] as const;
export const datastores = ['store', 'bucket'] as const;
export const backupStorages = ['archives', ...datastores] as const;
export type BackupStorage = (typeof backupStorages)[number];

/** The `keep-last` of both datastores, which applies to copies. Backups and prunes specify their own. */
export const datastoreKeepLast = 2;

/** The mount path of each container volume. `mp1` is excluded from backups. */
export const mountPaths: Readonly<Record<string, string>> = {
  rootfs: '',
  mp0: '/srv/included',
  mp1: '/srv/excluded',
};

/** `scsi2` is excluded from backups. */
export const diskKeys = ['scsi0', 'scsi1', 'scsi2'] as const;

export const isBackedUp = (key: string): boolean => key !== 'mp1' && key !== 'scsi2';

export interface GuestData {
  readonly contents: Contents;
  readonly snapshots: ReadonlyMap<string, Contents>;
}

export interface Guest extends GuestData {
  readonly vmid: number;
  readonly type: GuestType;
  readonly uid: string;
  /** The attached volumes, by config key. */
  readonly volids: Readonly<Record<string, string>>;
  readonly config: Readonly<Record<string, string>>;
  readonly firewallRules: readonly unknown[];
  /** PID of QEMU or of the container's init, if the guest is running. */
  readonly pid: number | undefined;
}

/** Returns the config key and the volume ID of each unused disk. */
export const unusedDisks = ({ config }: Guest): [key: string, volid: string][] =>
  Object.entries(config).filter(([key]) => /^unused\d+$/.test(key));

export interface TrashEntry {
  readonly id: string;
  readonly kind: 'guest' | 'disk' | 'restore' | 'rollback';
  readonly vmid: number;
  /** The IDs that its volumes had. */
  readonly volumes: readonly string[];
  /** The IDs that its volumes have on the storages now. */
  readonly setAside: readonly string[];
  /** The qcow2 images in which it has an internal snapshot now. */
  readonly heldIn: readonly string[];
  /** The snapshots that the action has deleted from volumes outside the entry, as `VOLID@NAME`. */
  readonly lostSnapshots: readonly string[];
  /** The backup of another guest has replaced the entry's guest. */
  readonly isOfReplacedGuest: boolean;
  /** The guest and the detached volumes as they were before the action that added the entry. */
  readonly guest: Guest;
  readonly detached: ReadonlyMap<string, { readonly content: Content }>;
}

export interface BackupData {
  readonly vmid: number;
  readonly type: GuestType;
  readonly uid: string;
  readonly contents: Contents;
}

export interface Backup extends BackupData {
  readonly volid: string;
  readonly storage: BackupStorage;
  /** A protected or renamed backup is exempt from retention. */
  readonly exemption?: 'protected' | 'renamed' | undefined;
}

export interface Retention {
  readonly storage: BackupStorage;
  readonly keepLast: number;
  covers(backup: Backup): boolean;
}

export class Model {
  readonly guests = new Map<number, Guest>();
  /** Volumes that are no longer attached, but that no step has asked to delete. By volume ID. */
  readonly detached = new Map<string, { readonly type: GuestType; readonly content: Content }>();
  readonly backups = new Map<string, Backup>();
  /** By ID, oldest first. */
  readonly trash = new Map<string, TrashEntry>();
  /** Volume IDs of the backups whose verification has ever failed. Retention and copies do not count them. */
  readonly failedVerifications = new Set<string>();
  /** Volume IDs of the backups that needed an object which the storage has lost. They may have been repaired since. */
  readonly exposedToLoss = new Set<string>();
  /** Every encryption key that was ever offered to the node, including refused ones. */
  readonly keys: Buffer[] = [];
  readonly currentKeys = new Map<BackupStorage, Buffer>();
  /** The snapshots that the present snapshot job of each VMID has taken, oldest first. */
  readonly jobSnapshots = new Map<number, readonly string[]>();
  readonly usedVmids = new Set<number>();
  readonly usedUids = new Set<string>();

  backupsOn(storage: BackupStorage): Backup[] {
    return [...this.backups.values()].filter((backup) => backup.storage === storage);
  }

  /** Returns the volume IDs of the backups that the rule removes. It applies to each guest separately. */
  expiredBy({ storage, keepLast, covers }: Retention): string[] {
    const counts = new Map<string, number>();
    return newestFirst(this.backupsOn(storage).filter((backup) => !backup.exemption && covers(backup)))
      .filter(({ vmid, uid }) => {
        const count = (counts.get(`${vmid} ${uid}`) ?? 0) + 1;
        counts.set(`${vmid} ${uid}`, count);
        return count > keepLast;
      })
      .map(({ volid }) => volid);
  }
}

/** Returns the time in the name of a backup as a sortable number, such as 20260131235959. */
export const timeOf = ({ volid }: Pick<Backup, 'volid'>): number =>
  Number(/\d{4}(?:\D\d\d){5}(?=Z|[.-])/.exec(volid)?.[0].replace(/\D/g, ''));

export const newestFirst = (backups: readonly Backup[]): Backup[] =>
  backups.toSorted((a, b) => timeOf(b) - timeOf(a));

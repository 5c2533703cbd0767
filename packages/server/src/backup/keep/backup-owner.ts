/** Decides whether a backup belongs to the guest that has its VMID now, or to an earlier one. */
import { isVmBackup, parseVolumeId } from '@ryokan/api/schema/volume-id.ts';
import { claimedSince } from '../../guests/core/claims/history.ts';
import type { GuestServices } from '../../guests/core/guest-services.ts';
import { guestOwner } from '../../guests/core/guest-store.ts';
import { currentIdentity, type GuestIdentity, isSameGuest, uidTime } from '../../guests/core/identity.ts';
import type { Volume } from '../../storage/core/manager.ts';
import { BackupFactsReader, type IndexedStorages, versionOf } from './backup-facts.ts';

export interface OwnedBackup extends Pick<Volume, 'volid' | 'vmid' | 'ctime' | 'version'> {
  readonly size?: number;
  /** Set for a backup that only another node can read. */
  readonly remote?: { readonly node: string; readIdentity(): Promise<GuestIdentity> };
}

/** A backup's time is moved ahead of that of the previous backup, so it can be a little later than the truth. */
const timeMarginMs = 60_000;

/** Answers for the backups of one request. It remembers since when each guest has had its VMID. */
export class BackupOwners {
  private readonly claims = new Map<number, Promise<number>>();

  constructor(
    private readonly services: Pick<GuestServices, 'store'> & {
      readonly storage: IndexedStorages;
    },
    private readonly signal: AbortSignal,
  ) {}

  /**
   * Returns true if the VMID is in use, and the backup is not known to belong to that guest. A backup from
   * before `notBeforeMs` is checked like one from before the VMID was claimed.
   */
  async isOfEarlierGuest(backup: OwnedBackup, notBeforeMs = 0): Promise<boolean> {
    const { store } = this.services;
    const { volid, vmid, ctime = 0 } = backup;
    const present = vmid === undefined ? undefined : currentIdentity(store, vmid);
    if (vmid === undefined || !present) return false;
    if (isVmBackup(volid) !== (guestOwner(store, vmid)?.type === 'qemu')) return true;
    // In a cluster, this is a request to etcd, which a report on all guests cannot afford for each of them.
    const sinceClaimMs = async () => ctime * 1000 - Math.max(notBeforeMs, await this.claimTime(vmid));
    // A late date is no proof: a host that shares the storage, or a node before it joined, may have used the VMID at the
    // same time. All backups that the guest has made since it got its uid contain that uid, so these are compared.
    const mustHaveUid = present.uid !== undefined && ctime * 1000 > uidTime(store, vmid) + timeMarginMs;
    if (!mustHaveUid && (await sinceClaimMs()) > timeMarginMs && ctime * 1000 <= Date.now()) return false;
    try {
      const identity = await this.identityOf(backup);
      // A file that is not an archive holds no data of another guest.
      return identity !== undefined && !isSameGuest(identity, present);
    } catch {
      this.signal.throwIfAborted();
      return (await sinceClaimMs()) < 0;
    }
  }

  /** Like `isOfEarlierGuest`, but also detects a guest that a forced restore replaced without releasing the VMID. */
  isOfOtherGuest(backup: OwnedBackup): Promise<boolean> {
    const sinceMs = backup.vmid === undefined ? 0 : uidTime(this.services.store, backup.vmid);
    return this.isOfEarlierGuest(backup, sinceMs);
  }

  /** Like `readBackupIdentity`, but uses the index of backups. */
  async identityOf(backup: OwnedBackup): Promise<GuestIdentity | undefined> {
    const { volid, ctime, size, remote } = backup;
    const { storage, name } = parseVolumeId(volid);
    const storages = this.services.storage;
    if (!remote) {
      const reader = new BackupFactsReader(storages, storage, this.signal);
      return (await reader.of({ volid, version: versionOf(backup) })).identity;
    }
    const [index, kind] = [storages.backupIndex?.(storage), `config on ${remote.node}` as const];
    const version = `${ctime} ${size}`;
    const known = index?.lookup<GuestIdentity>(kind)(name, version);
    if (known) return known;
    const identity = await remote.readIdentity();
    index?.record(kind, name, version, identity);
    return identity;
  }

  /** Returns the earliest time in ms since which the VMID is known to have been in use without a break. */
  private claimTime(vmid: number): Promise<number> {
    const time =
      this.claims.get(vmid) ??
      claimedSince(this.services.store, vmid).then(
        (since) => since ?? Date.now(),
        () => Date.now(),
      );
    this.claims.set(vmid, time);
    return time;
  }
}

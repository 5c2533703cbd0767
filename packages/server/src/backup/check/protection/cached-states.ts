/** Provides the input of `protectionOf` for the metrics, because a scrape must never wait for a storage. */
import type { ConfigStore } from '../../../config-store/store.ts';
import { usedVmids } from '../../../guests/core/guest-store.ts';
import { backupState, lastGoodTime } from '../../core/guest-state.ts';
import type { BackupInventory, CheckedBackupState } from '../../keep/backup-inventory.ts';

const refreshIntervalMs = 5 * 60_000;
const inventoryTimeoutMs = 120_000;

export class CachedBackupStates {
  /** By VMID. A state applies only while the last good backup on record has the time `recorded`. */
  private checked = new Map<number, { recorded: number | undefined; state: CheckedBackupState }>();
  private nextRefreshMs = 0;

  constructor(
    private readonly store: ConfigStore,
    private readonly inventory: Pick<BackupInventory, 'statesOf'>,
  ) {}

  /** Returns the current record, corrected by the last listing of the storages. */
  of(vmid: number, store = this.store): CheckedBackupState {
    const record = backupState(store, vmid);
    const entry = this.checked.get(vmid);
    if (!entry || entry.recorded !== lastGoodTime(record)) return record;
    const { state } = entry;
    const backup = record.backup?.problem === undefined ? state.backup : record.backup;
    return { ...state, ...record, backup, lastGood: lastGoodTime(state), sameDisk: state.sameDisk === true };
  }

  /** Lists the storages, unless that has been done recently. */
  async refreshIfDue(nowMs = performance.now()): Promise<void> {
    if (nowMs < this.nextRefreshMs) return;
    this.nextRefreshMs = nowMs + refreshIntervalMs;
    const vmids = [...usedVmids(this.store)];
    if (vmids.length === 0) return;
    const recorded = new Map(vmids.map((vmid) => [vmid, lastGoodTime(backupState(this.store, vmid))]));
    const states = await this.inventory.statesOf(vmids, AbortSignal.timeout(inventoryTimeoutMs), {
      isBackground: true,
    });
    this.checked = new Map(
      [...states].map(([vmid, found]) => {
        // An unreadable storage says nothing new about the age of its backups.
        const isUnknown = found.lack === 'backup-unreadable' && !found.isDamaged;
        const state = isUnknown ? { ...found, backup: this.of(vmid).backup } : found;
        return [vmid, { recorded: recorded.get(vmid), state }];
      }),
    );
  }
}

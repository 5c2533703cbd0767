/**
 * Charges a guest before an operation changes the host. Each function rejects if a quota does not allow that. The
 * caller must hold the guest lock or be creating the guest, and the reservation ends with the lock or the creation.
 */
import { RyokanError } from '@ryokan/api/errors.ts';
import { catalog } from '../../../config-store/catalog/catalog.ts';
import { type ConfigStore, update } from '../../../config-store/store.ts';
import type { StorageManager } from '../../../storage/core/manager.ts';
import { type ConfigProperties, newConfigFile } from '../config/config-file.ts';
import type { GuestServices } from '../guest-services.ts';
import { chargedGib, footprintOf, statedSizes } from './footprint.ts';
import { hasQuotas, readQuotas } from './quotas.ts';
import { isRestarting } from './restart.ts';
import { type ChargedGuest, chargedGuest, recordText, type UsageRecord, UsageView } from './usage.ts';

/** `edit` returns the fields to change. */
export async function updateRecord(
  store: ConfigStore,
  vmid: number,
  edit: (guest: ChargedGuest) => UsageRecord,
  { recordsFact = false } = {},
): Promise<void> {
  if (!hasQuotas(store)) return;
  const editText = (text: string | undefined) => {
    const guest = chargedGuest(store, vmid);
    return guest ? recordText({ ...guest.record, ...edit(guest) }) : (text ?? null);
  };
  await update(store, catalog.guestUsage.path(vmid), editText, { author: 'quota', recordsFact });
}

/** Reserves disk space in addition to what the guest has. */
export const reserveDiskSpace = (store: ConfigStore, vmid: number, bytes: number): Promise<void> =>
  updateRecord(store, vmid, ({ type, file, record: { reserved, sizes } }) => {
    if (reserved?.isComplete) return {};
    const present = Math.max(footprintOf(type, file, sizes).disk, reserved?.disk ?? 0);
    return { reserved: { disk: present + chargedGib(bytes) } };
  });

/** Reserves the disk space for growing one of the guest's volumes to `bytes`. */
export const reserveVolumeSize = (
  store: ConfigStore,
  vmid: number,
  volid: string,
  bytes: number,
): Promise<void> =>
  updateRecord(store, vmid, ({ type, file, record: { sizes } }) => {
    const growth = chargedGib(bytes) - chargedGib(statedSizes(file).get(volid) ?? sizes?.[volid] ?? 0);
    return { reserved: { disk: footprintOf(type, file, sizes).disk + growth } };
  });

/** Reserves what the guest needs once `properties` have replaced its config, and with `restarts`, to run with them. */
export const reserveConfig = (
  store: ConfigStore,
  vmid: number,
  properties: ConfigProperties,
  { restarts = false } = {},
): Promise<void> =>
  updateRecord(store, vmid, ({ type }) => {
    const {
      snapshots: _snapshots,
      savedStates: _savedStates,
      ...needed
    } = footprintOf(type, newConfigFile(properties));
    return { reserved: { ...needed, restarts, isComplete: true } };
  });

/** Reserves the space for the disks in `added` and for all present volumes that are not `replaced`. */
export const reserveReplacement = (
  store: ConfigStore,
  vmid: number,
  added: ConfigProperties,
  replaced: readonly string[],
): Promise<void> =>
  updateRecord(store, vmid, ({ type, file, record: { reserved, sizes } }) => {
    let { disk } = footprintOf(type, newConfigFile(added));
    for (const [volid, size] of statedSizes(file))
      if (!replaced.includes(volid)) disk += chargedGib(size ?? sizes?.[volid] ?? 0);
    return { reserved: { ...reserved, disk } };
  });

/** Call this before a volume enters the config as an unused disk, which has no `size`. */
export async function recordVolumeSize(
  { store, storage }: Pick<GuestServices, 'store' | 'storage'>,
  vmid: number,
  volid: string,
): Promise<void> {
  if (!hasQuotas(store)) return;
  const { size } = await storage.info(volid);
  await updateRecord(store, vmid, ({ record }) => ({ sizes: { ...record.sizes, [volid]: size } }), {
    recordsFact: true,
  });
}

/** Allocates an additional disk of a guest. */
export async function allocateWithinQuota(
  services: Pick<GuestServices, 'store' | 'storage'>,
  ...[storage, request]: Parameters<StorageManager['allocate']>
): Promise<string> {
  await reserveDiskSpace(services.store, request.vmid, request.size);
  const volid = await services.storage.allocate(storage, request);
  await recordVolumeSize(services, request.vmid, volid);
  return volid;
}

/** Counts the guest as running. A start with `skiplock`, as in a migration, does not call this. */
export async function reserveStart(
  services: Pick<GuestServices, 'store' | 'locks'>,
  vmid: number,
): Promise<void> {
  const { store } = services;
  if (!hasQuotas(store)) return;
  try {
    await updateRecord(store, vmid, () => ({ running: true }), { recordsFact: isRestarting(services, vmid) });
  } catch (error) {
    // Without quorum or on a full disk, only a guest that could exceed a limit has to wait.
    const isUnwritable = error instanceof RyokanError && ['unavailable', 'no-space'].includes(error.code);
    const limitsRunning = (pool: string) =>
      Object.keys(readQuotas(store).get(pool)?.limits ?? {}).some((name) => name.startsWith('running-'));
    if (!isUnwritable || new UsageView(store, [vmid]).poolsOf(vmid).some(limitsRunning)) throw error;
  }
}

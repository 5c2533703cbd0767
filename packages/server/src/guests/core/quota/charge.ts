/** Charges what a member stores outside the disks of a guest. The transaction hook refuses a charge beyond the limit. */

import { randomUUID } from 'node:crypto';
import { stat } from 'node:fs/promises';
import { RyokanError } from '@ryokan/api/errors.ts';
import type { Privilege } from '@ryokan/api/privileges.ts';
import { tryParseVolumeName } from '@ryokan/api/schema/volume-id.ts';
import { readUserConfig } from '../../../access/access-documents.ts';
import { privilegesOnPath } from '../../../access/permissions.ts';
import { catalog } from '../../../config-store/catalog/catalog.ts';
import { configDigest } from '../../../config-store/digest.ts';
import { isInDryRun } from '../../../config-store/dry-run.ts';
import type { ConfigStore } from '../../../config-store/store.ts';
import { processStat } from '../../../host/process/procfs.ts';
import type { IncomingFile } from '../../../storage/core/manager.ts';
import type { TemporaryCharge } from '../../../storage/core/space-reservations.ts';
import type { GuestServices } from '../guest-services.ts';
import { type Charge, chargeGib } from './charged-volumes.ts';
import { assertRoomForData } from './enforce.ts';
import { hasQuotas, readQuotas, withParents } from './quotas.ts';
import { type ChargeServices, releaseRemovedVolumes } from './release.ts';
import { updateRecord } from './reserve.ts';
import { UsageView } from './usage.ts';

export interface StoreRequest {
  readonly user: string;
  readonly storage: string;
  /** The guest whose pool pays. Without one, the user's own pool does. */
  readonly vmid?: number | undefined;
  readonly isBackup?: boolean;
}

const holds = (store: ConfigStore, user: string, path: string, privilege: Privilege): boolean =>
  privilegesOnPath(readUserConfig(store), user, path).set.has(privilege);

/** Backup jobs run as root@pam, which has every privilege. */
const backsUpAllGuests = (store: ConfigStore, user: string): boolean =>
  holds(store, user, '/vms', 'VM.Backup');

/**
 * Returns undefined for an administrator, and if no limit applies. The spare volumes of a class member are always
 * charged, because the class deletes only those that have a record.
 */
export function payingPool(
  store: ConfigStore,
  { user, storage, vmid, isBackup }: StoreRequest,
): string | undefined {
  if (!hasQuotas(store) || holds(store, user, `/storage/${storage}`, 'Datastore.Allocate')) return undefined;
  if (isBackup && backsUpAllGuests(store, user)) return undefined;
  const view = new UsageView(store, vmid === undefined ? [] : [vmid]);
  const ofGuest = vmid === undefined ? undefined : view.poolsOf(vmid).at(-1);
  if (isBackup && ofGuest === undefined) return undefined;
  const quotas = readQuotas(store);
  const isLimited = (pool: string) =>
    withParents(pool).some((id) => quotas.get(id)?.limits?.['extra-storage'] !== undefined);
  if (ofGuest !== undefined)
    return isLimited(ofGuest) || (!isBackup && quotas.get(ofGuest)?.owner) ? ofGuest : undefined;
  // Whoever can create guests outside of pools is not confined to a quota.
  if (holds(store, user, '/vms', 'VM.Allocate')) return undefined;
  const limited = [...view.pools.keys()].filter(isLimited).sort();
  const isMemberOf = (pool: string) =>
    holds(store, user, `/pool/${pool}`, 'VM.Audit') && !holds(store, user, `/pool/${pool}`, 'Pool.Allocate');
  return limited.find((pool) => quotas.get(pool)?.owner === user.split('!')[0]) ?? limited.find(isMemberOf);
}

/** Volumes may have been removed since the last periodic check, so a refusal is confirmed after a new one. */
async function afterRelease(services: ChargeServices, pool: string, attempt: () => unknown): Promise<void> {
  try {
    await attempt();
  } catch (error) {
    if (!(error instanceof RyokanError) || error.text?.id !== 'quota.exceeded' || isInDryRun()) throw error;
    const limited = String(error.context.pool ?? pool);
    await releaseRemovedVolumes(services, (charge) => withParents(charge.pool).includes(limited));
    await attempt();
  }
}

/** Refuses early, before a transfer. It reserves nothing. */
export async function assertMayStore(
  services: ChargeServices,
  request: StoreRequest,
  bytes = 0,
): Promise<void> {
  const pool = payingPool(services.store, request);
  if (pool !== undefined)
    await afterRelease(services, pool, () => assertRoomForData(services.store, pool, chargeGib(bytes)));
}

/** Returns the bytes that still fit, or Infinity. */
export function storableBytes(store: ConfigStore, request: StoreRequest): number {
  const pool = payingPool(store, request);
  if (pool === undefined) return Infinity;
  const [quotas, view] = [readQuotas(store), new UsageView(store, [])];
  const left = (id: string) =>
    (quotas.get(id)?.limits?.['extra-storage'] ?? Infinity) - view.total(id, 'extra-storage');
  return Math.floor(Math.max(0, Math.min(...withParents(pool).map(left))) * 1024 ** 3);
}

const write = (id: string, value?: Charge) => ({
  path: catalog.chargedVolume.path(id),
  text: value ? catalog.chargedVolume.format(value) : null,
});

/** A charge without a volume ends with the process that has written it. */
const thisProcess = () => ({ pid: process.pid, started: processStat(process.pid)?.startTime ?? 0 });

const minChargeStepBytes = 16 * 1024 ** 2;

/** Charges scratch files, which belong to no storage. Returns undefined if no limit applies to the user. */
export function temporaryCharge(
  services: ChargeServices,
  user: string | undefined,
): TemporaryCharge | undefined {
  if (user === undefined) return undefined;
  const { store, settings, log } = services;
  const request = { user, storage: 'local' };
  const pool = payingPool(store, request);
  if (pool === undefined) return undefined;
  const id = randomUUID();
  let charged = 0;
  return {
    async growTo(needed) {
      if (needed <= charged) return;
      await afterRelease(services, pool, async () => {
        // Each write is a transaction, so the charge runs ahead as far as the limit allows.
        const ahead = Math.ceil(needed + Math.max(needed / 4, minChargeStepBytes));
        const bytes = Math.max(needed, Math.min(ahead, charged + storableBytes(store, request)));
        const charge = { pool, node: settings.node, bytes, creator: thisProcess() };
        await store.commit([], [write(id, charge)], { author: user });
        charged = bytes;
      });
    },
    async release() {
      if (charged === 0) return;
      charged = 0;
      await store
        .commit([], [write(id)], { author: user, recordsFact: true })
        .catch((error: unknown) => log.warn({ err: error }, 'the quota record was not updated'));
    },
  };
}

/** Creates a volume if `bytes` fit. They stay charged for as long as the volume exists. */
export async function withCharge<Created extends string | { readonly volid: string }>(
  services: ChargeServices,
  request: StoreRequest,
  bytes: number,
  create: () => Promise<Created>,
): Promise<Created> {
  const { store, settings } = services;
  const pool = payingPool(store, request);
  if (pool === undefined) return create();
  if (isInDryRun()) return assertMayStore(services, request, bytes).then(create);
  const charge: Charge = {
    pool,
    node: settings.node,
    bytes,
    vmid: request.isBackup ? undefined : request.vmid,
  };
  const id = randomUUID();
  await afterRelease(services, pool, () =>
    store.commit([], [write(id, { ...charge, creator: thisProcess() })], { author: request.user }),
  );
  let volid: string | undefined;
  try {
    const created = await create();
    volid = typeof created === 'string' ? created : created.volid;
    return created;
  } finally {
    // A volume that reuses the name of a removed one replaces its record.
    const done = volid ? [write(configDigest(`${settings.node} ${volid}`), { ...charge, volid })] : [];
    await store
      .commit([], [write(id), ...done], { author: request.user, recordsFact: true })
      .catch((error: unknown) =>
        services.log.warn({ err: error, volid }, 'the quota record was not updated'),
      );
  }
}

/** Charges an upload, a download or a backup archive at the moment it enters a storage. */
export async function admitFile(
  services: ChargeServices,
  { user, storage, content, fileName, sourcePath }: IncomingFile,
  adopt: () => Promise<string>,
): Promise<string> {
  if (!hasQuotas(services.store)) return adopt();
  const isBackup = content === 'backup';
  const vmid = isBackup ? tryParseVolumeName(`backup/${fileName}`)?.vmid : undefined;
  return withCharge(services, { user, storage, vmid, isBackup }, (await stat(sourcePath)).size, adopt);
}

/** Counts the temporary guest of a member's boot test for the pool of the tested guest. */
export async function chargeTemporaryGuest(
  { store }: Pick<GuestServices, 'store'>,
  vmid: number,
  tested: number,
  user: string,
): Promise<void> {
  if (!hasQuotas(store) || backsUpAllGuests(store, user)) return;
  const pool = new UsageView(store, []).poolsOf(tested).at(-1);
  if (pool !== undefined) await updateRecord(store, vmid, () => ({ pool }));
}

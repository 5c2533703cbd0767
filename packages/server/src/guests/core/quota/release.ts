/** Compares what counts for `extra-storage` with the storages. */

import { parseVolumeId, tryParseVolumeName } from '@ryokan/api/schema/volume-id.ts';
import { readMembers } from '../../../cluster/members-document.ts';
import { catalog } from '../../../config-store/catalog/catalog.ts';
import type { ConfigStore } from '../../../config-store/store.ts';
import { processStat } from '../../../host/process/procfs.ts';
import { isShared } from '../../../storage/core/config/storage-config.ts';
import { heldBytes } from '../../../storage/trash/held.ts';
import type { GuestServices } from '../guest-services.ts';
import { copiedDisks } from '../snapshots/copy-space.ts';
import { markOf } from '../snapshots/marks.ts';
import { type ChargedVolume, chargedVolumes } from './charged-volumes.ts';
import { statedSizes } from './footprint.ts';
import { hasQuotas, readQuotas, withParents } from './quotas.ts';
import { updateRecord } from './reserve.ts';
import { chargedGuest, UsageView } from './usage.ts';

export type ChargeServices = Pick<GuestServices, 'store' | 'storage' | 'settings' | 'log'>;

/** Drops the charges of volumes that no longer exist. Never rejects: a storage that cannot be read keeps its charges. */
export async function releaseRemovedVolumes(
  { store, storage, settings, log }: ChargeServices,
  isWanted: (charge: ChargedVolume) => boolean = () => true,
): Promise<void> {
  const listings = new Map<string, Promise<Set<string>>>();
  const list = async (id: string) => new Set((await storage.list(id)).map(({ volid }) => volid));
  const isGone = async ({ node, volid, creator }: ChargedVolume): Promise<boolean> => {
    // The charges of a node that has left or was renamed fall to the others.
    const isLocal = node === settings.node || !readMembers(store)?.nodes[node];
    if (volid === undefined)
      return isLocal && (!creator || processStat(creator.pid)?.startTime !== creator.started);
    const id = parseVolumeId(volid).storage;
    const config = storage.configs().find((candidate) => candidate.storage === id);
    if (!config) return isLocal;
    if (!isLocal && !isShared(config)) return false;
    if (!listings.has(id)) listings.set(id, list(id));
    return (await listings.get(id))?.has(volid) === false;
  };
  const charges = chargedVolumes(store).filter(isWanted);
  // The revisions are read before the storages, so that a new volume with the same name keeps its charge.
  const revisions = new Map(charges.map(({ path }) => [path, store.get(path)?.revision ?? 0]));
  for (const charge of charges) {
    const { path, volid } = charge;
    try {
      if (await isGone(charge))
        await store.commit([{ path, revision: revisions.get(path) ?? 0 }], [{ path, text: null }], {
          author: 'quota',
        });
    } catch (error) {
      log.debug({ err: error, volid }, 'the charge of the volume was kept');
    }
  }
}

/**
 * Takes the backups of a deleted guest off the quota of `pool`, whose users can no longer see or remove them. They
 * still count for the limit of a parent pool.
 */
export async function chargeBackupsToParent(
  store: ConfigStore,
  pool: string,
  vmid: number,
  author: string,
): Promise<void> {
  const quotas = readQuotas(store);
  const parent = withParents(pool).findLast(
    (id) => id !== pool && quotas.get(id)?.limits?.['extra-storage'] !== undefined,
  );
  for (const { path, ...charge } of chargedVolumes(store)) {
    if (charge.pool !== pool || charge.volid === undefined) continue;
    const name = tryParseVolumeName(parseVolumeId(charge.volid).name);
    if (name?.kind !== 'file' || name.content !== 'backup' || name.vmid !== vmid) continue;
    const text = parent === undefined ? null : catalog.chargedVolume.format({ ...charge, pool: parent });
    await store.commit([], [{ path, text }], { author, recordsFact: true });
  }
}

/**
 * Records how much the snapshots make a guest's volumes exceed their size, and the size of snapshots that are copies.
 * `comingBytes` is that of a snapshot that is about to be taken. The caller must hold the guest lock.
 */
export async function measureSnapshotData(
  services: ChargeServices,
  vmid: number,
  comingBytes = 0,
): Promise<void> {
  const { store, storage, log } = services;
  const guest = hasQuotas(store) ? chargedGuest(store, vmid) : undefined;
  if (!guest) return;
  try {
    const pools = new UsageView(store, []).poolsOf(vmid);
    if (pools.every((pool) => readQuotas(store).get(pool)?.limits?.['extra-storage'] === undefined)) return;
    await releaseRemovedVolumes(services, ({ pool }) => pool === pools.at(-1));
    let bytes = comingBytes;
    if (Object.keys(guest.file.snapshots).length > 0)
      for (const volid of statedSizes(guest.file).keys()) {
        const { size, used } = await storage.info(volid);
        const [copied] = await copiedDisks(services, [{ key: '', volid }]);
        if (size > 0) bytes += Math.max(0, used - size - heldBytes(services, volid));
        for (const [name, copy] of Object.entries(copied?.usesReflinks === false ? copied.bytes : {}))
          if (name in guest.file.snapshots && markOf(guest.file, name).job === undefined) bytes += copy;
      }
    await updateRecord(store, vmid, () => ({ snapshotBytes: bytes || undefined }), { recordsFact: true });
  } catch (error) {
    log.debug({ err: error, vmid }, 'the data of the snapshots was not measured');
  }
}

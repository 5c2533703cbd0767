/**
 * Applies the `onRestore` policy of each document, and cancels the `pendingDeletions` that it declares. The user may have
 * withdrawn such a request after the backup, and the volume may have newer data.
 */

import { messageOf } from '@ryokan/api/errors.ts';
import { instanceOf, takeOverGuest } from '../../backup/core/ownership.ts';
import { isRestored, nodeRestoredAt, removeRestoreMark } from '../../config-store/backup-files.ts';
import { identifyDocument } from '../../config-store/catalog/catalog.ts';
import { restoreTimeWrite } from '../../config-store/documents/restore-time.ts';
import { openSqliteStore } from '../../config-store/sqlite/store.ts';
import type { ConfigStore, Write } from '../../config-store/store.ts';
import { salvageConfigFile } from '../../guests/core/config/config-file.ts';
import { guestOwner, guestPath, usedVmids } from '../../guests/core/guest-store.ts';
import { identityOf } from '../../guests/core/identity.ts';
import { attachedVolumesIn } from '../../guests/core/owned-volumes.ts';
import { guestDrivers } from '../../guests/drivers.ts';
import type { Logger } from '../../host/log.ts';
import type { DataPaths } from '../../host/paths.ts';
import { isShared, parseStorageConfig, storageConfigPath } from '../../storage/core/config/storage-config.ts';
import { InheritedVolumes } from '../../storage/deletion/inherited-volumes.ts';
import { withoutOnboot } from '../join/removed-node-guests.ts';

/** Must run before the daemon opens the store, and after a store that was restored for the cluster is detached. */
export async function reviseRestoredDocuments(paths: DataPaths, log: Pick<Logger, 'warn'>): Promise<void> {
  if (!isRestored(paths.root)) return;
  const store = openSqliteStore(paths.configDb);
  try {
    if (nodeRestoredAt(paths.root) !== undefined) await new InheritedVolumes(paths).markAll(store);
    // A replica is replaced with the present config of its cluster, and nothing is deleted without a quorum.
    if (!store.replica.state()) {
      const author = 'restore-config';
      for (const { what, ...write } of cancellations(store)) {
        await store.commit([], [write], { author });
        log.warn(
          { path: write.path, what },
          'cancelled an operation that was pending in the restored configuration',
        );
      }
      await takeOverGuests(store, paths, log);
      await store.commit([], [restoreTimeWrite()], { author });
    }
  } finally {
    await store.close();
  }
  await removeRestoreMark(paths.root);
}

async function takeOverGuests(
  store: ConfigStore,
  paths: DataPaths,
  log: Pick<Logger, 'warn'>,
): Promise<void> {
  const restoredAtMs = nodeRestoredAt(paths.root);
  if (restoredAtMs === undefined) return;
  for (const vmid of usedVmids(store)) {
    await resetOnboot(store, vmid, restoredAtMs, log);
    await takeOverGuest(store, vmid, restoredAtMs).catch((error: unknown) =>
      log.warn(
        { vmid, reason: messageOf(error) },
        'a restored guest is taken over only with its next backup',
      ),
    );
  }
}

/** In a drill, the original node still runs the guest on the same shared disks. */
async function resetOnboot(
  store: ConfigStore,
  vmid: number,
  restoredAtMs: number,
  log: Pick<Logger, 'warn'>,
): Promise<void> {
  const owner = guestOwner(store, vmid);
  const doc = owner && store.get(guestPath(owner.type, owner.node, vmid));
  if (!owner || !doc || withoutOnboot(doc.text) === doc.text) return;
  const { properties } = salvageConfigFile(doc.text).file;
  if (instanceOf(identityOf(properties)) >= restoredAtMs) return;
  const shared = parseStorageConfig(store.get(storageConfigPath)?.text ?? '').storages.filter(isShared);
  const volumes = attachedVolumesIn(properties, guestDrivers[owner.type].config);
  if (!volumes.some(({ volid }) => shared.some(({ storage }) => volid.startsWith(`${storage}:`)))) return;
  await store.commit([], [{ path: doc.path, text: withoutOnboot(doc.text) }], { author: 'restore-config' });
  log.warn({ vmid }, 'a restored guest has a disk on a shared storage, so it no longer starts at boot');
}

function* cancellations(store: ConfigStore): Iterable<Write & { readonly what: string }> {
  for (const { path, text: restored } of store.list('')) {
    const { kind } = identifyDocument(path);
    if (kind?.onRestore === 'drop') yield { path, text: null, what: 'an order or lock' };
    let text = restored;
    for (const { what, cancel } of kind?.pendingDeletions ?? []) {
      const previous = text;
      text = cancel(previous);
      if (text !== previous) yield { path, text, what };
    }
  }
}

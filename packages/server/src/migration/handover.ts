/**
 * Transfers ownership of a guest during a migration. A guest may run only on the node whose directory
 * contains its config. The source node locks the config. The target node then takes over the config in a
 * single transaction, which succeeds only if the locked revision is still current. To reclaim the guest, the
 * source removes the lock, which makes the target's transaction fail.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { RyokanError } from '@ryokan/api/errors.ts';
import { withoutBase } from '@ryokan/api/schema/volume-id.ts';
import { msg } from '@ryokan/api/text.ts';
import { configDigest } from '../config-store/digest.ts';
import { type ConfigStore, ConflictError } from '../config-store/store.ts';
import { type GuestConfigFile, serializeConfigFile } from '../guests/core/config/config-file.ts';
import { cancelDiskExpiry } from '../guests/core/disk-expiry.ts';
import type { GuestServices } from '../guests/core/guest-services.ts';
import {
  assertGuestUnlocked,
  backupStatePath,
  claimPath,
  type GuestType,
  guestPath,
  readGuest,
  type StoredGuest,
  withoutConfigLock,
  writeGuest,
} from '../guests/core/guest-store.ts';
import { attachedVolumesIn } from '../guests/core/owned-volumes.ts';
import { guestDrivers } from '../guests/drivers.ts';
import { changeReplicationState } from '../replication/job-state.ts';
import { replicationJobs } from '../replication/jobs.ts';

/** Sets the `migrate` lock, which blocks other operations on the guest. */
export const lockForMigration = (
  services: Pick<GuestServices, 'store' | 'settings'>,
  type: GuestType,
  vmid: number,
  author: string,
): Promise<StoredGuest> => beginLock(services, type, vmid, author).written;

export interface PendingMigrationLock {
  /**
   * Digest of the locked config. The digest is available before the write completes, so that the target can
   * start waiting for that config early.
   */
  readonly digest: string;
  readonly written: Promise<StoredGuest>;
}

export function beginLock(
  { store, settings }: Pick<GuestServices, 'store' | 'settings'>,
  type: GuestType,
  vmid: number,
  author: string,
): PendingMigrationLock {
  const guest = readGuest(store, type, settings.node, vmid);
  assertGuestUnlocked(guest.file.properties, type);
  const file = { ...guest.file, properties: { ...guest.file.properties, lock: 'migrate' } };
  const written = writeGuest(store, guest, file, author);
  // Avoid an unhandled rejection. The caller sees the error when it awaits `written`.
  written.catch(() => {});
  return { digest: configDigest(serializeConfigFile(file, type)), written };
}

/** Delay before retrying a transaction whose response was lost. */
const retryDelayMs = 300;

/**
 * Moves a guest's config from another node to this node. Rejects with 'state' if the source node has
 * reclaimed the guest. If the response to the transaction is lost, the owner is unknown. The guest then stays
 * paused on both nodes until a retry determines the owner or `signal` aborts.
 */
export async function takeOver(
  { store, settings }: Pick<GuestServices, 'store' | 'settings'>,
  type: GuestType,
  from: StoredGuest,
  file: GuestConfigFile,
  author: string,
  signal?: AbortSignal,
  /**
   * If true, the config stays locked after the takeover. Use this if the guest must start on this node before
   * the source node may clean up.
   */
  staysLocked = false,
): Promise<void> {
  const { vmid } = from;
  await invalidateRenamedReplicas(store, type, from, file);
  const path = guestPath(type, settings.node, vmid);
  const text = serializeConfigFile(staysLocked ? file : withoutConfigLock(file), type);
  const conditions = [
    { path: from.path, revision: from.revision },
    { path, revision: 0 },
  ];
  const writes = [
    { path: from.path, text: null },
    { path, text },
    { path: claimPath(vmid), text: `${type} ${settings.node}\n` },
    ...cancelDiskExpiry(store, backupStatePath(vmid), text, serializeConfigFile(from.file, type)),
  ];
  for (;;) {
    try {
      await store.commit(conditions, writes, { author });
      return;
    } catch (error) {
      // An earlier attempt was committed.
      if (store.get(path)?.text === text) return;
      if (error instanceof ConflictError)
        throw new RyokanError(
          'state',
          msg`[migration.takenBack] the source node has cancelled the migration of guest ${vmid}`,
          { cause: error },
        );
      const isUnknown = error instanceof RyokanError && error.code === 'unavailable';
      if (!isUnknown || !signal || signal.aborted) throw error;
      await sleep(retryDelayMs);
    }
  }
}

/**
 * A copied disk may get another name on this node, which on another node may be the replica of a different disk.
 * A failover would then attach the wrong data, so that replica no longer counts and its job runs at once.
 */
async function invalidateRenamedReplicas(
  store: ConfigStore,
  type: GuestType,
  from: StoredGuest,
  file: GuestConfigFile,
): Promise<void> {
  const disksOf = ({ properties }: GuestConfigFile) =>
    attachedVolumesIn(properties, guestDrivers[type].config).map(({ key, volid }) => ({
      key,
      volid: withoutBase(volid),
    }));
  for (const job of replicationJobs(store).filter(({ vmid }) => vmid === from.vmid)) {
    const before = disksOf(from.file);
    const renamed = disksOf(file).filter(
      ({ key, volid }) => !before.some((old) => old.key === key && old.volid === volid),
    );
    await changeReplicationState(store, job, (state) =>
      renamed.some(({ volid }) => state.volumes.includes(volid))
        ? { ...state, lastSync: 0, lastTry: 0 }
        : undefined,
    );
  }
}

/**
 * Returns a view of the store in which the guest is already on this node with the given config. Used to start
 * the guest before the takeover. Writes to that config are rejected.
 */
export function storeWithIncomingGuest(
  store: ConfigStore,
  type: GuestType,
  node: string,
  { vmid, revision }: StoredGuest,
  file: GuestConfigFile,
): ConfigStore {
  const path = guestPath(type, node, vmid);
  const doc = { path, text: serializeConfigFile(withoutConfigLock(file), type), revision };
  return {
    get: (wanted) => (wanted === path ? doc : store.get(wanted)),
    list: (prefix) => store.list(prefix),
    commit: (conditions, writes, options) => {
      if (writes.some((write) => write.path === path)) throw new Error(`'${path}' is not on this node yet`);
      return store.commit(conditions, writes, options);
    },
    watch: (prefix, onChange) => store.watch(prefix, onChange),
    history: (wanted, limit) => store.history(wanted, limit),
    close: () => store.close(),
  };
}

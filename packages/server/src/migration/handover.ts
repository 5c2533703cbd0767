/**
 * The owner of a guest while it moves. Its document says so, and only the node whose folder holds it lets the guest
 * run: the old node locks the document, the new one takes it over by one transaction that compares the locked document.
 * When the old node wants the guest back, it takes the lock off, and the transaction of the new one fails from then on.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { type ConfigStore, ConflictError } from '../config-store/store.ts';
import {
  configDigest,
  type GuestConfigFile,
  serializeConfigFile,
} from '../guests/core/config/config-file.ts';
import type { GuestServices } from '../guests/core/guest-services.ts';
import {
  claimPath,
  demandUnlocked,
  type GuestType,
  guestPath,
  readGuest,
  type StoredGuest,
  unlocked,
  writeGuest,
} from '../guests/core/guest-store.ts';

/** Marks the guest as moving; others leave it alone from now on. */
export const lockForMigration = (
  services: Pick<GuestServices, 'store' | 'settings'>,
  type: GuestType,
  vmid: number,
  author: string,
): Promise<StoredGuest> => beginLock(services, type, vmid, author).written;

export interface ComingLock {
  /** Of the locked document: another node can wait for that while it is being written. */
  readonly digest: string;
  readonly written: Promise<StoredGuest>;
}

export function beginLock(
  { store, settings }: Pick<GuestServices, 'store' | 'settings'>,
  type: GuestType,
  vmid: number,
  author: string,
): ComingLock {
  const guest = readGuest(store, type, settings.node, vmid);
  demandUnlocked(guest.file.properties, type);
  const file = { ...guest.file, properties: { ...guest.file.properties, lock: 'migrate' } };
  const written = writeGuest(store, guest, file, author);
  // The caller learns of a failure when it comes to wait.
  written.catch(() => {});
  return { digest: configDigest(serializeConfigFile(file, type)), written };
}

/** Milliseconds until a transaction without an answer is made again. */
const retryDelay = 300;

/**
 * Moves the document of a guest from another node to this one. Rejects with 'state' when that node has taken it back. When an answer is lost,
 * nobody knows whose the guest is: it stands still on both nodes until the next transaction tells, or `signal` aborts.
 */
export async function takeOver(
  { store, settings }: Pick<GuestServices, 'store' | 'settings'>,
  type: GuestType,
  from: StoredGuest,
  file: GuestConfigFile,
  author: string,
  signal?: AbortSignal,
  /** The guest has to start here before the other node may forget it. */
  staysLocked = false,
): Promise<void> {
  const { vmid } = from;
  const path = guestPath(type, settings.node, vmid);
  const text = serializeConfigFile(staysLocked ? file : unlocked(file), type);
  const conditions = [
    { path: from.path, revision: from.revision },
    { path, revision: 0 },
  ];
  const writes = [
    { path: from.path, text: null },
    { path, text },
    { path: claimPath(vmid), text: `${type} ${settings.node}\n` },
  ];
  for (;;) {
    try {
      await store.commit(conditions, writes, { author });
      return;
    } catch (error) {
      // The one before was carried out.
      if (store.get(path)?.text === text) return;
      if (error instanceof ConflictError)
        throw new RyokanError(
          'state',
          msg('migration.takenBack')`The source node has cancelled the migration of guest ${vmid}`,
          { cause: error },
        );
      const isUnknown = error instanceof RyokanError && error.code === 'unavailable';
      if (!isUnknown || !signal || signal.aborted) throw error;
      await sleep(retryDelay);
    }
  }
}

/** The store as if this guest were already here, with this document: for its start, which changes nothing. */
export function withGuestHere(
  store: ConfigStore,
  type: GuestType,
  node: string,
  { vmid, revision }: StoredGuest,
  file: GuestConfigFile,
): ConfigStore {
  const path = guestPath(type, node, vmid);
  const doc = { path, text: serializeConfigFile(unlocked(file), type), revision };
  return {
    get: (wanted) => (wanted === path ? doc : store.get(wanted)),
    list: (prefix) => store.list(prefix),
    commit: (conditions, writes, options) => {
      if (writes.some((one) => one.path === path)) throw new Error(`'${path}' is not on this node yet`);
      return store.commit(conditions, writes, options);
    },
    watch: (prefix, onChange) => store.watch(prefix, onChange),
    history: (wanted, limit) => store.history(wanted, limit),
    close: () => store.close(),
  };
}

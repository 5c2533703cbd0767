/**
 * Cluster-wide locks for resources that several nodes can modify and that have no locking of their own, such
 * as the metadata of a volume group on a SAN. A lock is a document that its holder renews periodically.
 * Clocks are never compared between nodes. A waiter takes over the lock once it has seen no renewal for
 * `expiry` ms on its own clock.
 */
import { randomUUID } from 'node:crypto';
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { catalog } from '../config-store/catalog/catalog.ts';
import { type ConfigStore, ConflictError, type Doc } from '../config-store/store.ts';
import { processStat } from '../host/process/procfs.ts';
import { retryWhile, waitUntil } from '../util/wait-until.ts';

export interface ClusterLockOptions {
  /** Name of this node. */
  readonly node: string;
  readonly signal?: AbortSignal;
  /** Maximum time to wait for the lock, in ms. */
  readonly timeout?: number;
  /** Time in ms after which a lock that has not been renewed can be taken over. */
  readonly expiry?: number;
}

/** Proxmox VE keeps its cluster locks under the same path. */
const pathOf = (name: string): string => catalog.clusterLock.path(name);

/** Also returns true for a lock that has expired but has not been taken over. */
export const isClusterLocked = (store: Pick<ConfigStore, 'get'>, name: string): boolean =>
  store.get(pathOf(name)) !== undefined;

interface Holder {
  readonly node: string;
  readonly pid: number;
  readonly started: number;
  readonly id: string;
  readonly renewed: number;
}

/**
 * Runs `work` while holding the lock `name`, which excludes all other nodes and processes. Rejects with
 * 'locked' on timeout. A node that is cut off from the cluster loses the lock, so long work must call
 * `assertHeld` before each destructive step.
 */
export async function withClusterLock<T>(
  store: ConfigStore,
  name: string,
  work: (assertHeld: () => void) => Promise<T>,
  { node, signal, timeout = 60_000, expiry = 60_000 }: ClusterLockOptions,
): Promise<T> {
  const path = pathOf(name);
  const started = processStat(process.pid)?.startTime ?? 0;
  const me: Holder = { node, pid: process.pid, started, id: randomUUID(), renewed: 0 };
  let { revision, startedAt: renewedAt } = await acquire(store, name, me, { signal, timeout, expiry });
  let renewed = 0;
  let renewal = Promise.resolve();
  const timer = setInterval(() => {
    renewal = renewal
      .then(async () => {
        const text = JSON.stringify({ ...me, renewed: ++renewed });
        const startedAt = performance.now();
        revision = await store.commit([{ path, revision }], [{ path, text }], { author: node });
        renewedAt = startedAt;
      })
      // A failed renewal is repeated at the next interval.
      .catch(() => {});
  }, expiry / 4);
  const assertHeld = () => {
    // The rest of the expiry time is left for steps that are already under way.
    if (performance.now() - renewedAt < expiry * 0.75) return;
    throw new RyokanError(
      'state',
      msg`[cluster.lockLost] the lock '${name}' could not be renewed. Check this node's connection to the cluster`,
    );
  };
  try {
    return await work(assertHeld);
  } finally {
    clearInterval(timer);
    await renewal;
    await store
      .commit([{ path, revision }], [{ path, text: null }], { author: node })
      .catch(() => retryRelease(store, path, me, expiry));
  }
}

/** Maximum time that the caller waits for the retries of a release. A worker may exit as soon as its task ends. */
const releaseWaitMs = 3000;

/**
 * Retries a failed release until the lock expires, in the background after `releaseWaitMs`. Never rejects. The lock
 * is identified by its holder's ID, because a renewal whose response was lost has changed the revision.
 */
function retryRelease(store: ConfigStore, path: string, me: Holder, expiryMs: number): Promise<void> {
  const release = async () => {
    const doc = store.get(path);
    if (!doc || holderOf(doc)?.id !== me.id) return;
    await store.commit([{ path, revision: doc.revision }], [{ path, text: null }], { author: me.node });
  };
  const isTemporary = (error: unknown) =>
    error instanceof ConflictError || (error instanceof RyokanError && error.code === 'unavailable');
  return new Promise((resolve) => {
    const timer = setTimeout(resolve, releaseWaitMs);
    void retryWhile(isTemporary, release, { intervalMs: 250, timeoutMs: expiryMs, ref: false })
      // A lock that cannot be released expires.
      .catch(() => {})
      .finally(() => {
        clearTimeout(timer);
        resolve();
      });
  });
}

interface Sighting {
  readonly revision: number;
  readonly since: number;
}

/** What waiters had seen of each lock when they gave up. A timeout below the expiry could otherwise never take over. */
const sightings = new WeakMap<ConfigStore, Map<string, Sighting>>();

async function acquire(
  store: ConfigStore,
  name: string,
  me: Holder,
  { signal, timeout, expiry }: { signal: AbortSignal | undefined; timeout: number; expiry: number },
): Promise<{ revision: number; startedAt: number }> {
  const path = pathOf(name);
  let seen = sightings.get(store)?.get(name);
  const tryAcquire = async () => {
    const doc = store.get(path);
    if (doc && seen?.revision !== doc.revision) seen = { revision: doc.revision, since: performance.now() };
    if (!doc || isDead(doc, me.node) || performance.now() - (seen?.since ?? 0) > expiry) {
      try {
        const condition = { path, revision: doc?.revision ?? 0 };
        // Other nodes count the expiry from when they see the lock, which can be long before a slow commit returns.
        const startedAt = performance.now();
        const write = { path, text: JSON.stringify(me) };
        return { revision: await store.commit([condition], [write], { author: me.node }), startedAt };
      } catch (error) {
        if (!(error instanceof ConflictError)) throw error;
      }
    }
    return undefined;
  };
  const acquired = await waitUntil(tryAcquire, {
    intervalMs: 20,
    maxIntervalMs: 500,
    timeoutMs: timeout,
    signal,
  });
  if (acquired) return acquired;
  if (seen) sightings.set(store, new Map(sightings.get(store)).set(name, seen));
  const doc = store.get(path);
  const holder = doc ? holderOf(doc)?.node : undefined;
  throw new RyokanError(
    'locked',
    msg`[cluster.locked] can't lock '${name}' - got timeout: node '${holder ?? '?'}' is changing it. Try again in a minute`,
  );
}

/**
 * Returns true if the lock can never be released, because it is unreadable or its holder is a process on this
 * node that has exited.
 */
function isDead(doc: Doc, node: string): boolean {
  const holder = holderOf(doc);
  if (!holder) return true;
  return holder.node === node && processStat(holder.pid)?.startTime !== holder.started;
}

function holderOf({ text }: Doc): Holder | undefined {
  return catalog.clusterLock.as<Holder>().inspect(text).value;
}

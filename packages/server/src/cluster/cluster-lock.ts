/**
 * Locks among the nodes of a cluster, for things that several nodes could change at the same time and that no store guards: the
 * metadata of a volume group on a SAN. A lock is a document that its holder renews. Clocks are not compared: who waits takes it over
 * when it has not changed for `expiry` by his own clock.
 */
import { randomUUID } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { type ConfigStore, ConflictError, type Doc } from '../config-store/store.ts';
import { processStat } from '../host/process/procfs.ts';

export interface ClusterLockOptions {
  /** Name of this node. */
  readonly node: string;
  readonly signal?: AbortSignal;
  /** Milliseconds to wait for the lock. */
  readonly timeout?: number;
  /** Milliseconds after which a lock that nobody renews is free. */
  readonly expiry?: number;
}

/** Where Proxmox VE has such locks, too. */
const pathOf = (name: string): string => `priv/lock/${name}`;

interface Holder {
  readonly node: string;
  readonly pid: number;
  readonly started: number;
  readonly id: string;
  readonly renewed: number;
}

/** Runs `work` while no other node and no other process holds `name`. Rejects with 'locked' after the timeout. */
export async function withClusterLock<T>(
  store: ConfigStore,
  name: string,
  work: () => Promise<T>,
  { node, signal, timeout = 60_000, expiry = 60_000 }: ClusterLockOptions,
): Promise<T> {
  const path = pathOf(name);
  const started = processStat(process.pid)?.startTime ?? 0;
  const me: Holder = { node, pid: process.pid, started, id: randomUUID(), renewed: 0 };
  let revision = await take(store, name, me, { signal, timeout, expiry });
  let renewed = 0;
  let renewal = Promise.resolve();
  const timer = setInterval(() => {
    renewal = renewal
      .then(async () => {
        const text = JSON.stringify({ ...me, renewed: ++renewed });
        revision = await store.commit([{ path, revision }], [{ path, text }], { author: node });
      })
      // Without a quorum nobody else gets it either.
      .catch(() => {});
  }, expiry / 4);
  try {
    return await work();
  } finally {
    clearInterval(timer);
    await renewal;
    await store.commit([{ path, revision }], [{ path, text: null }], { author: node }).catch(() => {});
  }
}

async function take(
  store: ConfigStore,
  name: string,
  me: Holder,
  { signal, timeout, expiry }: { signal: AbortSignal | undefined; timeout: number; expiry: number },
): Promise<number> {
  const path = pathOf(name);
  const begin = Date.now();
  let seen: { readonly revision: number; readonly since: number } | undefined;
  for (let pause = 20; ; pause = Math.min(pause * 1.5, 500)) {
    const doc = store.get(path);
    if (doc && seen?.revision !== doc.revision) seen = { revision: doc.revision, since: Date.now() };
    if (!doc || isDead(doc, me.node) || Date.now() - (seen?.since ?? 0) > expiry) {
      try {
        const condition = { path, revision: doc?.revision ?? 0 };
        return await store.commit([condition], [{ path, text: JSON.stringify(me) }], { author: me.node });
      } catch (error) {
        if (!(error instanceof ConflictError)) throw error;
      }
    }
    if (Date.now() - begin > timeout) {
      const holder = doc ? holderOf(doc)?.node : undefined;
      throw new RyokanError(
        'locked',
        msg(
          'cluster.locked',
        )`can't lock '${name}' - got timeout: node '${holder ?? '?'}' is changing it. Try again in a minute`,
      );
    }
    await sleep(pause, undefined, signal ? { signal } : {});
  }
}

/** A holder on this node whose process has ended cannot give it back. */
function isDead(doc: Doc, node: string): boolean {
  const holder = holderOf(doc);
  if (!holder) return true;
  return holder.node === node && processStat(holder.pid)?.startTime !== holder.started;
}

function holderOf({ text }: Doc): Holder | undefined {
  try {
    return JSON.parse(text) as Holder;
  } catch {
    return undefined;
  }
}

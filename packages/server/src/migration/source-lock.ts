/** Tracks the source node's config lock on the target node. */
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import type { GuestServices } from '../guests/core/guest-services.ts';
import { type GuestType, readGuest, type StoredGuest } from '../guests/core/guest-store.ts';
import { every } from '../host/every.ts';
import type { TaskContext } from '../tasks/task.ts';
import { removeTargetEndpoint } from '../transfer/endpoint-file.ts';
import { clusterPeer, type PeerWatch, withPeerWatch } from '../transfer/peer-watch.ts';
import { waitUntil } from '../util/wait-until.ts';
import type { IncomingMigration, MigrationOffer } from './strategy.ts';

/** Timeout for the locked config to reach this node. */
const configTimeoutMs = 20_000;
/** Interval between checks that the source node has not canceled the migration. */
const pollIntervalMs = 2000;

/**
 * Waits until the locked config is visible on this node. The store update can arrive later than the API
 * request.
 */
export async function waitForLockedConfig(
  { store }: GuestServices,
  type: GuestType,
  vmid: number,
  { source, digest }: MigrationOffer,
  signal: AbortSignal,
): Promise<StoredGuest> {
  const offeredConfig = () => {
    const guest = readGuest(store, type, source, vmid);
    return guest.textHash === digest && guest;
  };
  const guest = await waitUntil(offeredConfig, { intervalMs: 5, timeoutMs: configTimeoutMs, signal });
  if (guest) return guest;
  throw new RyokanError(
    'state',
    msg`[migration.configNotHere] the configuration of guest ${vmid} on node '${source}' has not reached this node. Check the cluster status`,
  );
}

/**
 * Runs the phase of a migration in which this node listens for the source, and withdraws the endpoint
 * afterward. The source can cancel the migration at any time by removing the lock. `signal` therefore also
 * aborts if the source node changes the config.
 */
export async function whileSourceLocked<T>(
  { services, vmid, origin, task }: IncomingMigration,
  work: (signal: AbortSignal) => Promise<T>,
): Promise<T> {
  const controller = new AbortController();
  const signal = AbortSignal.any([task.signal, controller.signal]);
  const watch = every('the lock of a migration', pollIntervalMs, () => {
    if (services.store.get(origin.path)?.revision !== origin.revision) controller.abort();
  });
  try {
    return await work(signal);
  } finally {
    controller.abort();
    await watch.stop();
    removeTargetEndpoint(services.paths, vmid);
  }
}

/**
 * Waits for data from the source, and gives up if that node dies. The takeover is not part of this phase: it must
 * continue until its outcome is known.
 */
export const whileSourceResponds = <T>(
  { store }: GuestServices,
  { source }: MigrationOffer,
  { signal }: Pick<TaskContext, 'signal'>,
  work: (watch: Pick<PeerWatch, 'signal'>) => Promise<T>,
): Promise<T> => withPeerWatch(clusterPeer(store, source), signal, work);

/** Target-side helpers that track the source node's config lock and choose the address to listen on. */
import { networkInterfaces } from 'node:os';
import { setTimeout as sleep } from 'node:timers/promises';
import { RyokanError } from '@ryokan/api/errors.ts';
import { contains, parseIp, parseNetwork } from '@ryokan/api/ip-address.ts';
import { msg } from '@ryokan/api/text.ts';
import { readMembers } from '../cluster/members-document.ts';
import type { GuestServices } from '../guests/core/guest-services.ts';
import { type GuestType, readGuest, type StoredGuest } from '../guests/core/guest-store.ts';
import type { Offer } from './qemu/offer.ts';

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
  { source, digest }: Pick<Offer, 'source' | 'digest'>,
  signal: AbortSignal,
): Promise<StoredGuest> {
  for (const deadline = Date.now() + configTimeoutMs; ; await sleep(5, undefined, { signal })) {
    const guest = readGuest(store, type, source, vmid);
    if (guest.digest === digest) return guest;
    if (Date.now() > deadline)
      throw new RyokanError(
        'state',
        msg(
          'migration.configNotHere',
        )`The configuration of guest ${vmid} on node '${source}' has not reached this node. Check the cluster status`,
      );
  }
}

/**
 * Aborts `controller` if the source node changes the config. The source can cancel the migration at any time
 * by removing the lock.
 */
export async function watchSourceLock(
  { store }: GuestServices,
  { path, revision }: StoredGuest,
  controller: AbortController,
  signal: AbortSignal,
): Promise<void> {
  while (!signal.aborted) {
    await sleep(pollIntervalMs, undefined, { signal }).catch(() => {});
    if (store.get(path)?.revision !== revision) controller.abort();
  }
}

/** Returns this node's address in the migration network, or its cluster address if no network is given. */
export function migrationAddress({ store, settings }: GuestServices, network: string | undefined): string {
  if (network === undefined) return readMembers(store)?.nodes[settings.node]?.address ?? '127.0.0.1';
  const wanted = parseNetwork(network);
  const own = Object.values(networkInterfaces()).flatMap((list) => list ?? []);
  const found = own.find(({ address }) => {
    const ip = parseIp(address);
    return wanted && ip && contains(wanted, ip);
  });
  if (found) return found.address;
  throw new RyokanError(
    'state',
    msg(
      'migration.noAddress',
    )`Node '${settings.node}' has no address in the migration network ${network}. Change the datacenter option 'migration' or the network of the node`,
  );
}

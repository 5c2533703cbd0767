/** What the new node of a guest knows of the old one, and where it waits for that. */
import { BlockList } from 'node:net';
import { networkInterfaces } from 'node:os';
import { setTimeout as sleep } from 'node:timers/promises';
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { readMembers } from '../cluster/members-document.ts';
import type { GuestServices } from '../guests/core/guest-services.ts';
import { type GuestType, readGuest, type StoredGuest } from '../guests/core/guest-store.ts';
import type { Offer } from '../migration/protocol.ts';

/** How long the locked configuration may take to reach this node (ms). */
const configPatience = 20_000;
/** How often it is checked that the other node still wants to give the guest away (ms). */
const lookEvery = 2000;

/** The configuration comes by another way than the call: it may be later. */
export async function untilLocked(
  { store }: GuestServices,
  type: GuestType,
  vmid: number,
  { source, digest }: Pick<Offer, 'source' | 'digest'>,
  signal: AbortSignal,
): Promise<StoredGuest> {
  for (const deadline = Date.now() + configPatience; ; await sleep(5, undefined, { signal })) {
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

/** The other node has a say until the end: when it takes the lock off, nobody waits here any longer. */
export async function watchOrigin(
  { store }: GuestServices,
  { path, revision }: StoredGuest,
  taken: AbortController,
  signal: AbortSignal,
): Promise<void> {
  while (!signal.aborted) {
    await sleep(lookEvery, undefined, { signal }).catch(() => {});
    if (store.get(path)?.revision !== revision) taken.abort();
  }
}

/** The address of this node in the network that migrations are to use; by default the one that the cluster knows. */
export function addressFor({ store, settings }: GuestServices, network: string | undefined): string {
  if (network === undefined) return readMembers(store)?.nodes[settings.node]?.address ?? '127.0.0.1';
  const wanted = new BlockList();
  const [net = '', prefix] = network.split('/');
  wanted.addSubnet(net, Number(prefix), net.includes(':') ? 'ipv6' : 'ipv4');
  const own = Object.values(networkInterfaces()).flatMap((list) => list ?? []);
  const found = own.find(({ address, family }) => wanted.check(address, family === 'IPv6' ? 'ipv6' : 'ipv4'));
  if (found) return found.address;
  throw new RyokanError(
    'state',
    msg(
      'migration.noAddress',
    )`Node '${settings.node}' has no address in the migration network ${network}. Change the datacenter option 'migration' or the network of the node`,
  );
}

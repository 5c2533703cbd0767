/** The address at which the target node of a transfer listens. */

import { RyokanError } from '@ryokan/api/errors.ts';
import { contains, parseIp, parseNetwork } from '@ryokan/api/ip-address.ts';
import { msg } from '@ryokan/api/text.ts';
import { workingAddress } from '../cluster/links/working-address.ts';
import type { GuestServices } from '../guests/core/guest-services.ts';
import { assignedAddresses } from '../host/net/assigned-addresses.ts';
import type { StreamAddress } from '../storage/copy/streams/node-stream.ts';

/** Sent by the target node as soon as it is listening. */
export interface TargetEndpoint {
  readonly host: string;
  /** Port for streams, or for the memory of a VM. For a stopped VM, only if the offer has `connections`. */
  readonly port?: number;
  /** Port of the NBD server, which has one export per disk, named after its config key. */
  readonly diskPort?: number;
  /** Hex key. Undefined without encryption. */
  readonly key?: string;
  /** True if the ports of a VM's migration belong to tunnels. Absent without encryption. */
  readonly isTunnel?: boolean;
  /** Number of parallel connections for the memory of a running VM. */
  readonly channels?: number;
  /** True if the target can revert what a live migration writes to its replica. */
  readonly keepsReplica?: boolean;
}

/** Returns the address of an endpoint that accepts streams. Such an endpoint always has a port and a key. */
export const streamAddressOf = ({ host, port = 0, key = '' }: TargetEndpoint): StreamAddress => ({
  host,
  port,
  key,
});

/** Returns this node's address on a link that reaches `peer`. A migration network restricts transfers to itself. */
export async function migrationAddress(
  { store, settings }: GuestServices,
  peer: string | undefined,
  network: string | undefined,
): Promise<string> {
  if (network === undefined) return workingAddress(store, settings.node, peer);
  const wanted = parseNetwork(network);
  const found = assignedAddresses().find((address) => {
    const ip = parseIp(address);
    return wanted && ip && contains(wanted, ip);
  });
  if (found) return found;
  throw new RyokanError(
    'state',
    msg`[migration.noAddress] node '${settings.node}' has no address in the migration network ${network}. Change the datacenter option 'migration' or the network of the node`,
  );
}

/** Looks for signs that a node is still running, although the user has declared it powered off. */
import { connect } from 'node:net';
import { RyokanError } from '@ryokan/api/errors.ts';
import { isIp } from '@ryokan/api/ip-syntax.ts';
import { msg } from '@ryokan/api/text.ts';
import type { ConfigStore } from '../config-store/store.ts';
import { errorCode } from '../host/files.ts';
import { formerAddress, nodeResponds } from './former-member.ts';
import { readMembers } from './members-document.ts';
import { isOwnAddress } from './pki/cluster-certificates.ts';

const probeTimeoutMs = 2000;

type PortState = 'open' | 'refused' | 'silent';

/**
 * Throws if a machine responds at an address of the member or former member. With `isAddressReused`, only a response
 * with the node's own certificate counts.
 */
export async function assertPoweredOff(
  store: Pick<ConfigStore, 'get'>,
  name: string,
  isAddressReused: boolean,
  probe: (host: string, port: number) => Promise<PortState> = probePortState,
): Promise<void> {
  const member = readMembers(store)?.nodes[name];
  const node = member ?? formerAddress(store, name);
  if (!node) return;
  const addresses = isAddressReused ? [] : [node.address, node.address1].flatMap((host) => host ?? []);
  const [responds, states] = await Promise.all([
    nodeResponds(node),
    Promise.all(addresses.map((host) => probe(host, node.port))),
  ]);
  if (responds)
    throw new RyokanError(
      'state',
      msg(
        'cluster.recoverNodeAnswers',
      )`Node '${name}' responds, so it is not powered off. Migrate its guests instead, or power it off first`,
    );
  const liveAddress = addresses.find((host, index) =>
    // A refusal at an address of this machine comes from this machine, and says nothing about the other node.
    states[index] === 'refused'
      ? !(isIp(host) && isOwnAddress(host))
      : states[index] === 'open' && member !== undefined,
  );
  if (liveAddress !== undefined)
    throw new RyokanError(
      'state',
      msg(
        'cluster.recoverHostUp',
      )`A machine is running at ${liveAddress}, the address of node '${name}'. Guests keep running while Ryokan is stopped, so power the node off first. If the address belongs to another machine now, run 'pvecm recover-guests' with '--address-reused 1'`,
    );
}

function probePortState(host: string, port: number): Promise<PortState> {
  return new Promise((resolve) => {
    const socket = connect({ host, port, timeout: probeTimeoutMs });
    const end = (state: PortState) => {
      socket.destroy();
      resolve(state);
    };
    socket.once('connect', () => end('open'));
    socket.once('error', (error) => end(errorCode(error) === 'ECONNREFUSED' ? 'refused' : 'silent'));
    socket.once('timeout', () => end('silent'));
  });
}

/**
 * Tests whether full-size packets reach another node. A switch with a smaller MTU than the nodes passes small
 * packets and silently drops large ones. The test uses TCP, like Ceph, because firewalls often drop pings.
 */
import { connect } from 'node:net';
import { ParameterError, RyokanError } from '@ryokan/api/errors.ts';
import { contains, networkOf, parseIp } from '@ryokan/api/ip-address.ts';
import { msg } from '@ryokan/api/text.ts';
import { readMembers } from '../../cluster/members-document.ts';
import { requestNode } from '../../cluster/rpc/node-request.ts';
import { interfaces } from '../../network/bridge.ts';
import type { CephServices } from '../ceph-services.ts';

export type ProbeResult = 'ok' | 'unreachable' | 'large-packets-lost';

/** More than a jumbo frame, and less than the gateway's limit for headers. */
const paddingBytes = 12_000;
const connectTimeoutMs = 3000;
const responseTimeoutMs = 8000;

export async function probePeer(
  { store }: Pick<CephServices, 'store'>,
  peer: string,
  address: string,
): Promise<ProbeResult> {
  const member = readMembers(store)?.nodes[peer];
  if (!member) throw new RyokanError('not-found', msg`[cluster.noSuchNode] no such node '${peer}'`);
  if (!(await isOnLink(address)))
    throw new ParameterError({
      address: msg`[ceph.probeNotOnLink] this node is not attached to the network of this address`,
    });
  const { port, fingerprint } = member;
  if (!(await acceptsConnections(address, port))) return 'unreachable';
  const begin = performance.now();
  try {
    const headers = { 'Ryokan-Padding': 'x'.repeat(paddingBytes) };
    await requestNode(
      { address, port, fingerprint },
      { method: 'HEAD', url: '/', headers, timeout: responseTimeoutMs },
    );
    return 'ok';
  } catch {
    // Lost packets cause a timeout. A quick failure has another cause, such as a foreign certificate.
    return performance.now() - begin < connectTimeoutMs ? 'unreachable' : 'large-packets-lost';
  }
}

async function isOnLink(text: string): Promise<boolean> {
  const target = parseIp(text);
  return (await interfaces())
    .flatMap(({ addresses }) => addresses)
    .some(({ address, prefix, scope }) => {
      const own = parseIp(address);
      return scope === 'global' && own && target && contains(networkOf(own, prefix), target);
    });
}

function acceptsConnections(host: string, port: number): Promise<boolean> {
  return new Promise((resolve) => {
    const socket = connect({ host, port, timeout: connectTimeoutMs });
    const end = (isAccepted: boolean) => () => {
      socket.destroy();
      resolve(isAccepted);
    };
    socket.once('connect', end(true)).once('timeout', end(false)).once('error', end(false));
  });
}

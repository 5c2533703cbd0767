/**
 * Aborts a transfer when the other node stops responding. TCP alone needs about 15 minutes to give up on unacknowledged
 * data, and the sockets of QEMU and qemu-img are out of reach. Silence on the stream itself proves nothing, because a
 * transfer pauses while it compares data or waits for free space. The watch therefore probes the node's API port.
 */
import { connect } from 'node:net';
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { addressesOf, readMembers } from '../cluster/members-document.ts';
import type { ConfigStore } from '../config-store/store.ts';
import { waitUntil } from '../util/wait-until.ts';

const probeTimeoutMs = 2000;
const probeIntervalMs = 2000;
/** Number of consecutive unanswered probes after which the peer counts as dead. They take up to 20 s. */
const maxMissedProbes = 5;

export interface Peer {
  readonly name: string;
  /** The peer is alive while any of these addresses responds. */
  readonly addresses: readonly string[];
  readonly port: number;
}

export interface PeerWatch {
  /** Aborts with the task, or when the peer is dead. */
  readonly signal: AbortSignal;
  /** Also watches the address that carries the data, which may be in a separate network. */
  watchAddress(address: string): void;
}

export function clusterPeer(store: ConfigStore, name: string): Peer {
  const member = readMembers(store)?.nodes[name];
  if (!member) throw new RyokanError('not-found', msg`[cluster.noSuchNode] no such node '${name}'`);
  return { name, addresses: addressesOf(member), port: member.port };
}

/** Runs `work`. If it fails after the peer has died, rejects with an 'unavailable' error that names the peer. */
export async function withPeerWatch<T>(
  { name, addresses, port }: Peer,
  signal: AbortSignal,
  work: (watch: PeerWatch) => Promise<T>,
  { responds = hostResponds, intervalMs = probeIntervalMs } = {},
): Promise<T> {
  const dead = new AbortController();
  const ended = new AbortController();
  const watch = async (hosts: readonly string[]) => {
    let missed = 0;
    const isDead = async () => {
      const responses = await Promise.all(hosts.map((host) => responds(host, port)));
      missed = responses.includes(true) ? 0 : missed + 1;
      return missed >= maxMissedProbes;
    };
    await waitUntil(isDead, { initialDelayMs: intervalMs, intervalMs, signal: ended.signal });
    if (!ended.signal.aborted) dead.abort(peerDeadError(name, hosts));
  };
  const watchAddress = async (address: string) => {
    // A firewall may drop the probes in a network that carries only transfers.
    if (await responds(address, port)) await watch([address]);
  };
  // The watches reject only when the work has ended.
  watch(addresses).catch(() => {});
  try {
    return await work({
      signal: AbortSignal.any([signal, dead.signal]),
      watchAddress(address) {
        if (addresses.some((other) => other !== address)) watchAddress(address).catch(() => {});
      },
    });
  } catch (error) {
    throw dead.signal.aborted ? dead.signal.reason : error;
  } finally {
    ended.abort();
  }
}

const peerDeadError = (name: string, hosts: readonly string[]): RyokanError =>
  new RyokanError(
    'unavailable',
    msg`[migration.peerDead] node '${name}' stopped responding at ${hosts.join(', ')} during the transfer. Check that node and the network, then try again`,
  );

/** A refused connection counts as a response, because a transfer continues while the peer's daemon restarts. */
function hostResponds(host: string, port: number): Promise<boolean> {
  return new Promise((resolve) => {
    const socket = connect({ host, port, timeout: probeTimeoutMs }).unref();
    const end = (responded: boolean) => {
      socket.destroy();
      resolve(responded);
    };
    socket.once('connect', () => end(true));
    socket.on('error', (error: NodeJS.ErrnoException) => end(error.code === 'ECONNREFUSED'));
    socket.once('timeout', () => end(false));
  });
}

/**
 * Extends a node's deadline without etcd, and thus without any disk. A peer that acknowledges a ping promises not to
 * give up the sender for the silence limit. docs/decisions/0022-riding-out-outages.md has the safety argument.
 */
import { createHmac, timingSafeEqual } from 'node:crypto';
import { type PingTerms, silenceLimit } from './keys.ts';
import type { PeerLiveness } from './peer-liveness.ts';

interface Ping {
  readonly node: string;
  /** Increases with each ping. */
  readonly serial: number;
  /** Revision of the sender's last confirmed heartbeat. */
  readonly revision: number;
  /** Time in ms by which the ping is backdated. */
  readonly deducted: number;
  /** The acknowledging peer. An acknowledgement is the ping with this field added. */
  readonly by?: string;
}

const macLength = 44;
const maxPendingPings = 10;

const macOf = (body: string, secret: string): string =>
  createHmac('sha256', secret).update(body).digest('base64');

function seal(ping: Ping, secret: string): string {
  const body = JSON.stringify(ping);
  return macOf(body, secret) + body;
}

/** Returns the node that a ping or its acknowledgement names, without parsing unauthenticated JSON. */
export const pingingNode = (packet: string): string => /\{"node":"([^"]+)"/.exec(packet)?.[1] ?? '';

/** Returns undefined unless the packet was sealed with the secret of the node that it names. */
function unseal(packet: string, secretOf: (node: string) => string | undefined): Ping | undefined {
  const body = packet.slice(macLength);
  const secret = secretOf(pingingNode(packet));
  const mac = Buffer.from(packet.slice(0, macLength));
  if (secret === undefined || mac.length !== macLength) return undefined;
  return timingSafeEqual(mac, Buffer.from(macOf(body, secret))) ? (JSON.parse(body) as Ping) : undefined;
}

/** Sends this node's pings and counts their acknowledgements. */
export class Pinger {
  #confirmed: { readonly terms: PingTerms; readonly revision: number } | undefined;
  #serial = 0;
  readonly #pending = new Map<number, { readonly by: Set<string>; readonly onMajority: () => void }>();

  constructor(
    private readonly node: string,
    private readonly send: (peer: string, packet: string) => void,
  ) {}

  /** Records that etcd has stored a heartbeat with these terms. */
  confirm(terms: PingTerms, revision: number): void {
    this.#confirmed = { terms, revision };
  }

  /** Sends nothing and ignores all acknowledgements until the next `confirm`. */
  stop(): void {
    this.#confirmed = undefined;
    this.#pending.clear();
  }

  ping(deducted: number, onMajority: () => void): void {
    if (!this.#confirmed) return;
    const { terms, revision } = this.#confirmed;
    const serial = ++this.#serial;
    this.#pending.set(serial, { by: new Set(), onMajority }).delete(serial - maxPendingPings);
    const packet = seal({ node: this.node, serial, revision, deducted }, terms.secret);
    for (const peer of terms.peers) this.send(peer, packet);
  }

  receive(packet: string): void {
    const terms = this.#confirmed?.terms;
    const ack = unseal(packet, (node) => (node === this.node ? terms?.secret : undefined));
    const pending = ack && this.#pending.get(ack.serial);
    if (!pending || ack?.by === undefined || !terms?.peers.includes(ack.by)) return;
    if (pending.by.add(ack.by).size < terms.needed) return;
    this.#pending.delete(ack.serial);
    pending.onMajority();
  }
}

/** Acknowledges the pings of other nodes, or gives these nodes up. */
export class Acknowledger {
  /** For each node, the revision up to which its pings are never acknowledged again. */
  readonly gaveUp = new Map<string, number>();
  /** Revision of this process's first heartbeat. An earlier process may have given up any lower one. */
  #floor = Number.POSITIVE_INFINITY;
  /** An earlier process may have acknowledged pings until this time. */
  readonly #startedAt: number;
  readonly #heard = new Map<
    string,
    { readonly secret: string; readonly serial: number; readonly at: number }
  >();
  /** Peers that had ended their heartbeats cleanly as of `#endedAsOf`, with the time at which that was first seen. */
  #ended = new Map<string, { readonly revision: number; readonly at: number }>();
  #endedAsOf = 0;

  constructor(
    private readonly node: string,
    private readonly liveness: Pick<PeerLiveness, 'beats'>,
    private readonly clockMs: () => number,
  ) {
    this.#startedAt = clockMs();
  }

  /** Records that etcd has stored a heartbeat of this process. `ends` has the revision of each clean end. */
  confirm(revision: number, ends: readonly (readonly [string, number])[]): void {
    const seen = ends.map(([node, end]) => {
      const before = this.#ended.get(node);
      return [node, before?.revision === end ? before : { revision: end, at: this.clockMs() }] as const;
    });
    [this.#ended, this.#endedAsOf] = [new Map(seen), revision];
    this.#floor = Math.min(this.#floor, revision);
  }

  /** Returns the acknowledgement, if the packet is a ping that gets one. */
  receive(packet: string): string | undefined {
    const secretOf = (node: string) =>
      node === this.node ? undefined : this.liveness.beats.get(node)?.beat.pings?.secret;
    const ping = unseal(packet, secretOf);
    const secret = ping && secretOf(ping.node);
    if (!ping || secret === undefined || ping.by !== undefined) return undefined;
    const { node, serial, revision, deducted } = ping;
    if (revision <= Math.max(this.#floor, this.gaveUp.get(node) ?? 0)) return undefined;
    const before = this.#heard.get(node);
    // A copy from the other link, or a replay, is covered by the promise that was already made.
    if (before?.secret !== secret || serial > before.serial)
      this.#heard.set(node, { secret, serial, at: Math.max(this.#heardAt(node), this.clockMs() - deducted) });
    return seal({ ...ping, by: this.node }, secret);
  }

  /** Gives up a node whose heartbeats are silent, unless a promise forbids it. Returns true if that is news. */
  giveUp(node: string): boolean {
    const seen = this.liveness.beats.get(node);
    if (!seen?.beat.pings?.peers.includes(this.node) || (this.gaveUp.get(node) ?? 0) >= seen.revision)
      return false;
    if (this.clockMs() - this.#heardAt(node) < silenceLimit(seen.beat)) return false;
    this.gaveUp.set(node, seen.revision);
    return true;
  }

  /** Returns whether too few peers are left to acknowledge the node's pings, as of its heartbeat at `revision`. */
  isAbandoned(node: string, revision: number): boolean {
    const { beats } = this.liveness;
    const seen = beats.get(node);
    if (seen?.revision !== revision) return false;
    const { peers = [], needed = 1 } = seen.beat.pings ?? {};
    const gaveUpAt = (peer: string) =>
      peer === this.node ? this.gaveUp.get(node) : beats.get(peer)?.beat.gaveUp?.[node];
    // The promises of such a peer have expired, and its next process acknowledges only later revisions.
    const hasEnded = (peer: string) =>
      this.#endedAsOf >= revision &&
      this.clockMs() - (this.#ended.get(peer)?.at ?? this.clockMs()) >= silenceLimit(seen.beat);
    return peers.filter((peer) => gaveUpAt(peer) !== revision && !hasEnded(peer)).length < needed;
  }

  #heardAt(node: string): number {
    return this.#heard.get(node)?.at ?? this.#startedAt;
  }
}

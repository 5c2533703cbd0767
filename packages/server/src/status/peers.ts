/**
 * Tracks the state of the other cluster nodes. Each peer is read over its own stream (node-feed.ts), so that
 * a slow or dead node does not block the others. A node that sends nothing for `offlineAfter` is considered
 * offline, and its stream is replaced.
 */
import { messageOf } from '@ryokan/api/errors.ts';
import { parseUpid } from '@ryokan/api/schema/upid.ts';
import { rootUser } from '../access/user-config.ts';
import type { Membership } from '../cluster/membership.ts';
import type { ForwardedCaller, ForwardingTokens } from '../cluster/rpc/forwarding-token.ts';
import { type OnMessage, readNodeStream } from '../cluster/rpc/node-stream.ts';
import { every, type Periodic } from '../host/every.ts';
import type { Logger } from '../host/log.ts';
import { forwardingTokenHeader, type NodeIdentity } from '../host/net/peer-https-agent.ts';
import { recordUnexpected } from '../host/unexpected-errors.ts';
import type { TaskRow } from '../tasks/tasks.ts';
import { deadline } from '../util/deadline.ts';
import { type EventHub, taskEvent } from './events.ts';
import type { PeerUpdate } from './node-feed.ts';
import { type OfflineReason, offlineReason } from './offline-reason.ts';
import type { ResourceTable } from './resources.ts';

/**
 * Time without a message after which a node is marked offline. It is chosen so that users see the
 * change within 5 s on usual hardware.
 */
const offlineAfter = deadline(3500, 'cpu');
/**
 * Time for the TLS handshake and the first update. They cost a busy node far more than a heartbeat, and each
 * abandoned attempt adds to its load.
 */
const responseTimeout = deadline(15_000, 'cpu');
/** Interval in ms between liveness checks, and between reconnection attempts. */
const checkIntervalMs = 500;
/** Identity that this node uses for its own requests to other nodes. */
const thisNode: ForwardedCaller = { user: rootUser, remote: '' };
/** Maximum number of tasks kept per node. */
const maxTasksPerNode = 50;

export interface PeersParts {
  readonly membership: Membership;
  readonly forwardingTokens: ForwardingTokens;
  readonly resources: ResourceTable;
  readonly events: EventHub;
  readonly node: string;
  readonly identity: NodeIdentity;
  readonly log: Logger;
}

interface Peer {
  readonly end: AbortController;
  /** Ends the stream that delivered the last message. An attempt to open the next one is not affected. */
  stream?: AbortController;
  /** Time of the last message, in ms on the monotonic clock. */
  lastHeardAt: number;
  /** `new` means that no message has arrived yet and the timeout has not expired. */
  state: 'new' | 'online' | 'offline';
  reason: OfflineReason;
  /** Tasks by UPID, ordered by their last change. */
  readonly tasks: Map<string, TaskRow>;
}

export class Peers {
  private readonly peers = new Map<string, Peer>();
  private timer: Periodic | undefined;
  private lastCheckAt = performance.now();

  constructor(private readonly parts: PeersParts) {}

  open(): void {
    this.timer = every('the status of other nodes', checkIntervalMs, () => this.checkLiveness());
    this.checkLiveness();
  }

  close(): void {
    void this.timer?.stop();
    for (const { end } of this.peers.values()) end.abort();
    this.peers.clear();
  }

  isOnline(node: string): boolean {
    return node === this.parts.node || this.peers.get(node)?.state === 'online';
  }

  /** Returns the names of the members that are not responding. */
  offline(): string[] {
    return Object.keys(this.parts.membership.members?.nodes ?? {}).filter((node) => !this.isOnline(node));
  }

  /** Returns the recent tasks of the other nodes. */
  tasks(): TaskRow[] {
    return [...this.peers.values()].flatMap(({ tasks }) => [...tasks.values()]);
  }

  /**
   * Follows the log of another node's task on behalf of `caller`, passing the payload of each `log` event to
   * `onLines`. Returns a function that stops following, or undefined if the task does not belong to a peer.
   */
  followLog(
    upid: string,
    caller: ForwardedCaller,
    onLines: (data: unknown) => void,
  ): (() => void) | undefined {
    const node = parseUpid(upid)?.node ?? '';
    if (!this.peers.has(node)) return undefined;
    const end = new AbortController();
    const url = `/api2/json/cluster/events?task=${encodeURIComponent(upid)}`;
    this.read(node, url, caller, { idleTimeoutMs: 60_000, signal: end.signal }, (type, data) => {
      if (type === 'log') onLines(JSON.parse(data));
    }).catch((error: unknown) => {
      if (!end.signal.aborted)
        this.parts.log.info({ node, upid, reason: messageOf(error) }, 'a task is no longer followed');
    });
    return () => end.abort();
  }

  /**
   * Syncs the peer list with the cluster members and marks peers offline that have been silent for too long.
   */
  private checkLiveness(): void {
    const { membership, resources, node: self } = this.parts;
    const nodes = Object.keys(membership.members?.nodes ?? {}).filter((node) => node !== self);
    for (const [node, { end }] of this.peers) {
      if (nodes.includes(node)) continue;
      end.abort();
      this.peers.delete(node);
    }
    resources.keepNodes(new Set(nodes));
    const now = performance.now();
    // If this process was stalled, do not count the stall as silence from the peers.
    const late = Math.max(0, now - this.lastCheckAt - 2 * checkIntervalMs);
    this.lastCheckAt = now;
    for (const node of nodes) {
      const peer = this.peers.get(node) ?? this.add(node);
      peer.lastHeardAt += late;
      if (peer.state !== 'offline' && now - peer.lastHeardAt > offlineAfter.ms())
        this.markOffline(node, peer);
    }
  }

  private add(node: string): Peer {
    const peer: Peer = {
      end: new AbortController(),
      lastHeardAt: performance.now(),
      state: 'new',
      reason: 'silent',
      tasks: new Map(),
    };
    this.peers.set(node, peer);
    this.follow(node, peer).catch((error: unknown) => recordUnexpected(error, `the stream of ${node}`));
    return peer;
  }

  private markOffline(node: string, peer: Peer): void {
    peer.state = 'offline';
    this.parts.log.warn({ node, reason: peer.reason }, 'a node does not answer');
    this.parts.resources.setOffline(node, peer.reason);
    // A reset or a failed link does not close the connection.
    peer.stream?.abort();
  }

  /** Reads the node's stream and reconnects whenever it ends, until the node leaves the cluster. */
  private async follow(node: string, peer: Peer): Promise<void> {
    const { signal } = peer.end;
    while (!signal.aborted) {
      const reason = await this.readUpdates(node, peer).catch((error: unknown) => error);
      if (signal.aborted) return;
      const next = offlineReason(reason);
      if (peer.state === 'offline' && next !== peer.reason) this.parts.resources.setOffline(node, next);
      peer.reason = next;
      await new Promise((resolve) => setTimeout(resolve, checkIntervalMs));
    }
  }

  private readUpdates(node: string, peer: Peer): Promise<never> {
    const stream = new AbortController();
    const abort = () => stream.abort();
    peer.end.signal.addEventListener('abort', abort);
    const options = { idleTimeoutMs: responseTimeout.ms(), signal: stream.signal };
    return this.read(node, `/api2/json/nodes/${node}/news`, thisNode, options, (_, data) => {
      peer.stream = stream;
      this.applyUpdate(node, peer, JSON.parse(data) as PeerUpdate);
    }).finally(() => peer.end.signal.removeEventListener('abort', abort));
  }

  private applyUpdate(node: string, peer: Peer, { all, rows, removed, tasks }: PeerUpdate): void {
    const { resources, events, log } = this.parts;
    peer.lastHeardAt = performance.now();
    if (peer.state === 'offline') log.info({ node }, 'a node answers again');
    peer.state = 'online';
    if (all) resources.setNode(node, rows);
    else resources.changeNode(node, rows, removed);
    for (const task of tasks) {
      const known = peer.tasks.get(task.upid);
      peer.tasks.delete(task.upid);
      peer.tasks.set(task.upid, task);
      if (events.active && !(known && all)) events.publish(taskEvent(task));
    }
    for (const upid of peer.tasks.keys()) {
      if (peer.tasks.size <= maxTasksPerNode) break;
      peer.tasks.delete(upid);
    }
  }

  private async read(
    node: string,
    url: string,
    caller: ForwardedCaller,
    streamOptions: { readonly idleTimeoutMs: number; readonly signal: AbortSignal },
    onMessage: OnMessage,
  ): Promise<never> {
    const { membership, forwardingTokens: tokens, identity } = this.parts;
    const member = membership.members?.nodes[node];
    if (!member) throw new Error('it is not part of the cluster');
    const headers = { [forwardingTokenHeader]: tokens.issue(node, caller, 'GET', url) };
    return readNodeStream(member, { url, headers, identity, ...streamOptions }, onMessage);
  }
}

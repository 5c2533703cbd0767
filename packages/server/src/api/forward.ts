/**
 * Forwards calls to another cluster node. This node authenticates the caller, and the target node checks
 * permissions and parameters. A short-lived forwarding token identifies the caller
 * (cluster/rpc/forwarding-token.ts). The gateway normally relays the request and response
 * (gateway/node-relay.ts). Only calls from the local CLI are relayed by the daemon.
 */

import type { Duplex } from 'node:stream';
import type { Method } from '@ryokan/api/method.ts';
import type { Membership } from '../cluster/membership.ts';
import type { ForwardedCaller, ForwardingTokens } from '../cluster/rpc/forwarding-token.ts';
import { nodeConnectTimeoutMs, requestNode } from '../cluster/rpc/node-request.ts';
import { openNodeWebSocket } from '../cluster/rpc/node-websocket.ts';
import { assertSupported } from '../cluster/supported-release.ts';
import { type Destination, forwardingTokenHeader, type NodeIdentity } from '../host/net/peer-https-agent.ts';
import type { HttpReply } from './reply.ts';
import type { RequestHead } from './request.ts';

/** Response timeout in ms. Clients of the public API also time out after 30 s. */
const responseTimeoutMs = 30_000;
/** Connect timeout in ms for a node that is known to be offline. */
const offlineTimeoutMs = 1000;

export interface ForwarderParts {
  readonly membership: Membership;
  readonly forwardingTokens: ForwardingTokens;
  readonly node: string;
  readonly identity: NodeIdentity;
  readonly isOnline: (node: string) => boolean;
  /** Returns the node that handles a method whose parameters name none, or undefined for this node. */
  readonly delegateOf: (method: Method) => string | undefined;
}

export class Forwarder {
  constructor(private readonly parts: ForwarderParts) {}

  /** Returns the cluster node that must handle the call, or undefined if the call is handled locally. */
  targetOf(method: Method, raw: Readonly<Record<string, unknown>>): string | undefined {
    const node = method.proxyTo ? raw[method.proxyTo] : this.parts.delegateOf(method);
    if (typeof node !== 'string' || node === this.parts.node) return undefined;
    return this.parts.membership.members?.nodes[node] && node;
  }

  /** Returns the address and forwarding token that the gateway needs to relay the call. */
  destination(target: string, holder: ForwardedCaller, head: RequestHead): Destination {
    const node = this.parts.membership.members?.nodes[target];
    if (!node) throw new Error(`${target} is not a node of the cluster`);
    assertSupported(target, node);
    return {
      address: node.address,
      address1: node.address1,
      port: node.port,
      fingerprint: node.fingerprint,
      pass: this.parts.forwardingTokens.issue(target, holder, head.method, head.url),
      connectTimeout: this.parts.isOnline(target) ? nodeConnectTimeoutMs : offlineTimeoutMs,
    };
  }

  /** Opens a WebSocket method on the other node. */
  open(to: Destination, head: RequestHead): Promise<Duplex> {
    return openNodeWebSocket(to, head.url, this.parts.identity);
  }

  async call(to: Destination, head: RequestHead, body: Buffer, signal: AbortSignal): Promise<HttpReply> {
    const {
      status,
      reason,
      headers,
      body: responseBody,
    } = await requestNode(to, {
      method: head.method,
      url: head.url,
      headers: {
        [forwardingTokenHeader]: to.pass,
        ...(head.contentType === undefined ? {} : { 'Content-Type': head.contentType }),
        ...(head.idempotencyKey === undefined ? {} : { 'Idempotency-Key': head.idempotencyKey }),
        ...(head.prefer === undefined ? {} : { Prefer: head.prefer }),
      },
      body,
      timeout: responseTimeoutMs,
      signal,
      identity: this.parts.identity,
    });
    const contentType = headers['content-type'];
    return { status, reason, body: responseBody, ...(contentType === undefined ? {} : { contentType }) };
  }
}

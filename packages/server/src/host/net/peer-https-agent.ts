/**
 * HTTPS agent for calls from one cluster node to another node's API. Both sides present their API certificate
 * and verify the peer's against its fingerprint in cluster.json, so no CA is needed. No data is sent before
 * the server is verified.
 */
import { Agent } from 'node:https';
import type { Duplex } from 'node:stream';
import { connect } from 'node:tls';
import { textOf } from '@ryokan/api/errors.ts';
import { msg, type Text } from '@ryokan/api/text.ts';

export interface NodeAddress {
  readonly address: string;
  /** Fallback address on a second network, used if the first does not respond. */
  readonly address1?: string | undefined;
  /** API port. */
  readonly port: number;
  /** SHA-256 fingerprint of the API certificate. */
  readonly fingerprint: string;
}

/** Target of a call that the gateway forwards to another node. */
export interface Destination extends NodeAddress {
  /**
   * Forwarding token that identifies the caller (see cluster/rpc/forwarding-token.ts). Sent in the
   * `forwardingTokenHeader` header.
   */
  readonly pass: string;
  /** Connection timeout in ms. */
  readonly connectTimeout: number;
}

export const forwardingTokenHeader = 'ryokan-pass';

/** Certificate and key of the calling node, in PEM format. */
export interface NodeIdentity {
  readonly cert: string;
  readonly key: string;
}

/**
 * TLS server name (SNI) for connections between nodes. A gateway requests a client certificate only for this
 * name, because browsers that have one would prompt the user.
 */
export const nodeServerName = 'node.ryokan.internal';

/**
 * Thrown if no connection could be established because the node is down, unreachable or presents the wrong
 * certificate. Clients see status 595.
 */
export class ConnectError extends Error {}

export interface PeerHttpsAgentOptions {
  readonly identity?: NodeIdentity | undefined;
  /** Connection timeout in ms. */
  readonly connectTimeout: number;
  /** Reuse connections for later calls. */
  readonly keepAlive?: boolean;
}

/** Delay in ms before the second link is tried in parallel with the first. */
const fallbackDelayMs = 700;

export class PeerHttpsAgent extends Agent {
  constructor(
    private readonly node: NodeAddress,
    private readonly settings: PeerHttpsAgentOptions,
  ) {
    super({ keepAlive: settings.keepAlive ?? false, maxFreeSockets: 16 });
  }

  override createConnection(
    _options: unknown,
    done?: (error: Error | null, stream: Duplex) => void,
  ): undefined {
    const { address, address1 } = this.node;
    if (address1 === undefined) {
      this.open(address, (error, socket) => done?.(error, socket));
      return;
    }
    // Try the second link if the first fails or is slow, and use whichever connects first.
    let failed = 0;
    let isDone = false;
    const settle = (error: Error | null, socket: Duplex) => {
      if (isDone) return void (error ?? socket.destroy());
      if (error && ++failed < 2) return tryOther();
      isDone = true;
      clearTimeout(timer);
      done?.(error, socket);
    };
    let isTried = false;
    const tryOther = () => {
      if (isTried) return;
      isTried = true;
      this.open(address1, settle);
    };
    const timer = setTimeout(tryOther, fallbackDelayMs);
    this.open(address, settle);
  }

  private open(host: string, done: (error: Error | null, socket: Duplex) => void): void {
    const { port, fingerprint } = this.node;
    const { identity, connectTimeout } = this.settings;
    const socket = connect({
      host,
      port,
      servername: nodeServerName,
      cert: identity?.cert,
      key: identity?.key,
      // The certificate is verified by fingerprint below.
      rejectUnauthorized: false,
      ALPNProtocols: ['http/1.1'],
    });
    const fail = (cause: Error) => {
      clearTimeout(timer);
      done(new ConnectError(cause.message, { cause }), socket);
    };
    const timer = setTimeout(
      () => socket.destroy(new Error(`no answer within ${connectTimeout / 1000} s`)),
      connectTimeout,
    );
    socket.once('error', fail);
    socket.once('secureConnect', () => {
      const found = socket.getPeerCertificate().fingerprint256;
      if (found?.toUpperCase() !== fingerprint.toUpperCase())
        return void socket.destroy(
          new Error(`its certificate has the fingerprint ${found}, expected ${fingerprint}`),
        );
      clearTimeout(timer);
      socket.off('error', fail);
      socket.setNoDelay(true);
      done(null, socket);
    });
  }
}

export const unreachableText = (
  { address, port }: Pick<NodeAddress, 'address' | 'port'>,
  cause: unknown,
): Text => msg('cluster.nodeUnreachable')`The node at ${address}:${port} cannot be reached: ${textOf(cause)}`;

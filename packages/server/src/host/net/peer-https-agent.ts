/**
 * HTTPS agent for calls from one cluster node to another node's API. Both sides present their API certificate
 * and verify the peer's against its fingerprint in cluster.json, so no CA is needed. No data is sent before
 * the server is verified.
 */
import { Agent } from 'node:https';
import type { Duplex } from 'node:stream';
import { connect, createSecureContext, type SecureContext } from 'node:tls';
import { textOf } from '@ryokan/api/errors.ts';
import { nodeServerName, nodeWebServerName } from '@ryokan/api/host-port.ts';
import { msg, type Text } from '@ryokan/api/text.ts';
import { deadline } from '../../util/deadline.ts';

export interface NodeAddress {
  readonly address: string;
  /** Fallback address on a second network, used if the first does not respond. */
  readonly address1?: string | undefined;
  /** API port. */
  readonly port: number;
  /** SHA-256 fingerprint of the node's identity, or of the custom certificate that browsers see. */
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
 * Thrown if no connection could be established because the node is down, unreachable or presents the wrong
 * certificate. Clients see status 595.
 */
export class ConnectError extends Error {}

export interface PeerHttpsAgentOptions {
  readonly identity?: NodeIdentity | undefined;
  /** Connection timeout in ms. It is multiplied on a slow CPU. */
  readonly connectTimeout: number;
  /** Replaces `connectTimeout` once the node has accepted the TCP connection, which shows that it is up. */
  readonly handshakeTimeoutMs?: number;
  /** Reuse connections for later calls. */
  readonly keepAlive?: boolean;
}

/** Clients give up after 30 s, and should learn before then that a node is unreachable. */
const maxConnectTimeoutMs = 25_000;
/** Delay before the second link is tried in parallel with the first. */
const fallbackDelay = deadline(700, 'cpu');
/** How long the second link is tried first after it has won, so that only one connection suffers the delay. */
const avoidMs = 30_000;
const avoidedUntil = new Map<string, number>();

let lastContext: (Partial<NodeIdentity> & { readonly context: SecureContext }) | undefined;

/** A request about the cluster connects to all nodes at once, and loading the key for each would stall the daemon. */
export function secureContextOf({ cert, key }: Partial<NodeIdentity> = {}): SecureContext {
  if (!lastContext || lastContext.cert !== cert || lastContext.key !== key)
    // Without `ca`, the first connection of each process spends 40 ms on loading the public authorities.
    lastContext = { cert, key, context: createSecureContext({ cert, key, ca: [] }) };
  return lastContext.context;
}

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
    const isAvoided = performance.now() < (avoidedUntil.get(address) ?? 0);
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
      this.open(isAvoided ? address : address1, (error, socket) => {
        if (!error && !isDone) avoidedUntil.set(address, isAvoided ? 0 : performance.now() + avoidMs);
        settle(error, socket);
      });
    };
    const timer = setTimeout(tryOther, fallbackDelay.ms());
    this.open(isAvoided ? address1 : address, settle);
  }

  /**
   * A fingerprint that a user has copied from a browser belongs to the custom certificate, so a mismatch is followed by
   * a second attempt for that certificate. `identityFingerprint` is what the first attempt found.
   */
  private open(
    host: string,
    done: (error: Error | null, socket: Duplex) => void,
    identityFingerprint?: string,
  ): void {
    const { port, fingerprint } = this.node;
    const { identity, connectTimeout, handshakeTimeoutMs } = this.settings;
    const socket = connect({
      host,
      port,
      servername: identityFingerprint === undefined ? nodeServerName : nodeWebServerName,
      secureContext: secureContextOf(identity),
      // The certificate is verified by fingerprint below.
      rejectUnauthorized: false,
      ALPNProtocols: ['http/1.1'],
    });
    const fail = (cause: Error) => {
      clearTimeout(timer);
      done(new ConnectError(cause.message, { cause }), socket);
    };
    const failAfter = (timeoutMs: number) =>
      setTimeout(() => socket.destroy(new Error(`no answer within ${timeoutMs / 1000} s`)), timeoutMs);
    let timer = failAfter(Math.min(deadline(connectTimeout, 'cpu').ms(), maxConnectTimeoutMs));
    if (handshakeTimeoutMs !== undefined)
      socket.once('connect', () => {
        clearTimeout(timer);
        timer = failAfter(handshakeTimeoutMs);
      });
    socket.once('error', fail);
    socket.once('secureConnect', () => {
      const found = socket.getPeerCertificate().fingerprint256;
      const isExpected = found?.toUpperCase() === fingerprint.toUpperCase();
      if (!isExpected && identityFingerprint !== undefined)
        return void socket.destroy(
          new Error(`its certificate has the fingerprint ${identityFingerprint}, expected ${fingerprint}`),
        );
      clearTimeout(timer);
      if (!isExpected) {
        socket.off('error', fail).on('error', () => {});
        socket.destroy();
        return this.open(host, done, String(found));
      }
      socket.off('error', fail);
      socket.setNoDelay(true);
      done(null, socket);
    });
  }
}

export const unreachableText = (
  { address, port }: Pick<NodeAddress, 'address' | 'port'>,
  cause: unknown,
): Text => msg`[cluster.nodeUnreachable] the node at ${address}:${port} cannot be reached: ${textOf(cause)}`;

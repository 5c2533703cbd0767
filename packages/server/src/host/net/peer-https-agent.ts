/**
 * Connections from one node of a cluster to the API of another. Both ends show the certificate of their API, and know the
 * other's by its fingerprint in cluster.json: no authority has to vouch for it, and nothing is sent before it is known who
 * listens.
 */
import { Agent } from 'node:https';
import type { Duplex } from 'node:stream';
import { connect } from 'node:tls';
import { textOf } from '@ryokan/api/errors.ts';
import { msg, type Text } from '@ryokan/api/text.ts';

export interface NodeAddress {
  readonly address: string;
  /** In another network, for when the first one does not answer. */
  readonly address1?: string | undefined;
  /** Of its API. */
  readonly port: number;
  /** SHA-256 of the certificate of its API. */
  readonly fingerprint: string;
}

/** Where the gateway sends a call that another node answers. */
export interface Destination extends NodeAddress {
  /** Says on whose behalf, see cluster/rpc/forwarding-token.ts; shown in the header `passHeader`. */
  readonly pass: string;
  /** Milliseconds until a connection must stand. */
  readonly connectTimeout: number;
}

export const passHeader = 'ryokan-pass';

/** PEM texts of the node that calls. */
export interface NodeIdentity {
  readonly cert: string;
  readonly key: string;
}

/**
 * What nodes call each other in the TLS handshake. Only where it is named a gateway asks for a client's certificate: browsers
 * that have one would bother people with a dialog.
 */
export const nodeServerName = 'node.ryokan.internal';

/** No connection came about: the node is off, cut off, or another one. Clients know it as status 595. */
export class ConnectError extends Error {}

export interface NodeAgentOptions {
  readonly identity?: NodeIdentity | undefined;
  /** Milliseconds until a connection must stand. */
  readonly connectTimeout: number;
  /** Keeps connections for the next call. */
  readonly keepAlive?: boolean;
}

/** Milliseconds after which the second link is tried beside the first. */
const firstLinkTime = 700;

export class NodeAgent extends Agent {
  constructor(
    private readonly node: NodeAddress,
    private readonly settings: NodeAgentOptions,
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
    // The second link gets its turn when the first has failed or is slow; who answers first is used.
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
    const timer = setTimeout(tryOther, firstLinkTime);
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
      // Checked below, by its fingerprint.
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

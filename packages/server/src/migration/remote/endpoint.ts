/**
 * Client for the target cluster of a remote migration. Makes API calls and opens WebSocket connections to
 * tunnel sockets.
 */
import { lookup } from 'node:dns/promises';
import { isIP } from 'node:net';
import type { Duplex } from 'node:stream';
import { RyokanError } from '@ryokan/api/errors.ts';
import { urlHost } from '@ryokan/api/host-port.ts';
import { msg } from '@ryokan/api/text.ts';
import type { WebSocket } from 'ws';
import { fetchTrustedFingerprint } from '../../cluster/join-client.ts';
import { requestNode } from '../../cluster/rpc/node-request.ts';
import { type EgressPolicy, egressConnectOptions, isEgressAllowed } from '../../host/net/egress-policy.ts';
import { type NodeAddress, PeerHttpsAgent } from '../../host/net/peer-https-agent.ts';
import type { Peer } from '../../transfer/peer-watch.ts';

const defaultPort = 8006;
const connectTimeoutMs = 10_000;
const callTimeoutMs = 60_000;
/** Maximum message size that gateways accept. */
const maxMessageBytes = 64 * 1024;

export interface EndpointOptions {
  readonly host: string;
  readonly port: number;
  /** API token in the form `USER@REALM!ID=SECRET`. */
  readonly token: string;
  readonly fingerprint: string | undefined;
}

/**
 * Parses `host=…,apitoken=…`, where the token itself contains equals signs. Throws 'parameter' if the host or
 * token is missing or malformed.
 */
export function parseEndpoint(text: string): EndpointOptions {
  const values = new Map(
    text.split(',').map((part) => {
      const at = part.indexOf('=');
      return [part.slice(0, at), part.slice(at + 1)] as const;
    }),
  );
  const host = values.get('host');
  const token = values.get('apitoken')?.replace(/^PVEAPIToken[= ]/, '');
  if (!host || !token || !/^[^!=]+![^!=]+=.+$/.test(token))
    throw new RyokanError(
      'parameter',
      msg`[remote.endpoint] target-endpoint needs a host and an API token: host=ADDRESS,apitoken=PVEAPIToken=USER@REALM!ID=SECRET`,
    );
  const port = Number(values.get('port') ?? defaultPort);
  return { host, port, token, fingerprint: values.get('fingerprint') };
}

export class RemoteCluster {
  private readonly sockets = new Set<WebSocket>();

  private constructor(
    private readonly node: NodeAddress,
    private readonly token: string,
  ) {}

  /** Rejects with 'forbidden' if the caller is not allowed to connect this node to the host. */
  static async open(
    { host, port, token, fingerprint }: EndpointOptions,
    reach: EgressPolicy,
  ): Promise<RemoteCluster> {
    const address = await addressOf(host, reach);
    const known = fingerprint ?? (await fetchTrustedFingerprint(host, port));
    return new RemoteCluster({ address, port, fingerprint: known }, token);
  }

  get peer(): Peer {
    const { address, port } = this.node;
    return { name: address, addresses: [address], port };
  }

  /** Closes all tunnel sockets without waiting for the other side, which makes their readers and writers fail. */
  disconnect(): void {
    for (const socket of this.sockets) socket.terminate();
  }

  async call<T>(
    method: 'GET' | 'POST',
    path: string,
    params: Readonly<Record<string, string>> = {},
  ): Promise<T> {
    const query = new URLSearchParams(params).toString();
    const isPost = method === 'POST';
    const { status, reason, body } = await requestNode(this.node, {
      method,
      url: `/api2/json${path}${isPost || query === '' ? '' : `?${query}`}`,
      headers: {
        ...this.headers,
        ...(isPost ? { 'Content-Type': 'application/x-www-form-urlencoded' } : {}),
      },
      body: isPost ? Buffer.from(query) : undefined,
      timeout: callTimeoutMs,
    });
    if (status === 200) return (JSON.parse(body.toString('utf8')) as { data: T }).data;
    throw new RyokanError(
      'failed',
      msg`[remote.refused] the other cluster has refused: ${reasonOf(body) ?? reason}`,
    );
  }

  /** Opens a byte stream to a socket in the remote cluster. */
  async connect(path: string, params: Readonly<Record<string, string>>): Promise<Duplex> {
    const { address, port } = this.node;
    const host = urlHost(address);
    const url = `wss://${host}:${port}/api2/json${path}?${new URLSearchParams(params)}`;
    // Loaded on first use, because it would take memory in the daemon and in each worker.
    const ws = await import('ws');
    const socket = new ws.WebSocket(url, 'binary', {
      agent: new PeerHttpsAgent(this.node, { connectTimeout: connectTimeoutMs }),
      headers: this.headers,
      perMessageDeflate: false,
    });
    this.sockets.add(socket);
    await new Promise<void>((resolve, reject) => {
      socket.once('open', resolve);
      socket.once('error', (cause) =>
        reject(
          new RyokanError('failed', msg`[remote.noTunnel] the tunnel could not be opened: ${cause.message}`),
        ),
      );
    });
    const stream = ws.createWebSocketStream(socket);
    // Readers and writers handle the error when they notice that the stream has closed.
    stream.on('error', () => {});
    return stream;
  }

  private get headers() {
    return { Authorization: `PVEAPIToken=${this.token}` };
  }
}

/** Writes data in chunks that are small enough for gateways. Resolves when the stream is ready for more. */
export async function writeInTunnelChunks(stream: Duplex, bytes: Buffer): Promise<void> {
  for (let at = 0; at < bytes.length; at += maxMessageBytes)
    await new Promise<void>((resolve, reject) => {
      if (stream.destroyed) return reject(new Error('the tunnel was closed'));
      stream.write(bytes.subarray(at, at + maxMessageBytes), (error) => (error ? reject(error) : resolve()));
    });
}

async function addressOf(host: string, reach: EgressPolicy): Promise<string> {
  egressConnectOptions(host, reach);
  if (isIP(host) !== 0) return host;
  const found = (await lookup(host, { all: true })).find(({ address }) => isEgressAllowed(address, reach));
  if (found) return found.address;
  throw new RyokanError(
    'forbidden',
    msg`[remote.outOfReach] you are not allowed to connect this node to '${host}'`,
  );
}

function reasonOf(body: Buffer): string | undefined {
  try {
    const { message, errors } = JSON.parse(body.toString('utf8')) as {
      readonly message?: string;
      readonly errors?: Readonly<Record<string, string>>;
    };
    const details = Object.entries(errors ?? {}).map(([key, text]) => `${key}: ${text}`);
    return [message?.trim(), details.join('; ')].filter(Boolean).join(' ') || undefined;
  } catch {
    return undefined;
  }
}

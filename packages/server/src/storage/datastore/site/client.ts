/** Calls the API of another site. Its certificate is pinned, and each response is limited in size and checked. */

import { X509Certificate } from 'node:crypto';
import type { AgentOptions, IncomingMessage } from 'node:http';
import type { Socket } from 'node:net';
import type { DetailedPeerCertificate } from 'node:tls';
import { encodeParams, fillPath, type Params } from '@ryokan/api/client.ts';
import { messageOf, RyokanError } from '@ryokan/api/errors.ts';
import { nodeServerName, splitHostPort } from '@ryokan/api/host-port.ts';
import { isLoopback, parseIp } from '@ryokan/api/ip-address.ts';
import { type Method, type ParamsOf, type ResultOf, siteTokenScheme } from '@ryokan/api/method.ts';
import { msg } from '@ryokan/api/text.ts';
import type { catalog } from '../../../config-store/catalog/catalog.ts';
import { CertificateError, explainConnectionError } from '../../../host/net/connection-error.ts';
import { Connector, type Target } from '../../../host/net/connector.ts';
import { firstConnection } from '../../../host/net/sockets.ts';
import { printable } from '../../../util/text/printable.ts';
import { conform } from './conform.ts';

export type SiteLink = NonNullable<ReturnType<typeof catalog.siteLink.read>>;

/** The parts of a method definition that a request needs. */
type Operation = Pick<Method, 'verb' | 'path'>;

/** Also covers the largest chunk, which has 16 MiB and a header. */
const maxResponseBytes = 32 * 1024 ** 2;
const connectTimeoutMs = 7000;
const silenceTimeoutMs = 30_000;
/** The head start of each address over the next. */
const addressDelayMs = 500;

/** Connects to the first node of a site that responds. */
class SiteConnector extends Connector {
  /** The address of the last connection. It is tried first. */
  address: string | undefined;

  constructor(
    private readonly link: () => SiteLink,
    pool: AgentOptions,
  ) {
    const { address: server, port } = splitHostPort(link().addresses[0] ?? '');
    super({ server, port }, pool);
  }

  override open(signal = new AbortController().signal): Promise<Socket> {
    const link = this.link();
    const known = [...new Set([...link.addresses, ...link.nodeAddresses])];
    const attempts = known
      .toSorted((a, b) => Number(b === this.address) - Number(a === this.address))
      .map((address) => async (stop: AbortSignal, startNext: (delayMs: number) => void) => {
        startNext(addressDelayMs);
        const socket = await new Connector(targetOf(link, address)).open(stop);
        if (!stop.aborted) this.address = address;
        return socket;
      });
    return firstConnection(attempts, signal, ([first]) => first);
  }
}

function targetOf(link: SiteLink, hostPort: string): Target {
  const { address: server, port } = splitHostPort(hostPort);
  // A reported address must not lead to a service on this host, unless the site itself is there.
  const isChosen = link.addresses.includes(hostPort) || link.addresses.every(isOnThisHost);
  return {
    server,
    port,
    connectTimeoutMs,
    reach: isChosen ? 'any' : 'network',
    isPinned: (certificate) => isPinned(link, certificate),
    // Under this name, a node presents the certificate of its own authority instead of a custom one.
    ...(link.type === 'ryokan' ? { serverName: nodeServerName, isPinStrict: true } : {}),
  };
}

function isOnThisHost(hostPort: string): boolean {
  const ip = parseIp(splitHostPort(hostPort).address);
  return ip !== undefined && isLoopback(ip);
}

function isPinned({ pins, authority }: SiteLink, peer: DetailedPeerCertificate): boolean {
  if (pins.includes(peer.fingerprint256)) return true;
  const issuer: DetailedPeerCertificate | undefined = peer.issuerCertificate;
  const pinned = issuer && pins.includes(issuer.fingerprint256) ? issuer.raw : authority;
  return pinned !== undefined && new X509Certificate(peer.raw).verify(new X509Certificate(pinned).publicKey);
}

/** Every method rejects with 'unavailable' if a later attempt may succeed. */
export class SiteClient {
  private readonly connector: SiteConnector;

  /** `link` is read for each connection, because a site's addresses and certificates change. */
  constructor(
    readonly site: string,
    private readonly link: () => SiteLink,
    pool: AgentOptions = {},
  ) {
    this.connector = new SiteConnector(link, pool);
  }

  /** The address that has last responded. */
  get address(): string | undefined {
    return this.connector.address;
  }

  async call<M extends Operation & Pick<Method, 'params' | 'returns'>>(
    method: M,
    params: ParamsOf<M & Method>,
    signal?: AbortSignal,
  ): Promise<ResultOf<M & Method>> {
    const body = await this.download(method, params as Params, signal);
    try {
      return conform(method.returns, JSON.parse(body.toString('utf8')).data) as ResultOf<M & Method>;
    } catch (cause) {
      throw this.invalidResponse(cause instanceof SyntaxError ? 'not JSON' : messageOf(cause));
    }
  }

  /** Returns the body of a successful response. */
  async download({ verb, path: template }: Operation, params: Params, signal?: AbortSignal): Promise<Buffer> {
    const { path, rest } = fillPath(template, params);
    const fields = encodeParams(rest).toString();
    const hasBody = verb === 'POST' || verb === 'PUT';
    const { type, token } = this.link();
    const request = {
      method: verb,
      path: `/api2/json${path}${hasBody || fields === '' ? '' : `?${fields}`}`,
      headers: {
        authorization: `${type === 'pve' ? 'PVEAPIToken' : siteTokenScheme}=${token}`,
        ...(hasBody && {
          'content-type': 'application/x-www-form-urlencoded',
          'content-length': fields.length,
        }),
      },
      body: hasBody ? fields : undefined,
      signal,
      silenceTimeoutMs,
    };
    const { status, body } = await this.connector
      .send(request)
      .then(async (response) => ({ status: response.statusCode ?? 0, body: await readBody(response) }))
      .catch((cause: unknown) => Promise.reject(this.connectionError(cause, signal)));
    if (!body) throw this.invalidResponse('too large');
    if (status !== 200) throw this.refusal(status, body);
    return body;
  }

  invalidResponse(reason: string): RyokanError {
    return new RyokanError(
      'failed',
      msg`[site.invalidResponse] site '${this.site}' sent an invalid response (${reason}). Check its address, and update both sites`,
    );
  }

  private connectionError(cause: unknown, signal: AbortSignal | undefined): RyokanError {
    if (cause instanceof CertificateError)
      return new RyokanError(
        'state',
        msg`[site.wrongCertificate] the server at the address of site '${this.site}' was rejected: ${cause.message}. Check the address. If the site was reinstalled, add it again`,
        { cause },
      );
    const reason = explainConnectionError(signal?.aborted ? signal.reason : cause);
    return new RyokanError(
      'unavailable',
      msg`[site.unreachable] site '${this.site}' cannot be reached: ${reason}`,
      { cause },
    );
  }

  /** The code of the other site is not passed on, because 'unauthenticated' would end the user's session here. */
  private refusal(status: number, body: Buffer): RyokanError {
    if (status === 401)
      return new RyokanError(
        'state',
        msg`[site.tokenRejected] site '${this.site}' rejects the token or pairing code. It may be revoked, used or expired. Get a new one there`,
      );
    const reason = printable(messageIn(body) ?? `HTTP ${status}`, 500).trim();
    const isTemporary = status === 429 || status === 502 || status === 503 || status >= 590;
    return new RyokanError(
      isTemporary ? 'unavailable' : 'failed',
      msg`[site.refused] site '${this.site}' reports: ${reason}`,
    );
  }
}

function messageIn(body: Buffer): string | undefined {
  try {
    const { message } = JSON.parse(body.toString('utf8'));
    return typeof message === 'string' ? message : undefined;
  } catch {
    return undefined;
  }
}

/** Returns undefined if the body is too large. */
async function readBody(response: IncomingMessage): Promise<Buffer | undefined> {
  if (response.statusCode === 101) response.socket.destroy();
  const parts: Buffer[] = [];
  let length = 0;
  for await (const part of response as AsyncIterable<Buffer>) {
    length += part.length;
    if (length > maxResponseBytes) return undefined;
    parts.push(part);
  }
  return Buffer.concat(parts, length);
}

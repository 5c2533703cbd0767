/**
 * API client for Proxmox Backup Server. Handles certificate verification, authentication and API requests.
 * Backup data is transferred through session.ts.
 */
import type { Duplex } from 'node:stream';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { RyokanError, textOf } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { CertificateError } from '../../../host/net/connection-error.ts';
import { Connector, type Target } from '../../../host/net/connector.ts';

export type BackupServer = Pick<Target, 'server' | 'port' | 'fingerprint'>;

export interface BackupServerLogin {
  /**
   * User name with realm (`backup@pbs`) or API token ID (`backup@pbs!node`). For a token, `password` holds
   * the secret.
   */
  readonly username: string;
  readonly password: string;
}

export interface ServerCall {
  readonly method?: 'GET' | 'POST' | 'PUT' | 'DELETE';
  readonly query?: Readonly<Record<string, string | number | undefined>>;
  readonly form?: Readonly<Record<string, string>>;
  readonly body?: Buffer;
}

/** The timeout of proxmox-backup-client. Listing a large datastore on hard disks takes this long. */
const responseTimeoutMs = 120_000;
const maxResponseBytes = 64 * 1024 ** 2;
/** Tickets are valid for two hours. They are cached for one hour. */
const ticketCacheMs = 3_600_000;

/** Error for a request that the server answered with an HTTP error status. */
export class BackupServerHttpError extends Error {
  constructor(
    readonly status: number,
    readonly text: string,
  ) {
    super(`${status} ${text.trim().slice(0, 300)}`);
  }
}

export class BackupServerApi {
  private readonly connector: Connector;
  private ticket: { readonly headers: Record<string, string>; readonly until: number } | undefined;

  constructor(
    readonly target: BackupServer,
    private readonly login: BackupServerLogin,
  ) {
    this.connector = new Connector(target);
  }

  /**
   * Sends an API request. Rejects with a RyokanError that contains the server's error message or the
   * connection failure.
   */
  async call<T>(path: string, call: ServerCall = {}): Promise<T> {
    try {
      return await this.send<T>(path, call, await this.headers());
    } catch (cause) {
      throw serverError(this.target, cause);
    }
  }

  /**
   * Returns the authentication headers. For a password login, requests a ticket first unless one is cached.
   */
  async headers(): Promise<Record<string, string>> {
    const { username, password } = this.login;
    if (username.includes('!'))
      return { Authorization: `PBSAPIToken=${username}:${encodeURIComponent(password)}` };
    if (this.ticket && this.ticket.until > performance.now()) return this.ticket.headers;
    const session = await this.send<{ ticket: string; CSRFPreventionToken?: string }>(
      '/access/ticket',
      { method: 'POST', form: { username, password } },
      {},
    );
    const headers = {
      Cookie: `PBSAuthCookie=${encodeURIComponent(session.ticket)}`,
      ...(session.CSRFPreventionToken ? { CSRFPreventionToken: session.CSRFPreventionToken } : {}),
    };
    this.ticket = { headers, until: performance.now() + ticketCacheMs };
    return headers;
  }

  /** Opens a connection, upgrades it to `protocol` and returns the socket. */
  async upgrade(path: string, protocol: string): Promise<Duplex> {
    const headers = { ...(await this.headers()), Connection: 'Upgrade', Upgrade: protocol };
    const response = await this.request('GET', path, headers);
    if (response.statusCode !== 101)
      throw new BackupServerHttpError(response.statusCode ?? 0, await readBody(response));
    const { socket } = response;
    // HTTP/2 takes over the socket handle, so let the pending write of the request complete first.
    await nextTurn();
    return socket;
  }

  private async send<T>(
    path: string,
    { method = 'GET', query = {}, form, body }: ServerCall,
    headers: Readonly<Record<string, string>>,
  ): Promise<T> {
    const content = form ? Buffer.from(new URLSearchParams(form).toString()) : body;
    const type = form ? 'application/x-www-form-urlencoded' : 'application/octet-stream';
    const described = content && { 'Content-Type': type, 'Content-Length': String(content.length) };
    const response = await this.request(method, path + queryOf(query), { ...headers, ...described }, content);
    const text = await readBody(response);
    if (response.statusCode !== 200) throw new BackupServerHttpError(response.statusCode ?? 0, text);
    return dataOf<T>(text);
  }

  private request(method: string, path: string, headers: Readonly<Record<string, string>>, body?: Buffer) {
    const silenceTimeoutMs = responseTimeoutMs;
    return this.connector.send({ method, path: `/api2/json${path}`, headers, body, silenceTimeoutMs });
  }
}

export function queryOf(values: Readonly<Record<string, string | number | undefined>>): string {
  const present = Object.entries(values).flatMap(([key, value]) =>
    value === undefined ? [] : [[key, String(value)] as [string, string]],
  );
  return present.length === 0 ? '' : `?${new URLSearchParams(present)}`;
}

/** Parses a response body of the form `{"data": …}` and returns `data`. */
export function dataOf<T>(text: string): T {
  try {
    return (JSON.parse(text) as { data: T }).data;
  } catch {
    throw new Error('its answer is not that of a Proxmox Backup Server');
  }
}

async function readBody(response: AsyncIterable<Buffer>): Promise<string> {
  const parts: Buffer[] = [];
  let length = 0;
  for await (const part of response) {
    length += part.length;
    if (length > maxResponseBytes) throw new Error('its answer is too long');
    parts.push(part);
  }
  return Buffer.concat(parts).toString('utf8');
}

export function serverError({ server }: BackupServer, cause: unknown): RyokanError {
  if (cause instanceof RyokanError) return cause;
  const isMissing = cause instanceof BackupServerHttpError && cause.status === 404;
  return new RyokanError(
    isMissing ? 'not-found' : 'failed',
    cause instanceof BackupServerHttpError && cause.status === 401
      ? msg`[storage.backupServerLogin] the backup server ${server} does not accept the login. Check the user name, which needs a realm, and the password`
      : msg`[storage.backupServer] the backup server ${server} answered: ${textOf(cause)}`,
    { cause },
  );
}

/** Returns true if the error from `serverError` means that the request may succeed on a new connection. */
export function isConnectionFailure(error: unknown): boolean {
  if (!(error instanceof RyokanError)) return false;
  const { cause } = error;
  if (cause instanceof CertificateError) return false;
  // A reverse proxy answers with these statuses while the server restarts.
  return !(cause instanceof BackupServerHttpError) || [502, 503, 504].includes(cause.status);
}

/** Returns true if the error from `serverError` means that another task of the server has locked the snapshot. */
export const isLockFailure = (error: unknown): boolean =>
  error instanceof RyokanError &&
  error.cause instanceof BackupServerHttpError &&
  /locked by another operation|possibly running or in use|unable to acquire .*lock/i.test(
    error.cause.message,
  );

/** Returns the server's response behind an error from `serverError`. */
export const responseOf = (error: unknown): BackupServerHttpError | undefined =>
  error instanceof RyokanError && error.cause instanceof BackupServerHttpError ? error.cause : undefined;

export const isPermissionFailure = (error: unknown): boolean => responseOf(error)?.status === 403;

/** The server reports ENOSPC and EDQUOT by name or by number. */
export const isServerFull = (error: unknown): boolean =>
  /ENOSPC|EDQUOT|\(os error (28|122)\)/.test(responseOf(error)?.text ?? '');

/**
 * Returns true if the server reports that a file or directory does not exist. It answers 400 for every failed read,
 * so only the text tells this from an I/O error. The last pattern is that of a datastore on S3.
 */
export function isMissingOnServer(error: unknown): boolean {
  const { status, text = '' } = responseOf(error) ?? {};
  const missing = /\(os error 2\)|ENOENT|^(cannot find|unable to access) chunk with digest/;
  return status === 404 || (status === 400 && missing.test(text));
}

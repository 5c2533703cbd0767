/** Client for the API of a Proxmox VE cluster. Credentials are sent only after the certificate has been verified. */
import { RyokanError, textOf } from '@ryokan/api/errors.ts';
import { urlHost } from '@ryokan/api/host-port.ts';
import { type Static, type TSchema, Type } from '@ryokan/api/schema/types.ts';
import { type AnyText, msg } from '@ryokan/api/text.ts';
import { errorCode } from '../../host/files.ts';
import { type EgressResponse, egressRequest } from '../../host/net/egress-request.ts';
import { inspectJson } from '../../host/records/json-record.ts';
import { waitUntil } from '../../util/wait-until.ts';

export interface ApiLogin {
  readonly server: string;
  readonly port: number;
  /** A user, or the ID of an API token whose secret is `password`. */
  readonly username: string;
  readonly password: string;
  /** Without it, the certificate must come from a trusted authority. */
  readonly fingerprint: string | undefined;
}

type Verb = 'GET' | 'POST' | 'PUT' | 'DELETE';
type Strings = Readonly<Record<string, string>>;

/** A ticket is valid for two hours, and a copy can take longer. */
const ticketRenewalMs = 3_600_000;
const ticketSchema = Type.Object({
  ticket: Type.String(),
  CSRFPreventionToken: Type.Optional(Type.String()),
  NeedTFA: Type.Optional(Type.Unknown()),
});
const taskSchema = Type.Object({ status: Type.String(), exitstatus: Type.Optional(Type.String()) });

export const unreachableError = (server: string, reason: AnyText): RyokanError =>
  new RyokanError('unavailable', msg`[pveSource.unreachable] the connection to ${server} failed: ${reason}`);

export const invalidResponseError = (reason: AnyText): RyokanError =>
  new RyokanError('failed', msg`[pveSource.invalidResponse] the source sent an invalid response: ${reason}`);

export function parseResponse<Schema extends TSchema>(schema: Schema, text: string): Static<Schema> {
  const { value, damage } = inspectJson<unknown>(schema, text);
  if (damage) throw invalidResponseError(damage);
  return value as Static<Schema>;
}

export class PveApi {
  private session: { readonly headers: Promise<Strings>; readonly since: number } | undefined;
  /** Set once the credentials are rejected. They are not sent again, which could lock the account. */
  private rejection: RyokanError | undefined;

  constructor(
    private readonly login: ApiLogin,
    readonly signal: AbortSignal,
  ) {}

  /** An API token of root@pam is not root. */
  get isRoot(): boolean {
    return this.login.username === 'root@pam';
  }

  get<Schema extends TSchema>(schema: Schema, path: string, params: Strings = {}): Promise<Static<Schema>> {
    return this.call(schema, 'GET', path, params);
  }

  async put(path: string, params: Strings): Promise<void> {
    await this.call(Type.Unknown(), 'PUT', path, params);
  }

  /** Starts a task on `node` and waits for it. Throws 'failed' unless it succeeds. */
  async runTask(node: string, verb: Verb, path: string, params: Strings = {}): Promise<void> {
    const upid = await this.call(Type.String(), verb, path, params);
    const { exitstatus = 'unknown' } = await waitUntil(
      async () => {
        const task = await this.get(taskSchema, `/nodes/${node}/tasks/${encodeURIComponent(upid)}/status`);
        return task.status === 'stopped' && task;
      },
      { intervalMs: 200, maxIntervalMs: 2000, signal: this.signal },
    );
    if (!/^(?:OK$|WARNINGS)/.test(exitstatus)) throw requestError(`${verb} ${path}`, exitstatus);
  }

  private async call<Schema extends TSchema>(
    schema: Schema,
    verb: Verb,
    path: string,
    params: Strings,
  ): Promise<Static<Schema>> {
    const response = await this.send(verb, path, params, await this.authenticate());
    return dataOf(schema, `${verb} ${path}`, response);
  }

  /** Concurrent calls share one login. */
  private authenticate(): Promise<Strings> {
    if (this.session && performance.now() - this.session.since < ticketRenewalMs) return this.session.headers;
    const headers = this.logIn().catch((error: unknown) => {
      this.session = undefined;
      throw error;
    });
    this.session = { headers, since: performance.now() };
    return headers;
  }

  private async logIn(): Promise<Strings> {
    const { username, password } = this.login;
    if (username.includes('!')) return { Authorization: `PVEAPIToken=${username}=${password}` };
    const response = await this.send('POST', '/access/ticket', { username, password }, {});
    const {
      ticket,
      CSRFPreventionToken = '',
      NeedTFA,
    } = dataOf(ticketSchema, 'POST /access/ticket', response);
    if (!NeedTFA) return { Cookie: `PVEAuthCookie=${encodeURIComponent(ticket)}`, CSRFPreventionToken };
    this.rejection = new RyokanError(
      'failed',
      msg`[pveSource.twoFactor] ${username} uses two-factor authentication. Enter the ID of an API token as the user name and its secret as the password, and add an SSH key`,
    );
    throw this.rejection;
  }

  private async send(method: Verb, path: string, params: Strings, headers: Strings): Promise<EgressResponse> {
    if (this.rejection) throw this.rejection;
    const { server, port, username, fingerprint } = this.login;
    const encoded = new URLSearchParams(params).toString();
    const hasBody = method === 'POST' || method === 'PUT';
    const query = hasBody || encoded === '' ? '' : `?${encoded}`;
    const response = await egressRequest(`https://${urlHost(server)}:${port}/api2/json${path}${query}`, {
      method,
      headers: hasBody ? { ...headers, 'Content-Type': 'application/x-www-form-urlencoded' } : headers,
      body: hasBody ? encoded : undefined,
      reach: 'any',
      fingerprint,
      timeoutMs: 60_000,
      maxBodyBytes: 16 * 1024 ** 2,
      signal: this.signal,
    }).catch((error: unknown) => {
      this.signal.throwIfAborted();
      throw connectionError(server, error);
    });
    if (response.status === 401) {
      this.rejection = new RyokanError(
        'failed',
        msg`[pveSource.loginRejected] ${server} rejected the login of ${username}. Check the user name and password, and connect the source again`,
      );
      throw this.rejection;
    }
    // Statuses from 595 on mean that this node cannot reach the node of the guest.
    const isCutOff = Buffer.byteLength(response.body) < Number(response.headers['content-length']);
    if (response.status > 501 || isCutOff)
      throw unreachableError(server, `${response.status} ${response.statusText}`);
    return response;
  }
}

function connectionError(server: string, error: unknown): RyokanError {
  const code = error instanceof Error && error.cause ? errorCode(error.cause) : '';
  if (!/CERT|UNABLE_TO_VERIFY/.test(code)) return unreachableError(server, textOf(error));
  return new RyokanError(
    'failed',
    msg`[pveSource.wrongCertificate] the certificate of ${server} is not the confirmed one. Check its fingerprint, and connect the source again`,
  );
}

function dataOf<Schema extends TSchema>(
  schema: Schema,
  request: string,
  response: EgressResponse,
): Static<Schema> {
  // Proxmox VE puts its error message into the status line.
  if (response.status !== 200) throw requestError(request, `${response.status} ${response.statusText}`);
  const envelope: TSchema = Type.Object({ data: schema });
  return (parseResponse(envelope, response.body) as { data: Static<Schema> }).data;
}

const requestError = (request: string, reason: string): RyokanError =>
  new RyokanError(
    'failed',
    msg`[pveSource.requestFailed] ${request} failed at the source: ${reason.slice(0, 500)}`,
  );

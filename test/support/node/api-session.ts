/**
 * Authenticated client for the REST API of a node. It uses either a ticket, like the Web UI, or an API token.
 */
import { createReadStream } from 'node:fs';
import { stat } from 'node:fs/promises';
import { basename } from 'node:path';
import { Readable } from 'node:stream';
import {
  type Envelope,
  formOf,
  HttpClient,
  jsonOf,
  multipartOf,
  type Parameters,
  type TestResponse,
} from './http-client.ts';
import { waitFor } from './wait.ts';

/** Thrown when an API call returns a status other than 200. */
export class CallError extends Error {
  readonly status: number;
  readonly reason: string;
  readonly errors: Readonly<Record<string, string>>;
  constructor(call: string, response: TestResponse, envelope: Partial<Envelope<unknown>>) {
    const detail = envelope.errors ? ` ${JSON.stringify(envelope.errors)}` : '';
    super(`${call}: ${response.status} ${response.reason}${detail}`);
    this.name = 'CallError';
    this.status = response.status;
    this.reason = response.reason;
    this.errors = envelope.errors ?? {};
  }
}

export type Verb = 'GET' | 'POST' | 'PUT' | 'DELETE';

export interface TaskEnd {
  readonly upid: string;
  /** `OK`, `WARNINGS: N` or the error message. */
  readonly exitstatus: string;
  readonly log: readonly string[];
}

export class ApiSession {
  readonly client: HttpClient;
  #headers: Readonly<Record<string, string>>;
  readonly #logInAgain: (() => Promise<ApiSession>) | undefined;

  /** `logInAgain` is used if a call needs a recent login, so that long tests behave like short ones. */
  constructor(
    url: string,
    headers: Readonly<Record<string, string>>,
    logInAgain?: () => Promise<ApiSession>,
  ) {
    this.#logInAgain = logInAgain;
    this.client = new HttpClient(url);
    this.#headers = headers;
  }

  /** Authentication headers, for requests that are sent with another client. */
  get headers(): Readonly<Record<string, string>> {
    return this.#headers;
  }

  /** Sends a request to `path` below /api2/json. Returns the response regardless of its status. */
  async request(verb: Verb, path: string, parameters: Parameters = {}): Promise<TestResponse> {
    const response = await this.#send(verb, path, parameters);
    if (!this.#logInAgain || !response.reason.includes('needs a login within')) return response;
    const fresh = await this.#logInAgain();
    fresh.close();
    this.#headers = fresh.headers;
    return this.#send(verb, path, parameters);
  }

  #send(verb: Verb, path: string, parameters: Parameters): Promise<TestResponse> {
    const form = formOf(parameters);
    const inBody = verb === 'POST' || verb === 'PUT';
    return this.client.send(`/api2/json${path}${!inBody && form !== '' ? `?${form}` : ''}`, {
      method: verb,
      headers: {
        ...this.#headers,
        ...(inBody ? { 'Content-Type': 'application/x-www-form-urlencoded' } : {}),
      },
      ...(inBody ? { body: form } : {}),
    });
  }

  /** Calls `path` and returns the `data` field. Rejects with `CallError` unless the status is 200. */
  async call<T = unknown>(verb: Verb, path: string, parameters?: Parameters): Promise<T> {
    const response = await this.request(verb, path, parameters);
    if (response.status === 200) return jsonOf<T>(response).data;
    const isJson = /json/.test(response.headers['content-type'] ?? '');
    throw new CallError(`${verb} ${path}`, response, isJson ? jsonOf<T>(response) : {});
  }

  get<T = unknown>(path: string, parameters?: Parameters): Promise<T> {
    return this.call<T>('GET', path, parameters);
  }

  /** Calls a method that returns a UPID and waits for the task. Rejects unless the task ends with OK. */
  async run(verb: Verb, path: string, parameters?: Parameters, timeout = 60): Promise<TaskEnd> {
    const end = await this.waitForTask(await this.call<string>(verb, path, parameters), timeout);
    if (end.exitstatus !== 'OK') {
      throw new Error(`${verb} ${path}: task ended with '${end.exitstatus}':\n${end.log.join('\n')}`);
    }
    return end;
  }

  /** Waits until a task has finished, successfully or not. `timeout` is in seconds. */
  async waitForTask(upid: string, timeout = 60): Promise<TaskEnd> {
    const node = upid.split(':')[1] ?? '';
    const path = `/nodes/${node}/tasks/${encodeURIComponent(upid)}`;
    const exitstatus = await waitFor(
      async () => {
        const status = await this.get<{ status: string; exitstatus?: string }>(`${path}/status`);
        return status.status === 'stopped' ? (status.exitstatus ?? 'no exit status') : undefined;
      },
      { timeout, every: 100, what: `the end of task ${upid}` },
    );
    const log = await this.get<ReadonlyArray<{ t: string }>>(`${path}/log`, { limit: 500 });
    return { upid, exitstatus, log: log.map((line) => line.t) };
  }

  /** Uploads a buffer as a file. Returns the response, which contains the UPID or an error. */
  async upload(
    path: string,
    fileName: string,
    content: Buffer,
    fields: Readonly<Record<string, string>>,
  ): Promise<TestResponse> {
    const { contentType, body } = multipartOf(fields, { field: 'filename', fileName, content });
    return this.client.send(`/api2/json${path}`, {
      method: 'POST',
      headers: { ...this.#headers, 'Content-Type': contentType },
      body,
    });
  }

  /** Uploads a local file as a stream. Returns the response, which contains the UPID or an error. */
  async uploadFile(
    path: string,
    file: string,
    fields: Readonly<Record<string, string>>,
    fileName = basename(file),
  ): Promise<TestResponse> {
    const mark = Buffer.from('content of the file');
    const { contentType, body } = multipartOf(fields, { field: 'filename', fileName, content: mark });
    const at = body.indexOf(mark);
    const [head, tail] = [body.subarray(0, at), body.subarray(at + mark.length)];
    const { size } = await stat(file);
    return this.client.send(`/api2/json${path}`, {
      method: 'POST',
      headers: {
        ...this.#headers,
        'Content-Type': contentType,
        'Content-Length': String(head.length + size + tail.length),
      },
      body: Readable.from(concatStream(head, createReadStream(file), tail)),
      timeout: 300_000,
    });
  }

  close(): void {
    this.client.close();
  }
}

async function* concatStream(
  head: Buffer,
  file: AsyncIterable<Buffer>,
  tail: Buffer,
): AsyncGenerator<Buffer> {
  yield head;
  yield* file;
  yield tail;
}

/** Logs in with a password. The returned session sends the ticket and the CSRF token. */
export async function logIn(url: string, username: string, password: string): Promise<ApiSession> {
  const anonymous = new ApiSession(url, {});
  try {
    const ticket = await anonymous.call<{ ticket: string; CSRFPreventionToken: string }>(
      'POST',
      '/access/ticket',
      {
        username,
        password,
      },
    );
    return new ApiSession(
      url,
      {
        Cookie: `PVEAuthCookie=${ticket.ticket}`,
        CSRFPreventionToken: ticket.CSRFPreventionToken,
      },
      () => logIn(url, username, password),
    );
  } finally {
    anonymous.close();
  }
}

/** Creates a session from an API token of the form `user@realm!id=secret`. */
export function tokenSession(url: string, token: string): ApiSession {
  return new ApiSession(url, { Authorization: `PVEAPIToken=${token}` });
}

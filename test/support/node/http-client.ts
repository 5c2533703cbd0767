/**
 * Minimal HTTPS client for tests. It returns the raw status, reason phrase, headers and body that API clients
 * depend on, without interpreting them. Certificates are not verified, because test nodes sign their own.
 */
import type { IncomingHttpHeaders } from 'node:http';
import { Agent, request } from 'node:https';
import type { Readable } from 'node:stream';
import { pipeline } from 'node:stream/promises';

export interface TestResponse {
  readonly status: number;
  /** Reason phrase of the status line. */
  readonly reason: string;
  readonly headers: IncomingHttpHeaders;
  readonly body: Buffer;
}

export interface Envelope<T> {
  readonly data: T;
  readonly message?: string;
  readonly errors?: Readonly<Record<string, string>>;
  readonly total?: number;
}

export interface RequestOptions {
  readonly method?: string;
  readonly headers?: Readonly<Record<string, string>>;
  readonly body?: Buffer | string | Readable;
  /** Request timeout in ms. Defaults to 60 s. */
  readonly timeout?: number;
}

/** Request parameters. An array is sent as a repeated key, and a boolean as 1 or 0. */
export type Parameters = Readonly<Record<string, string | number | boolean | readonly string[] | undefined>>;

/** Client for a single origin, with keep-alive connections. */
export class HttpClient {
  readonly url: string;
  readonly #agent = new Agent({ keepAlive: true, rejectUnauthorized: false });

  /** `url` is the origin: scheme, host and port. */
  constructor(url: string) {
    this.url = url;
  }

  /** Sends a request. Resolves for any status code, and rejects only if no response arrives. */
  send(path: string, options: RequestOptions = {}): Promise<TestResponse> {
    return new Promise((resolve, reject) => {
      const message = request(
        new URL(path, this.url),
        {
          agent: this.#agent,
          method: options.method ?? 'GET',
          headers: { ...lengthHeader(options.body), ...options.headers },
          timeout: options.timeout ?? 60_000,
        },
        (response) => {
          const chunks: Buffer[] = [];
          response.on('data', (chunk: Buffer) => chunks.push(chunk));
          response.on('error', reject);
          response.on('end', () =>
            resolve({
              status: response.statusCode ?? 0,
              reason: response.statusMessage ?? '',
              headers: response.headers,
              body: Buffer.concat(chunks),
            }),
          );
        },
      );
      message.on('error', reject);
      message.on('timeout', () =>
        message.destroy(new Error(`no answer to ${options.method ?? 'GET'} ${path}`)),
      );
      const { body } = options;
      if (body === undefined || typeof body === 'string' || Buffer.isBuffer(body)) message.end(body);
      // The server may reject an upload early and close the request mid-body. That is not a failure, so
      // ignore the pipeline error.
      else pipeline(body, message).catch(() => {});
    });
  }

  close(): void {
    this.#agent.destroy();
  }
}

function lengthHeader(body: RequestOptions['body']): Record<string, string> {
  if (typeof body === 'string' || Buffer.isBuffer(body))
    return { 'Content-Length': String(Buffer.byteLength(body)) };
  return {};
}

export function formOf(parameters: Parameters): string {
  const form = new URLSearchParams();
  for (const [name, value] of Object.entries(parameters)) {
    if (value === undefined) continue;
    for (const item of Array.isArray(value) ? value : [value]) form.append(name, textOf(item));
  }
  return form.toString();
}

const textOf = (value: unknown): string =>
  typeof value === 'boolean' ? String(Number(value)) : String(value);

/** Parses the response body as JSON. Throws a descriptive error if it is not valid JSON. */
export function jsonOf<T>(httpResponse: TestResponse): Envelope<T> {
  const text = httpResponse.body.toString('utf8');
  try {
    return JSON.parse(text) as Envelope<T>;
  } catch {
    throw new Error(
      `${httpResponse.status} ${httpResponse.reason}: the body is no JSON: ${text.slice(0, 200)}`,
    );
  }
}

export interface FilePart {
  /** Form field name. The public API uses `filename` for uploads. */
  readonly field: string;
  readonly fileName: string;
  readonly content: Buffer;
}

/** Builds a multipart/form-data body with the fields first and the file last, as API clients send it. */
export function multipartOf(fields: Readonly<Record<string, string>>, file?: FilePart): MultipartBody {
  const boundary = 'ryokan-test-boundary-7MA4YWxkTrZu0gW';
  const parts: Buffer[] = Object.entries(fields).map(([name, value]) =>
    Buffer.from(`--${boundary}\r\nContent-Disposition: form-data; name="${name}"\r\n\r\n${value}\r\n`),
  );
  if (file) {
    const head =
      `--${boundary}\r\nContent-Disposition: form-data; name="${file.field}"; filename="${file.fileName}"\r\n` +
      'Content-Type: application/octet-stream\r\n\r\n';
    parts.push(Buffer.from(head), file.content, Buffer.from('\r\n'));
  }
  parts.push(Buffer.from(`--${boundary}--\r\n`));
  return { contentType: `multipart/form-data; boundary=${boundary}`, body: Buffer.concat(parts) };
}

export interface MultipartBody {
  readonly contentType: string;
  readonly body: Buffer;
}

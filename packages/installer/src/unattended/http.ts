/** HTTP requests of an unattended installation: the answer, the first-boot script and the webhook. */
import type { IncomingMessage } from 'node:http';
import { messageOf } from '@ryokan/api/errors.ts';
import { CertificateError } from '@ryokan/server/host/net/connection-error.ts';
import { requestUrl } from '@ryokan/server/host/net/connector.ts';
import { maxFileBytes } from './settings.ts';

export interface HttpRequest {
  readonly url: string;
  /** SHA-256 fingerprint of a certificate that no known authority has signed, with or without colons. */
  readonly fingerprint?: string;
  /** The request is a POST if this is set. */
  readonly json?: unknown;
  readonly headers?: Readonly<Record<string, string>>;
}

export interface Retrying {
  say(line: string): void;
  sleep(milliseconds: number): Promise<void>;
}

const maxAttempts = 8;
const retryDelayMs = 5000;
const responseTimeoutMs = 60_000;
const maxRedirects = 5;

/** Repeating the request would not help. */
class PermanentError extends Error {}

export const isHttpUrl = (url: string): boolean =>
  URL.canParse(url) && /^https?:$/.test(new URL(url).protocol);

/** Returns the colon-separated form, or undefined if the text is not a SHA-256 fingerprint. */
export function normalizeFingerprint(text: string): string | undefined {
  const digits = text.replaceAll(':', '').toLowerCase();
  return /^[0-9a-f]{64}$/.test(digits) ? digits.match(/../g)?.join(':') : undefined;
}

/** Omits the password and the query, which may be secret. */
export const displayUrl = (url: string): string =>
  isHttpUrl(url) ? new URL(url).origin + new URL(url).pathname : url;

/** Returns the body of the response. Retries while the network or the server is not ready. */
export async function fetchWithRetries(request: HttpRequest, { say, sleep }: Retrying): Promise<Buffer> {
  for (let attempt = 1; ; attempt++) {
    try {
      return await fetchOnce(request, maxRedirects);
    } catch (error) {
      const message = `the request to ${displayUrl(request.url)} failed: ${messageOf(error)}`;
      const isPermanent = error instanceof PermanentError || error instanceof CertificateError;
      if (isPermanent || attempt === maxAttempts) throw new Error(message, { cause: error });
      say(`${message}. Trying again (${attempt + 1} of ${maxAttempts}).`);
      await sleep(retryDelayMs);
    }
  }
}

async function fetchOnce(request: HttpRequest, redirectsLeft: number): Promise<Buffer> {
  if (!isHttpUrl(request.url)) throw new PermanentError('the URL must start with http:// or https://');
  const url = new URL(request.url);
  const response = await send(url, request);
  const { statusCode = 0, statusMessage, headers } = response;
  if (statusCode >= 200 && statusCode < 300) return readBody(response);
  response.destroy();
  // A POST is not redirected, because it carries a token.
  if (statusCode < 400 && headers.location && request.json === undefined && redirectsLeft > 0) {
    const target = new URL(headers.location, url);
    if (url.protocol === 'https:' && target.protocol !== 'https:')
      throw new PermanentError('the server redirects from HTTPS to an unencrypted URL');
    return fetchOnce({ ...request, url: target.href }, redirectsLeft - 1);
  }
  const isTemporary = statusCode >= 500 || statusCode === 408 || statusCode === 429;
  throw new (isTemporary ? Error : PermanentError)(`the server returned ${statusCode} ${statusMessage}`);
}

function send(url: URL, { fingerprint, json, headers }: HttpRequest): Promise<IncomingMessage> {
  return requestUrl(url, {
    method: json === undefined ? 'GET' : 'POST',
    headers: {
      ...(json === undefined ? {} : { 'content-type': 'application/json; charset=utf-8' }),
      ...headers,
    },
    signal: AbortSignal.timeout(responseTimeoutMs),
    body: json === undefined ? undefined : JSON.stringify(json),
    fingerprint: fingerprint && (normalizeFingerprint(fingerprint) ?? fingerprint),
  });
}

async function readBody(response: IncomingMessage): Promise<Buffer> {
  const chunks: Buffer[] = [];
  let length = 0;
  for await (const chunk of response as AsyncIterable<Buffer>) {
    length += chunk.length;
    if (length > maxFileBytes) throw new PermanentError('the response is larger than 1 MiB');
    chunks.push(chunk);
  }
  return Buffer.concat(chunks);
}

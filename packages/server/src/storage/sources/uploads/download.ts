/**
 * Downloads files over HTTP and HTTPS with limits on redirects, size and idle time. Certificates are verified
 * by default.
 */
import type { Hash } from 'node:crypto';
import { open } from 'node:fs/promises';
import type { IncomingMessage } from 'node:http';
import { Transform, type TransformCallback } from 'node:stream';
import { pipeline } from 'node:stream/promises';
import { readableSize } from '@ryokan/api/display/readable-size.ts';
import { messageOf, RyokanError } from '@ryokan/api/errors.ts';
import { msg, type Text } from '@ryokan/api/text.ts';
import { errorCode } from '../../../host/files.ts';
import { CertificateError } from '../../../host/net/connection-error.ts';
import { requestUrl } from '../../../host/net/connector.ts';
import type { EgressPolicy } from '../../../host/net/egress-policy.ts';
import { asDiskFullError } from './staging.ts';

export interface FetchOptions {
  /** Defaults to true. */
  readonly verifyCertificates?: boolean;
  readonly signal?: AbortSignal;
  /**
   * Restricts the addresses that may be contacted, including redirect targets. By default, any address is
   * allowed.
   */
  readonly reach?: EgressPolicy;
  /** The datacenter option `http_proxy`. */
  readonly proxy?: string | undefined;
  /** Idle timeout in ms. Defaults to one minute. */
  readonly idleTimeoutMs?: number;
  /** A caller that sets this asks for another mirror itself. */
  readonly onRedirect?: () => void;
}

export interface DownloadOptions extends FetchOptions {
  /** Path of the file to create. It must not exist yet, unless `resumeAt` is set. */
  readonly target: string;
  /**
   * Size of the part that `target` already has. The file is overwritten if the server cannot continue there. The
   * caller must verify the whole file, because `hash` gets only the new bytes.
   */
  readonly resumeAt?: number;
  /** Maximum download size in bytes. */
  readonly maxBytes: number;
  readonly hash?: Hash;
  /**
   * Called with the final URL after redirects (without credentials) and the size, if the server reports it.
   */
  readonly onStart?: (url: string, size: number | undefined) => void;
  readonly onProgress?: (done: number, size: number | undefined) => void;
}

export interface UrlMetadata {
  readonly filename?: string;
  /** Size in bytes. */
  readonly size?: number;
  readonly mimetype?: string;
}

const maxRedirects = 10;
const maxMirrors = 4;

/**
 * Downloads a URL to a new file and returns its size in bytes. Rejects with 'failed' on network or server
 * errors, and with 'no-space' if the file is too large. On failure, the caller must remove any partial file.
 */
export async function download(url: string, options: DownloadOptions): Promise<number> {
  const { resumeAt } = options;
  const { response, url: reached } = await openUrl(url, 'GET', options, resumeAt);
  const offset = response.statusCode === 200 ? 0 : (resumeAt ?? 0);
  const length = contentLength(response);
  const size = length === undefined ? undefined : offset + length;
  try {
    // The file has no bytes beyond the offset.
    if (response.statusCode === 416) return offset;
    if (size !== undefined && size > options.maxBytes) throw tooLargeError(size, options.maxBytes);
    options.onStart?.(withoutPassword(reached), size);
    const resumeFlag = offset > 0 ? 'a' : 'w';
    const file = await open(options.target, resumeAt === undefined ? 'wx' : resumeFlag, 0o600);
    const meter = new Meter(offset, size, options);
    await pipeline(response, meter, file.createWriteStream({ flush: true }), signalOf(options));
    return meter.done;
  } catch (error) {
    throw toDownloadError(url, error, options);
  } finally {
    response.destroy();
  }
}

/**
 * Returns the file name, size and MIME type of a URL without downloading it. Rejects with the same errors as
 * `download`.
 */
export async function queryUrl(url: string, options: FetchOptions = {}): Promise<UrlMetadata> {
  const opened = await openUrl(url, 'HEAD', options).catch(async (error: unknown) => {
    // Signed URLs are often valid only for GET.
    if (error instanceof BadStatus && [403, 405, 501].includes(error.status))
      return openUrl(url, 'GET', options);
    throw error;
  });
  const { response, url: reached } = opened;
  response.destroy();
  const filename = fileNameOf(response.headers['content-disposition'], reached);
  const size = contentLength(response);
  const mimetype = response.headers['content-type']?.split(';')[0]?.trim();
  return {
    ...(filename ? { filename } : {}),
    ...(size === undefined ? {} : { size }),
    ...(mimetype ? { mimetype } : {}),
  };
}

/** Stream that counts and hashes the downloaded bytes and enforces the size limit. */
class Meter extends Transform {
  constructor(
    public done: number,
    private readonly size: number | undefined,
    private readonly options: DownloadOptions,
  ) {
    super({ highWaterMark: 1024 * 1024 });
  }

  override _transform(chunk: Buffer, _encoding: BufferEncoding, callback: TransformCallback): void {
    this.done += chunk.length;
    if (this.done > this.options.maxBytes) {
      callback(tooLargeError(this.done, this.options.maxBytes));
      return;
    }
    this.options.hash?.update(chunk);
    this.options.onProgress?.(this.done, this.size);
    callback(null, chunk);
  }

  override _flush(callback: TransformCallback): void {
    const short = this.size !== undefined && this.done < this.size;
    callback(short ? new Error(`the transfer ended after ${this.done} of ${this.size} bytes`) : null);
  }
}

class BadStatus extends RyokanError {
  constructor(
    readonly status: number,
    url: URL,
    reason: string,
  ) {
    super(
      'failed',
      msg`[storage.downloadStatus] the server responded with '${status} ${reason}' to ${withoutPassword(url)}`,
    );
  }
}

/** Some publishers redirect each request to a random mirror, so asking again gets past one that is down or outdated. */
async function openUrl(text: string, method: 'GET' | 'HEAD', options: FetchOptions, offset = 0) {
  for (let attempt = 1; ; attempt++) {
    let wasRedirected = false;
    const onRedirect =
      options.onRedirect ??
      (() => {
        wasRedirected = true;
      });
    try {
      return await followRedirects(text, method, { ...options, onRedirect }, offset);
    } catch (error) {
      const isFailure = error instanceof RyokanError && error.code === 'failed';
      if (!wasRedirected || !isFailure || attempt === maxMirrors || options.signal?.aborted) throw error;
    }
  }
}

/** Sends a request and follows redirects. Throws unless the final response has status 200, or answers the range from `offset`. */
async function followRedirects(
  text: string,
  method: 'GET' | 'HEAD',
  options: FetchOptions,
  offset: number,
): Promise<{ response: IncomingMessage; url: URL }> {
  let url = parseUrl(text);
  for (let hops = 0; hops <= maxRedirects; hops++) {
    const response = await send(url, method, options, offset).catch((error: unknown) => {
      throw toDownloadError(text, error, options);
    });
    const { statusCode = 0, headers } = response;
    if (statusCode === 200 || (offset > 0 && [206, 416].includes(statusCode))) return { response, url };
    response.destroy();
    if (![301, 302, 303, 307, 308].includes(statusCode) || headers.location === undefined) {
      throw new BadStatus(statusCode, url, response.statusMessage ?? '');
    }
    options.onRedirect?.();
    url = parseUrl(headers.location, url);
  }
  throw new RyokanError(
    'failed',
    msg`[storage.tooManyRedirects] ${withoutPassword(url)} redirects more than ${maxRedirects} times`,
  );
}

function parseUrl(text: string, base?: URL): URL {
  let url: URL;
  try {
    url = new URL(text, base);
  } catch {
    throw new RyokanError('failed', msg`[storage.invalidUrl] '${text.slice(0, 200)}' is not a valid URL`);
  }
  if (url.protocol !== 'http:' && url.protocol !== 'https:') {
    throw new RyokanError(
      'failed',
      msg`[storage.urlProtocol] only HTTP and HTTPS are supported, not '${url.protocol}'`,
    );
  }
  return url;
}

function send(
  url: URL,
  method: 'GET' | 'HEAD',
  options: FetchOptions,
  offset: number,
): Promise<IncomingMessage> {
  const { verifyCertificates = true, signal, idleTimeoutMs = 60_000, reach, proxy } = options;
  const headers = {
    accept: '*/*',
    'accept-encoding': 'identity',
    ...(offset > 0 ? { range: `bytes=${offset}-` } : {}),
  };
  return requestUrl(url, {
    method,
    headers,
    reach,
    proxy,
    signal,
    skipVerification: !verifyCertificates,
    connectTimeoutMs: idleTimeoutMs,
    silenceTimeoutMs: idleTimeoutMs,
  });
}

const unknownHost = msg`[storage.serverUnknown] the name of the server cannot be resolved`;
const reasons: Readonly<Record<string, Text>> = {
  ECONNREFUSED: msg`[storage.connectionRefused] the server refuses connections`,
  // Also reported when the connection closes in the middle of the body.
  ECONNRESET: msg`[storage.connectionClosed] the server closed the connection`,
  ETIMEDOUT: msg`[storage.serverTimeout] the server does not respond`,
  ENOTFOUND: unknownHost,
  EAI_AGAIN: unknownHost,
};

function toDownloadError(url: string, error: unknown, { signal }: FetchOptions): unknown {
  if (error instanceof RyokanError || signal?.aborted) return error;
  const code = errorCode(error);
  const reason =
    error instanceof CertificateError
      ? msg`[storage.serverUntrusted] the certificate of the server could not be verified (${code})`
      : (reasons[code] ?? (messageOf(error) || code));
  const text = msg`[storage.downloadFailed] download of ${withoutPassword(url)} failed: ${reason}`;
  return asDiskFullError(error) ?? new RyokanError('failed', text, { cause: error });
}

function tooLargeError(size: number, maxBytes: number): RyokanError {
  return new RyokanError(
    'no-space',
    msg`[storage.downloadTooLarge] the file has ${readableSize(size)} or more, but only ${readableSize(maxBytes)} are free on the storage or in your quota`,
  );
}

const signalOf = ({ signal }: FetchOptions): { signal?: AbortSignal } => (signal ? { signal } : {});

function contentLength({ headers }: IncomingMessage): number | undefined {
  const size = Number(headers['content-length'] ?? Number.NaN);
  return Number.isSafeInteger(size) && size >= 0 ? size : undefined;
}

/** Returns the URL without credentials, so that it is safe to log. */
export function withoutPassword(url: URL | string): string {
  try {
    const shown = new URL(url);
    shown.username = '';
    shown.password = '';
    return shown.href;
  } catch {
    return String(url).slice(0, 200);
  }
}

/**
 * Returns the file name from the Content-Disposition header (RFC 6266), or otherwise the last segment of the
 * URL path.
 */
function fileNameOf(disposition: string | undefined, url: URL): string | undefined {
  const encoded = /filename\*\s*=\s*(?:utf-8|iso-8859-1)'[^']*'([^;\s]+)/i.exec(disposition ?? '')?.[1];
  const plain = /filename\s*=\s*(?:"((?:\\.|[^"\\])*)"|([^;\s]+))/i.exec(disposition ?? '');
  const given = encoded ?? plain?.[1]?.replace(/\\(.)/g, '$1') ?? plain?.[2] ?? url.pathname;
  const last = decode(given).split(/[/\\]/).at(-1);
  return last || undefined;
}

function decode(text: string): string {
  try {
    return decodeURIComponent(text);
  } catch {
    return text;
  }
}

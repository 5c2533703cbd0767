/**
 * Client for reading, writing, listing and deleting objects in an S3-compatible service. Requests are signed
 * with Signature Version 4:
 * https://docs.aws.amazon.com/AmazonS3/latest/API/sig-v4-authenticating-requests.html
 */

import { createHash } from 'node:crypto';
import type { IncomingHttpHeaders } from 'node:http';
import { finished } from 'node:stream/promises';
import { messageOf, RyokanError } from '@ryokan/api/errors.ts';
import { msg, type Text } from '@ryokan/api/text.ts';
import { CertificateError } from '../../../host/net/connection-error.ts';
import { Connector, targetOf } from '../../../host/net/connector.ts';
import { retryAfterMs } from '../../../host/net/retry-after.ts';
import { Backoff, type RetryPolicy, transferRetries } from '../backoff.ts';
import { archiveClassOf, parseError, parseListPage, type StoredObject } from './responses.ts';

export interface Bucket {
  /** URL such as `https://s3.example.com`, including the port if it is not the default. */
  readonly endpoint: string;
  readonly bucket: string;
  readonly region: string;
  readonly accessKey: string;
  readonly secretKey: string;
  /** Puts the bucket name in the host name instead of the path. */
  readonly isVirtualHosted?: boolean;
  /** SHA-256 fingerprint of a certificate that this host does not trust. */
  readonly fingerprint?: string | undefined;
  /** URL of an HTTP proxy. */
  readonly proxy?: string | undefined;
}

/** Backend of an object-based datastore, either a bucket or a directory on another node. */
export interface ObjectStore {
  /** Returns undefined if the object does not exist. With `firstBytes`, the rest of the object may be left out. */
  get(key: string, firstBytes?: number): Promise<Buffer | undefined>;
  /** Returns false if the object does not exist, is archived or is shorter than `minBytes`. */
  has(key: string, minBytes?: number): Promise<boolean>;
  put(key: string, data: Buffer): Promise<void>;
  /** `beforeAttempt` runs before the request and each of its retries, and throws to cancel them. */
  remove(key: string, beforeAttempt?: () => void): Promise<void>;
  /** Returns all objects whose keys start with `prefix`, sorted by key. */
  list(prefix: string): Promise<StoredObject[]>;
  /** Like `list`, for more objects than fit in memory. */
  listPages(prefix: string): AsyncIterable<StoredObject[]>;
}

interface S3Request {
  readonly method: string;
  readonly key: string;
  readonly query?: Readonly<Record<string, string>>;
  /** These headers are not signed. */
  readonly headers?: Readonly<Record<string, string>>;
  readonly body?: Buffer;
  readonly beforeAttempt?: (() => void) | undefined;
}

interface S3Response {
  readonly status: number;
  readonly headers: IncomingHttpHeaders;
  readonly body: Buffer;
}

const responseTimeoutMs = 60_000;
/** Transient errors that S3 reports with status 400 or 409. */
const transientCodes = ['RequestTimeout', 'SlowDown', 'OperationAborted'];
/**
 * At 30 ms per request, this is about 2,000 requests per second, where Amazon S3 allows 3,500 writes and 5,500 reads.
 * Callers wait for the backoff of a throttled request before they send another, so the rate drops with throttling.
 */
export const maxConcurrentRequests = 64;

/**
 * Percent-encodes everything except letters, digits and `-._~`. Keys are encoded segment by segment to keep
 * their slashes.
 */
const uriEncode = (text: string): string =>
  encodeURIComponent(text).replace(/[!'()*]/g, (char) => `%${char.charCodeAt(0).toString(16).toUpperCase()}`);

export class S3Client implements ObjectStore {
  private readonly url: URL;
  private readonly connector: Connector;

  constructor(
    private readonly target: Bucket,
    private readonly retries: RetryPolicy = transferRetries,
  ) {
    this.url = new URL(target.endpoint);
    if (target.isVirtualHosted) {
      const hostname = `${target.bucket}.${this.url.hostname}`;
      // The setter ignores an invalid name, and requests would then name no bucket at all.
      this.url.hostname = hostname;
      if (this.url.hostname !== hostname)
        throw this.failure(
          msg`[storage.bucketHostName] '${hostname}' is not a valid host name. Turn off 'virtual-hosted'`,
        );
    }
    const { fingerprint, proxy } = target;
    const pool = { keepAlive: true, maxSockets: maxConcurrentRequests };
    this.connector = new Connector({ ...targetOf(this.url), fingerprint, proxy }, pool);
  }

  /** Returns undefined if the object does not exist. */
  async get(key: string, firstBytes?: number): Promise<Buffer | undefined> {
    const result = await (firstBytes === undefined
      ? this.send({ method: 'GET', key }, [200, 404])
      : this.send({ method: 'GET', key, headers: { Range: `bytes=0-${firstBytes - 1}` } }, [200, 206, 404]));
    if (result.status !== 404) return result.body;
    // A missing bucket is an error. It does not prove that the object is missing.
    if (parseError(result.body).code === 'NoSuchBucket') throw this.failure(reasonOf(result));
    return undefined;
  }

  async has(key: string, minBytes = 0): Promise<boolean> {
    const headers = await this.headers(key);
    if (!headers || archiveClassOf(headers) !== undefined) return false;
    return Number(headers['content-length'] ?? minBytes) >= minBytes;
  }

  /** Returns undefined if the object does not exist. */
  async headers(key: string): Promise<IncomingHttpHeaders | undefined> {
    const { status, headers } = await this.send({ method: 'HEAD', key }, [200, 404]);
    return status === 200 ? headers : undefined;
  }

  /** Returns a configuration of the bucket, or the error document if it has none. */
  async configuration(name: 'lifecycle' | 'versioning'): Promise<Buffer> {
    return (await this.send({ method: 'GET', key: '', query: { [name]: '' } }, [200, 404])).body;
  }

  async put(key: string, data: Buffer): Promise<void> {
    await this.send({ method: 'PUT', key, body: data }, [200, 201, 204]);
  }

  async remove(key: string, beforeAttempt?: () => void): Promise<void> {
    await this.send({ method: 'DELETE', key, beforeAttempt }, [200, 204, 404]);
  }

  /** Returns all objects whose keys start with `prefix`, sorted by key. */
  async list(prefix: string): Promise<StoredObject[]> {
    const found: StoredObject[] = [];
    for await (const page of this.listPages(prefix)) for (const object of page) found.push(object);
    return found;
  }

  async *listPages(prefix: string): AsyncGenerator<StoredObject[]> {
    for (let token: string | undefined = ''; token !== undefined;) {
      const next: Record<string, string> = token === '' ? {} : { 'continuation-token': token };
      const query = { 'list-type': '2', 'encoding-type': 'url', prefix, ...next };
      const page = parseListPage((await this.send({ method: 'GET', key: '', query }, [200])).body);
      // Reject an incomplete listing. Garbage collection would treat the omitted objects as deleted.
      if (!page || page.next === token)
        throw this.failure(msg`[storage.bucketListIncomplete] the list of objects is incomplete`);
      yield page.objects;
      token = page.next;
    }
  }

  /**
   * Sends a request and retries if the connection fails or the service is busy. All requests are idempotent.
   */
  private async send(request: S3Request, expected: readonly number[]): Promise<S3Response> {
    for (const backoff = new Backoff(this.retries); ;) {
      request.beforeAttempt?.();
      const result = await this.sendOnce(request).catch(async (error: unknown) => {
        if (!(error instanceof CertificateError) && (await backoff.wait())) return undefined;
        throw this.failure(messageOf(error), error);
      });
      if (!result) continue;
      if (expected.includes(result.status) && !isForeignNotFound(result)) return result;
      if (!isTransient(result) || !(await backoff.wait(retryAfterMs(result.headers['retry-after']))))
        throw this.failure(reasonOf(result), undefined, isRefusal(result) ? { refused: request.method } : {});
    }
  }

  private failure(reason: string | Text, cause?: unknown, context: Record<string, string> = {}): RyokanError {
    const { bucket } = this.target;
    return new RyokanError('failed', msg`[storage.bucket] the bucket '${bucket}' cannot be used: ${reason}`, {
      cause,
      context,
    });
  }

  private async sendOnce({
    method,
    key,
    query = {},
    headers,
    body = Buffer.alloc(0),
  }: S3Request): Promise<S3Response> {
    const { bucket, isVirtualHosted } = this.target;
    const path = `${isVirtualHosted ? '' : `/${uriEncode(bucket)}`}/${key.split('/').map(uriEncode).join('/')}`;
    const search = Object.entries(query)
      .map(([name, value]) => `${uriEncode(name)}=${uriEncode(value)}`)
      .sort()
      .join('&');
    const pathAndQuery = search === '' ? path : `${path}?${search}`;
    const response = await this.connector.send({
      method,
      path: pathAndQuery,
      headers: {
        ...headers,
        ...(await this.signedHeaders(method, pathAndQuery, body)),
        'Content-Length': String(body.length),
      },
      body,
      silenceTimeoutMs: responseTimeoutMs,
    });
    const parts: Buffer[] = [];
    await finished(response.on('data', (part: Buffer) => parts.push(part)));
    return { status: response.statusCode ?? 0, headers: response.headers, body: Buffer.concat(parts) };
  }

  private async signedHeaders(method: string, path: string, body: Buffer) {
    const { default: aws4 } = await import('aws4');
    const { region, accessKey: accessKeyId, secretKey: secretAccessKey } = this.target;
    // Given the body itself, aws4 would add the content type of a form.
    const headers = { 'X-Amz-Content-Sha256': createHash('sha256').update(body).digest('hex') };
    const request = { service: 's3', region, host: this.url.host, method, path, headers };
    return aws4.sign(request, { accessKeyId, secretAccessKey }).headers;
  }
}

/** A reverse proxy may answer with its own 404 page while the service is down. That says nothing about the object. */
const isForeignNotFound = ({ status, body }: S3Response): boolean =>
  status === 404 && body.length > 0 && parseError(body).code === '';

/** 501 means that the service does not implement the request, and 507 that it is full. */
const isTransient = ({ status, body }: S3Response): boolean =>
  (status >= 500 && status !== 501 && status !== 507) ||
  status === 408 ||
  status === 429 ||
  transientCodes.includes(parseError(body).code);

/** Services report an exhausted quota with one of these statuses, and with no common code. */
const isRefusal = (response: S3Response): boolean =>
  [400, 403, 409, 413, 507].includes(response.status) && !isTransient(response);

/** Returns true if the service works but has refused a write, as it does when the bucket is full. */
export const isWriteRefused = (error: unknown): boolean =>
  error instanceof RyokanError && error.context.refused === 'PUT';

function reasonOf({ status, body }: S3Response): string {
  const { code, message } = parseError(body);
  return `${status} ${code} ${message}`.trim();
}

/**
 * Builds HTTP responses with the envelope, status and reason phrase that clients of the public API expect.
 */
import type { Duplex } from 'node:stream';
import { errorBody } from '@ryokan/api/error-body.ts';
import { httpStatus, RyokanError } from '@ryokan/api/errors.ts';
import { viewerFile } from '@ryokan/api/schema/viewer-file.ts';
import type { StreamSource } from '../host/ipc/stream-source.ts';
import type { Destination } from '../host/net/peer-https-agent.ts';
import { PictureReply, Reply, type ReplyHeaders, SerializedReply } from './handler-table.ts';

export interface HttpReply extends ReplyHeaders {
  readonly status: number;
  /** HTTP reason phrase, a single line of printable ASCII. Older clients show it as the error message. */
  readonly reason: string;
  readonly body: Buffer;
  readonly contentType?: string;
  /** Delays the response to slow down brute-force attempts. */
  readonly delayed?: boolean;
  readonly stream?: StreamSource;
  /** Seconds after which the caller may retry. */
  readonly retryAfter?: number;
  /** Token for a console connection on the relay socket. */
  readonly relay?: string;
  /** The stream from another node, for a request of the CLI that opens one. */
  readonly socket?: Duplex;
  /** Tells the gateway to forward the request to another node. */
  readonly forward?: Destination;
  readonly fileName?: string | undefined;
  /** Warning about the content of a download, in printable ASCII. It is sent as a header. */
  readonly warning?: string | undefined;
  /** Name of a spool file to send instead of the body. The file is deleted after it is sent. */
  readonly file?: string;
  /**
   * Key under which the gateway may cache the body, because it will be sent again. See
   * host/ipc/response-cache.ts.
   */
  readonly keepAs?: string | undefined;
}

const viewerFileType = 'application/x-virt-viewer;charset=UTF-8';

export const jsonType = 'application/json;charset=UTF-8';

/** Builds a success response. */
export function success(result: unknown, format: string): HttpReply {
  if (format === 'spiceconfig')
    return { ...ok(Buffer.from(viewerFile(result))), contentType: viewerFileType };
  if (result instanceof PictureReply) {
    if (format === 'png') return { ...ok(result.png), contentType: 'image/png' };
    return success({ filename: result.filename }, format);
  }
  if (result instanceof Reply && result.headers !== undefined) {
    const { data, extra, headers } = result;
    return { ...success(new Reply(data, extra), format), ...headers };
  }
  if (!(result instanceof SerializedReply)) return ok(Buffer.from(JSON.stringify(envelope(result, format))));
  if (format === 'json') return { ...ok(result.body), keepAs: result.name };
  const { data } = JSON.parse(result.body.toString('utf8')) as { data: unknown };
  return ok(Buffer.from(JSON.stringify(envelope(data, format))));
}

const ok = (body: Buffer): HttpReply => ({ status: 200, reason: 'OK', contentType: jsonType, body });

function envelope(result: unknown, format: string): object {
  const { data, extra } = result instanceof Reply ? result : { data: result, extra: {} };
  return { ...(format === 'extjs' ? { success: 1 } : {}), data: data ?? null, ...extra };
}

/**
 * Builds an error response. A 401 for an unauthenticated request has an empty body, while a failed login
 * returns the JSON that clients parse.
 */
export function failure(error: unknown, format: string, options: { emptyBody?: boolean } = {}): HttpReply {
  const status = httpStatus(error);
  const { message, ...more } = errorBody(error);
  const reason = reasonPhrase(message);
  if (options.emptyBody) return { status, reason, body: Buffer.alloc(0), delayed: status === 401 };
  const envelope = { data: null, message: message.endsWith('\n') ? message : `${message}\n`, ...more };
  if (format === 'extjs') {
    const body = Buffer.from(JSON.stringify({ success: 0, status, ...envelope }));
    return { status: 200, reason: 'OK', contentType: jsonType, body, delayed: status === 401 };
  }
  const body = Buffer.from(JSON.stringify(envelope));
  return { status, reason, contentType: jsonType, body, delayed: status === 401, ...retryAfter(error) };
}

const retryAfter = (error: unknown): Pick<HttpReply, 'retryAfter'> =>
  error instanceof RyokanError && error.code === 'too-many'
    ? { retryAfter: Number(error.context.seconds) }
    : {};

/** Returns the first non-empty line of a message, sanitized and truncated for the HTTP status line. */
export function reasonPhrase(message: string): string {
  const line = message.split('\n').find((candidate) => candidate.trim() !== '') ?? 'Error';
  return line.replace(/[^\x20-\x7e]/g, '?').slice(0, 512);
}

/**
 * Handles HTTP on the public port with the same rules as the Proxmox VE API server: HTTP/1.1 with reason
 * phrases, four methods, no chunked request bodies and small size limits. Requests under /api2 go to the
 * daemon. All other paths serve Web UI files.
 */
import type { IncomingMessage, ServerResponse } from 'node:http';
import type { Socket } from 'node:net';
import type { Duplex } from 'node:stream';
import { TLSSocket } from 'node:tls';
import { promisify } from 'node:util';
import { gzip, type ZlibOptions } from 'node:zlib';
import { type AnyText, msg, Text } from '@ryokan/api/text.ts';
import type { RequestHead } from '../api/request.ts';
import { sendFile } from '../host/ipc/spooled-file.ts';
import type { Destination } from '../host/net/peer-https-agent.ts';
import { uptime } from '../host/process/procfs.ts';
import { recordUnexpected, runInCallContext } from '../host/unexpected-errors.ts';
import type { DaemonLink, ReplyHead } from './daemon-link.ts';
import type { NodeRelay } from './node-relay.ts';
import type { StaticFiles } from './static-files.ts';
import { isUpload, receiveUpload, type UploadContext } from './upload.ts';

/** Maximum combined size of a request's URL and headers, in bytes. */
export const maxHeaderSize = 16 * 1024;
/** Maximum request body size in bytes, except for uploads. */
export const maxBodyBytes = 512 * 1024;
/** Timeout for receiving a request body in ms, except for uploads. */
const bodyTimeoutMs = 30_000;
/**
 * Maximum number of bytes buffered for an event stream client. A slower client is disconnected, then
 * reconnects and fetches the full state.
 */
const maxStreamBacklogBytes = 1024 * 1024;
/** Response bodies up to this size in bytes are sent in the same write as the headers. */
const smallBodyBytes = 8 * 1024;
/** Delay before responding to a failed login, in ms. Clients time out after 5 s. */
const failedLoginDelayMs = 3000;

export interface HttpContext extends UploadContext {
  readonly link: DaemonLink;
  readonly files: StaticFiles;
  readonly relay: NodeRelay;
}

/** Handles a request. Never throws, so an error affects only this request. */
export function handleRequest(
  context: HttpContext,
  request: IncomingMessage,
  response: ServerResponse,
): void {
  response.on('error', () => {});
  request.on('error', () => {});
  const fail = (error: unknown) => {
    recordUnexpected(error, 'a request');
    if (response.headersSent) response.destroy();
    sendErrorResponse(
      response,
      500,
      msg(
        'api.gatewayFailed',
      )`The gateway could not process this request. See the log of the node for the error.`,
    );
  };
  runInCallContext(fail, () => {
    try {
      serve(context, request, response);
    } catch (error) {
      fail(error);
    }
  });
}

/** Responses for Node.js HTTP parser errors, by error code. Any other code results in 400 Bad Request. */
const parserRefusals: Readonly<Record<string, readonly [status: number, reason: string]>> = {
  HPE_HEADER_OVERFLOW: [431, 'Request Header Fields Too Large'],
  HPE_INVALID_METHOD: [501, 'method not available'],
  ERR_HTTP_REQUEST_TIMEOUT: [408, 'Request Timeout'],
};
/**
 * Time in ms to keep reading from a rejected client. Closing immediately would reset the connection before
 * the client reads the response.
 */
const lingerMs = 1000;

/** Responds to a request that the HTTP parser rejected and closes the connection. */
export function refuseMalformed(error: NodeJS.ErrnoException, socket: Duplex): void {
  if (socket.writableEnded) return;
  if (!socket.writable || error.code === 'ECONNRESET') return void socket.destroy();
  const [status, reason] = parserRefusals[error.code ?? ''] ?? [400, 'Bad Request'];
  const message =
    status === 431
      ? `the URL and header lines of a request may have ${maxHeaderSize / 1024} KiB together\n`
      : `${reason}\n`;
  const body = JSON.stringify({ data: null, message });
  socket.end(
    `HTTP/1.1 ${status} ${reason}\r\nContent-Type: application/json;charset=UTF-8\r\nContent-Length: ${body.length}\r\nConnection: close\r\n\r\n${body}`,
  );
  socket.resume();
  setTimeout(() => socket.destroy(), lingerMs).unref();
}

function serve(context: HttpContext, request: IncomingMessage, response: ServerResponse): void {
  const refusal = rejectionReason(request);
  if (refusal) return sendErrorResponse(response, 501, refusal);
  const url = request.url ?? '/';
  if (!url.startsWith('/api2/') && !/^\/+api2(\/|%2f)/i.test(url)) {
    if (request.method !== 'GET')
      return sendErrorResponse(
        response,
        501,
        msg('api.notImplemented')`Method '${`${request.method} ${url}`}' not implemented`,
      );
    context.files.serve(request, response);
    return;
  }
  if (isUpload(request)) {
    receiveUpload(context, request, response);
    return;
  }
  const length = Number(request.headers['content-length'] ?? 0);
  if (length === 0) forward(context, request, response, Buffer.alloc(0));
  else readBody(request, response, length, (body) => forward(context, request, response, body));
}

/** Returns the reason to reject a request outright, or undefined if it is acceptable. */
function rejectionReason(request: IncomingMessage): Text | undefined {
  const method = request.method ?? '';
  if (!['GET', 'POST', 'PUT', 'DELETE'].includes(method))
    return msg('api.verbNotAvailable')`method '${method}' not available`;
  if (request.headers['transfer-encoding'] !== undefined)
    return msg('api.chunked')`chunked transfer encoding not supported`;
  const length = Number(request.headers['content-length'] ?? 0);
  if (length > 0 && (method === 'GET' || method === 'DELETE'))
    return msg('api.unexpectedContent')`Unexpected content for method '${method}'`;
  if (length > maxBodyBytes && !isUpload(request)) return msg('api.tooLarge')`for data too large`;
  return undefined;
}

function readBody(
  request: IncomingMessage,
  response: ServerResponse,
  length: number,
  onBody: (body: Buffer) => void,
): void {
  const chunks: Buffer[] = [];
  let received = 0;
  const timer = setTimeout(() => {
    sendErrorResponse(
      response,
      408,
      msg('api.bodyTimeout')`The request timed out before its body was complete.`,
    );
    request.destroy();
  }, bodyTimeoutMs);
  request.on('data', (chunk: Buffer) => {
    chunks.push(chunk);
    received += chunk.length;
  });
  request.on('close', () => clearTimeout(timer));
  request.on('end', () => {
    clearTimeout(timer);
    if (received === length) onBody(chunks.length === 1 ? (chunks[0] as Buffer) : Buffer.concat(chunks));
  });
}

/** Returns the SHA-256 fingerprint of the client certificate. Only other nodes present one. */
const certificateOf = (socket: Socket): string | undefined =>
  socket instanceof TLSSocket ? socket.getPeerCertificate().fingerprint256 : undefined;

/**
 * Start time of each connection in seconds since boot. Keyed by client address and port, because a TLS socket
 * does not expose its underlying socket.
 */
const connections = new Map<string, number>();
const clientOf = ({ remoteAddress, remotePort }: Socket): string => `${remoteAddress} ${remotePort}`;

/**
 * Records when a connection was opened. Must be called before the TLS handshake, because firewall rules may
 * change before the handshake completes.
 */
export function recordConnectionStart(socket: Socket): void {
  const client = clientOf(socket);
  connections.set(client, uptime());
  socket.once('close', () => connections.delete(client));
}

/** Extracts the request metadata that the daemon needs. */
export function requestHeadOf(request: IncomingMessage): RequestHead {
  const { headers } = request;
  return {
    method: request.method ?? 'GET',
    url: request.url ?? '/',
    cookie: headers.cookie,
    authorization: headers.authorization,
    csrf: headers.csrfpreventiontoken as string | undefined,
    contentType: headers['content-type'],
    idempotencyKey: headers['idempotency-key'] as string | undefined,
    sessionIn: headers['ryokan-session'] as string | undefined,
    pass: headers['ryokan-pass'] as string | undefined,
    certificate: certificateOf(request.socket),
    remote: request.socket.remoteAddress ?? '',
    confirms: headers['ryokan-confirms'] === '1',
    connectedAt: connections.get(clientOf(request.socket)) ?? 0,
    host: headers.host,
    agent: headers['user-agent'],
  };
}

function forward(
  context: HttpContext,
  request: IncomingMessage,
  response: ServerResponse,
  body: Buffer,
): void {
  const cancel = context.link.call(requestHeadOf(request), body, {
    onReply(head, bytes, more) {
      if (head.forward) relayCall(context, head.forward, request, response, body);
      else if (more) startStream(response, head, bytes);
      else if (head.file !== undefined) void sendFile(context.spool, head.file, response, baseHeaders(head));
      else sendReply(request, response, head, bytes);
    },
    onData(chunk) {
      response.write(chunk);
      if (response.writableLength > maxStreamBacklogBytes) response.destroy();
    },
    onEnd: () => void response.end(),
    onFailure: () => void response.destroy(),
  });
  // If the client disconnects, cancel the call so that the daemon stops any work done only for it.
  response.on('close', () => {
    if (!response.writableFinished) cancel();
  });
}

/** Forwards a call to another node. If `body` is omitted, the request body is streamed. */
export function relayCall(
  { relay }: Pick<HttpContext, 'relay'>,
  to: Destination,
  request: IncomingMessage,
  response: ServerResponse,
  body?: Buffer,
): void {
  relay.call(to, request, response, (status, text) => sendErrorResponse(response, status, text), body);
}

let date = { second: 0, text: '' };

/**
 * Returns the current time as an HTTP date (RFC 9110, section 5.6.7). The string is cached for one second.
 */
function httpDate(): string {
  const now = Date.now();
  const second = Math.floor(now / 1000);
  if (second !== date.second) date = { second, text: new Date(now).toUTCString() };
  return date.text;
}

function baseHeaders(head: ReplyHead): Record<string, string> {
  const headers: Record<string, string> = {
    'Cache-Control': 'max-age=0',
    Pragma: 'no-cache',
    Expires: httpDate(),
    Server: 'pve-api-daemon/3.0',
    'X-Content-Type-Options': 'nosniff',
  };
  if (head.contentType !== undefined) headers['Content-Type'] = head.contentType;
  if (head.retryAfter !== undefined) headers['Retry-After'] = String(head.retryAfter);
  if (head.setCookie !== undefined) headers['Set-Cookie'] = head.setCookie;
  if (head.fileName !== undefined) {
    headers['Content-Disposition'] = `attachment; filename="${head.fileName.replace(/[^\w.-]/g, '_')}"`;
  }
  return headers;
}

export function sendReply(
  request: IncomingMessage,
  response: ServerResponse,
  head: ReplyHead,
  body: Buffer,
): void {
  if (head.delayed) {
    setTimeout(() => sendReply(request, response, { ...head, delayed: false }, body), failedLoginDelayMs);
    return;
  }
  if (response.destroyed) return;
  // The stream failed after its headers were sent. Closing the connection is the only way to signal that.
  if (response.headersSent) return void response.destroy();
  const headers = baseHeaders(head);
  // During an upload the client must be able to keep sending until it reads the response. In that case
  // upload.ts closes the connection.
  if (head.close || (head.status >= 400 && request.complete)) headers.Connection = 'close';
  const finish = (bytes: Buffer) => {
    headers['Content-Length'] = String(bytes.length);
    response.writeHead(head.status, head.reason, headers);
    // Node.js combines the headers with a string body in one write, but needs two writes for a Buffer. latin1
    // maps bytes to characters losslessly.
    if (bytes.length <= smallBodyBytes) response.end(bytes.toString('latin1'), 'latin1');
    else response.end(bytes);
  };
  if (body.length > 1024 && /\bgzip\b/.test(request.headers['accept-encoding'] ?? '')) {
    gzipOf(body, head.kept !== undefined).then(
      (compressed) => {
        headers['Content-Encoding'] = 'gzip';
        headers.Vary = 'Accept-Encoding';
        finish(compressed);
      },
      () => finish(body),
    );
  } else finish(body);
}

const compress = promisify<Buffer, ZlibOptions, Buffer>(gzip);
/** Cache of the gzipped form of bodies that are sent more than once. */
const compressedForms = new WeakMap<Buffer, Promise<Buffer>>();

function gzipOf(body: Buffer, shouldCache: boolean): Promise<Buffer> {
  const cached = compressedForms.get(body);
  if (cached) return cached;
  const fresh = compress(body, { level: 1 });
  if (shouldCache) compressedForms.set(body, fresh);
  return fresh;
}

function startStream(response: ServerResponse, head: ReplyHead, first: Buffer): void {
  response.writeHead(head.status, head.reason, {
    ...baseHeaders(head),
    'Content-Type': 'text/event-stream',
    'X-Accel-Buffering': 'no',
  });
  response.flushHeaders();
  if (first.length > 0) response.write(first);
}

/** Sends an error response without involving the daemon, then closes the connection. */
export function sendErrorResponse(response: ServerResponse, status: number, reason: AnyText): void {
  if (response.headersSent || response.destroyed) return;
  const text = reason instanceof Text ? { text: reason.toJSON() } : {};
  const body = Buffer.from(JSON.stringify({ data: null, message: `${reason}\n`, ...text }));
  const phrase = String(reason).replace(/[^\x20-\x7e]/g, '?');
  response.writeHead(status, phrase.slice(0, 256), {
    'Content-Type': 'application/json;charset=UTF-8',
    'Content-Length': String(body.length),
    Connection: 'close',
  });
  response.end(body, () => response.socket?.destroySoon());
}

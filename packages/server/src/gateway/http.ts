/**
 * Handles HTTP on the public port with the same rules as the Proxmox VE API server: HTTP/1.1 with reason
 * phrases, four methods, no chunked request bodies and small size limits. Requests under /api2 go to the
 * daemon. All other paths serve Web UI files.
 */
import type { IncomingMessage, ServerResponse } from 'node:http';
import type { Duplex } from 'node:stream';
import { msg, type Text } from '@ryokan/api/text.ts';
import { sendFile } from '../host/ipc/spooled-file.ts';
import { recordUnexpected, runInCallContext } from '../host/unexpected-errors.ts';
import type { DaemonLink } from './daemon-link.ts';
import type { NodeRelay } from './node-relay.ts';
import { requestHeadOf } from './request-head.ts';
import { baseHeaders, relayCall, sendErrorResponse, sendReply, startStream } from './response.ts';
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
      msg`[api.gatewayFailed] the gateway could not process this request. See the log of the node for the error`,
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
        msg`[api.notImplemented] Method '${`${request.method} ${url}`}' not implemented`,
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
    return msg`[api.verbNotAvailable] method '${method}' not available`;
  if (request.headers['transfer-encoding'] !== undefined)
    return msg`[api.chunked] chunked transfer encoding not supported`;
  const length = Number(request.headers['content-length'] ?? 0);
  if (length > 0 && (method === 'GET' || method === 'DELETE'))
    return msg`[api.unexpectedContent] Unexpected content for method '${method}'`;
  if (length > maxBodyBytes && !isUpload(request)) return msg`[api.tooLarge] for data too large`;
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
      msg`[api.bodyTimeout] the request timed out before its body was complete`,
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

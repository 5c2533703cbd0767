/** Writes HTTP responses, which come from the daemon, from another node or from the gateway itself. */
import type { IncomingMessage, ServerResponse } from 'node:http';
import { promisify } from 'node:util';
import { gzip, type ZlibOptions } from 'node:zlib';
import { type AnyText, Text } from '@ryokan/api/text.ts';
import { warningHeader } from '../host/ipc/spooled-file.ts';
import type { Destination } from '../host/net/peer-https-agent.ts';
import type { ReplyHead } from './daemon-link.ts';
import type { NodeRelay } from './node-relay.ts';

/** Response bodies up to this size in bytes are sent in the same write as the headers. */
const smallBodyBytes = 8 * 1024;

/** Delay before responding to a failed login, in ms. Clients time out after 5 s. */
const failedLoginDelayMs = 3000;

/** Forwards a call to another node. If `body` is omitted, the request body is streamed. */
export function relayCall(
  { relay }: { readonly relay: NodeRelay },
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

export function baseHeaders(head: ReplyHead): Record<string, string> {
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
  if (head.fileName !== undefined) headers['Content-Disposition'] = attachment(head.fileName);
  if (head.warning !== undefined) headers[warningHeader] = head.warning;
  return headers;
}

/** Clients that do not support `filename*` (RFC 6266) get the name with `_` for all special characters. */
function attachment(name: string): string {
  const plain = name.replace(/[^\w.-]/g, '_');
  const encoded = Buffer.from(name)
    .toString('latin1')
    .replace(/[^\w.-]/g, (byte) => `%${Buffer.from(byte, 'latin1').toString('hex')}`);
  return `attachment; filename="${plain}"${plain === name ? '' : `; filename*=UTF-8''${encoded}`}`;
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
  // Do not close the connection here during an upload, because the client must be able to keep sending until
  // it reads the response. upload.ts closes the connection instead.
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

export function startStream(response: ServerResponse, head: ReplyHead, first: Buffer): void {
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

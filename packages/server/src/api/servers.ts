/** The daemon's two listeners: a frame protocol for the gateway, and HTTP for root's CLI. */

import { chmodSync } from 'node:fs';
import { createServer as createHttpServer, type IncomingMessage, type ServerResponse } from 'node:http';
import { createServer, type Socket } from 'node:net';
import { loginHeader, onBehalfOfHeader } from '@ryokan/api/method.ts';
import { actionHeader, parseAction } from '../config-store/action.ts';
import { type Frame, FrameConnection, FrameType } from '../host/ipc/frames.ts';
import { type CachedBodyRef, SentBodyCache } from '../host/ipc/response-cache.ts';
import { sendFile, warningHeader } from '../host/ipc/spooled-file.ts';
import { listenOn, openToGateway } from '../host/ipc/unix-socket.ts';
import type { DataPaths } from '../host/paths.ts';
import { recordUnexpected, rejectOnCallbackError } from '../host/unexpected-errors.ts';
import type { Dispatcher } from './dispatcher.ts';
import { localUpgrades } from './local-upgrades.ts';
import { failure, type HttpReply } from './reply.ts';
import { parseForm, type RequestHead, type UploadHead } from './request.ts';

/**
 * A stream client that falls this many bytes behind is disconnected. It then reconnects and reloads the full
 * state.
 */
const maxBufferedBytes = 1024 * 1024;

export interface CallServer {
  close(): void;
}

/** Serves frames from the gateway. Only the gateway user may open the socket. */
export async function serveGateway(path: string, dispatcher: Dispatcher): Promise<CallServer> {
  const sockets = new Set<Socket>();
  const server = createServer((socket) => {
    sockets.add(socket);
    socket.on('error', () => socket.destroy());
    const calls = new Map<number, Cancellation>();
    const bodies = new SentBodyCache();
    const frames = new FrameConnection(socket, (frame) => {
      if (frame.type === FrameType.cancel) calls.get(frame.channel)?.abort();
      else if (frame.type === FrameType.request)
        void handleGatewayCall({ frames, calls, bodies }, frame, dispatcher);
    });
    socket.on('close', () => {
      sockets.delete(socket);
      for (const call of calls.values()) call.abort();
    });
  });
  await listenOn(server, path);
  openToGateway(path);
  return {
    close: () => {
      server.close();
      for (const socket of sockets) socket.destroy();
    },
  };
}

/** Cancels a call. The AbortSignal is created lazily, because most calls finish without ever reading it. */
class Cancellation {
  private aborted = false;
  private controller: AbortController | undefined;

  get signal(): AbortSignal {
    this.controller ??= new AbortController();
    if (this.aborted) this.controller.abort();
    return this.controller.signal;
  }

  abort(): void {
    this.aborted = true;
    this.controller?.abort();
  }
}

/** State of one gateway connection. */
interface GatewayLink {
  readonly frames: FrameConnection;
  readonly calls: Map<number, Cancellation>;
  readonly bodies: SentBodyCache;
}

/** The response metadata that is sent to the gateway, without the body. */
type ReplyHead = Omit<HttpReply, 'body' | 'stream' | 'keepAs'> & { readonly kept?: CachedBodyRef };

/**
 * Handles one call on the gateway connection. Never rejects, because all users share the connection and a
 * failure must affect only this call.
 */
async function handleGatewayCall(link: GatewayLink, request: Frame, dispatcher: Dispatcher): Promise<void> {
  const cancellation = new Cancellation();
  const { channel } = request;
  link.calls.set(channel, cancellation);
  try {
    await rejectOnCallbackError(() => sendResponse(link, request, dispatcher, cancellation));
  } catch (error) {
    recordUnexpected(error, 'a call');
    const { body, ...head } = failure(error, 'json');
    // If a stream has already started, this frame ends it and the gateway closes the client's connection.
    link.frames.send(channel, FrameType.response, head, body);
  } finally {
    link.calls.delete(channel);
  }
}

async function sendResponse(
  { frames, bodies }: GatewayLink,
  { channel, head, body }: Frame,
  dispatcher: Dispatcher,
  cancellation: Cancellation,
): Promise<void> {
  const reply = await dispatcher.dispatch(head as RequestHead, body, cancellation);
  const { body: bytes, stream, keepAs, ...rest } = reply;
  if (!stream) {
    const kept = bodies.mark(keepAs, bytes);
    const replyHead: ReplyHead = kept ? { ...rest, kept } : rest;
    frames.send(channel, FrameType.response, replyHead, kept?.repeat ? undefined : bytes);
  } else {
    const { signal } = cancellation;
    frames.send(channel, FrameType.head, rest);
    await stream((chunk) => void frames.send(channel, FrameType.data, undefined, Buffer.from(chunk)), signal);
    if (!signal.aborted) frames.send(channel, FrameType.end);
  }
}

/** Serves plain HTTP on a socket that only root can open. Every caller is treated as root@pam. */
export async function serveLocal(
  { daemonSocket: path, relaySocket, spool }: Pick<DataPaths, 'daemonSocket' | 'relaySocket' | 'spool'>,
  dispatcher: Dispatcher,
): Promise<CallServer> {
  const server = createHttpServer((request, response) => {
    const chunks: Buffer[] = [];
    request.on('error', () => {});
    request.on('data', (chunk: Buffer) => chunks.push(chunk));
    request.on('end', () => {
      const body = Buffer.concat(chunks);
      rejectOnCallbackError(() => handleHttpRequest(request, response, body, dispatcher, spool)).catch(
        (error: unknown) => {
          recordUnexpected(error, 'a call of the command line');
          response.destroy();
        },
      );
    });
  });
  server.on('upgrade', localUpgrades(dispatcher, relaySocket));
  await listenOn(server, path);
  chmodSync(path, 0o600);
  return {
    close: () => {
      server.close();
      server.closeAllConnections();
    },
  };
}

/**
 * Parses an upload from the local CLI, which writes the file to the spool itself. The CLI uses the same two
 * phases as the gateway, with the header `X-Ryokan-Upload: begin <bytes>` and later `commit <bytes>`.
 */
function localUpload(request: IncomingMessage, body: Buffer): UploadHead | undefined {
  const match = /^(begin|commit) (\d{1,15})$/.exec(String(request.headers['x-ryokan-upload'] ?? ''));
  if (!match) return undefined;
  const fields: Record<string, string> = {};
  for (const [name, value] of Object.entries(parseForm(body.toString('utf8')))) fields[name] = String(value);
  return { phase: match[1] as UploadHead['phase'], size: Number(match[2]), fields };
}

/**
 * Returns the start time of the remote login session in which the CLI runs, or undefined for a local console.
 */
function loginStartOf({ headers }: IncomingMessage): number | undefined {
  const login = headers[loginHeader.toLowerCase()];
  return login === undefined ? undefined : Number(login) || 0;
}

async function handleHttpRequest(
  request: IncomingMessage,
  response: ServerResponse,
  body: Buffer,
  dispatcher: Dispatcher,
  spool: string,
): Promise<void> {
  const abort = new AbortController();
  response.on('close', () => abort.abort());
  response.on('error', () => {});
  const head: RequestHead = {
    method: request.method ?? 'GET',
    url: request.url ?? '/',
    contentType: request.headers['content-type'],
    idempotencyKey: request.headers['idempotency-key'] as string | undefined,
    prefer: request.headers.prefer as string | undefined,
    connectedAt: loginStartOf(request),
    remote: 'local',
    upload: localUpload(request, body),
  };
  const onBehalfOf = request.headers[onBehalfOfHeader];
  const user = typeof onBehalfOf === 'string' ? decodeURIComponent(onBehalfOf) : undefined;
  const stepOf = request.headers[actionHeader];
  const reply: HttpReply = await dispatcher.dispatch(head, body, {
    trusted: true,
    user,
    action: typeof stepOf === 'string' ? parseAction(decodeURIComponent(stepOf)) : undefined,
    signal: abort.signal,
  });
  if (response.destroyed) return;
  if (reply.file !== undefined)
    return sendFile(spool, reply.file, response, {
      'Content-Type': reply.contentType ?? 'text/plain',
      ...(reply.warning === undefined ? {} : { [warningHeader]: reply.warning }),
    });
  const type = reply.stream ? 'text/event-stream' : (reply.contentType ?? 'text/plain');
  if (!reply.stream) {
    response.writeHead(reply.status, reply.reason, {
      'Content-Type': type,
      'Content-Length': reply.body.length,
    });
    response.end(reply.body);
    return;
  }
  response.writeHead(reply.status, reply.reason, { 'Content-Type': type });
  const send = (chunk: string) => {
    response.write(chunk);
    if (response.writableLength > maxBufferedBytes) response.destroy();
  };
  await reply.stream(send, abort.signal);
  response.end();
}

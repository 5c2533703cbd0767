/**
 * Opens the WebSocket methods of the API to the CLI. On the daemon's socket, an accepted upgrade becomes a plain byte
 * stream, so the CLI needs no WebSocket client.
 */
import type { IncomingMessage } from 'node:http';
import { connect } from 'node:net';
import type { Duplex } from 'node:stream';
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { recordUnexpected } from '../host/unexpected-errors.ts';
import type { Dispatcher } from './dispatcher.ts';
import { failure, type HttpReply } from './reply.ts';

export function localUpgrades(
  dispatcher: Dispatcher,
  relaySocket: string,
): (request: IncomingMessage, client: Duplex, head: Buffer) => void {
  const upgrade = async (request: IncomingMessage, client: Duplex, first: Buffer) => {
    const abort = new AbortController();
    client.on('close', () => abort.abort());
    const head = { method: 'GET', url: request.url ?? '/', remote: 'local' };
    const options = { trusted: true, isUpgrade: true, signal: abort.signal };
    const reply = await dispatcher.dispatch(head, Buffer.alloc(0), options);
    const target = reply.relay === undefined ? reply.socket : openRelay(relaySocket, reply.relay);
    if (!target) return refuse(client, reply);
    if (client.destroyed) return void target.destroy();
    client.write('HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: stream\r\n\r\n');
    if (first.length > 0) client.unshift(first);
    target.on('error', () => client.destroy());
    client.on('close', () => target.destroy());
    client.pipe(target).pipe(client);
  };
  return (request, client, first) => {
    client.on('error', () => client.destroy());
    upgrade(request, client, first).catch((error: unknown) => {
      recordUnexpected(error, 'a console of the command line');
      client.destroy();
    });
  };
}

function openRelay(path: string, token: string): Duplex {
  const relay = connect(path);
  relay.write(`${token}\n`);
  return relay;
}

function refuse(client: Duplex, reply: HttpReply): void {
  const noStream = new RyokanError('unsupported', msg`[api.notAStream] this method is not a WebSocket`);
  const { status, reason, body } = reply.status === 200 ? failure(noStream, 'json') : reply;
  client.write(`HTTP/1.1 ${status} ${reason}\r\nContent-Length: ${body.length}\r\nConnection: close\r\n\r\n`);
  client.end(body);
}

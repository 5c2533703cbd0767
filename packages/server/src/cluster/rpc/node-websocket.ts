/** Opens a WebSocket method of another node as a byte stream. */
import type { Duplex } from 'node:stream';
import { RyokanError } from '@ryokan/api/errors.ts';
import {
  type Destination,
  forwardingTokenHeader,
  type NodeIdentity,
  PeerHttpsAgent,
  unreachableText,
} from '../../host/net/peer-https-agent.ts';

const handshakeTimeoutMs = 30_000;

export async function openNodeWebSocket(
  to: Destination,
  url: string,
  identity: NodeIdentity,
): Promise<Duplex> {
  const { createWebSocketStream, WebSocket } = await import('ws');
  const host = to.address.includes(':') ? `[${to.address}]` : to.address;
  const socket = new WebSocket(`wss://${host}:${to.port}${url}`, 'binary', {
    agent: new PeerHttpsAgent(to, { identity, connectTimeout: to.connectTimeout }),
    headers: { [forwardingTokenHeader]: to.pass },
    handshakeTimeout: handshakeTimeoutMs,
    perMessageDeflate: false,
  });
  // An SSH server speaks first, so the stream must listen before the socket opens.
  const stream = createWebSocketStream(socket);
  return new Promise((resolve, reject) => {
    socket.once('open', () => resolve(stream));
    socket.once('unexpected-response', (_request, { statusMessage = '' }) => {
      reject(new RyokanError('failed', statusMessage));
      socket.terminate();
    });
    stream.on('error', (cause) =>
      reject(new RyokanError('unavailable', unreachableText(to, cause), { cause })),
    );
  });
}

/** Reads server-sent events (text/event-stream) from another node. */
import { request } from 'node:https';
import { type NodeAddress, type NodeIdentity, PeerHttpsAgent } from '../../host/net/peer-https-agent.ts';
import { nodeConnectTimeoutMs } from './node-request.ts';

export interface NodeStreamRequest {
  /** Encoded path and query string. */
  readonly url: string;
  readonly headers: Readonly<Record<string, string>>;
  readonly identity: NodeIdentity;
  readonly signal: AbortSignal;
  /** Idle timeout in ms. The stream is considered lost if no data arrives for this long. */
  readonly silence: number;
}

/** `type` is empty if the message has no event type. */
export type OnMessage = (type: string, data: string) => void;

/** Maximum message length in characters. Ryokan never sends longer messages. */
const maxMessageLength = 256 * 1024 * 1024;

/** Never resolves. Rejects when the stream ends for any reason or when `signal` aborts. */
export function readNodeStream(
  node: NodeAddress,
  { url, headers, identity, signal, silence }: NodeStreamRequest,
  onMessage: OnMessage,
): Promise<never> {
  return new Promise((_resolve, reject) => {
    const httpRequest = request({
      host: node.address,
      port: node.port,
      path: url,
      headers,
      signal,
      agent: new PeerHttpsAgent(node, { identity, connectTimeout: Math.min(nodeConnectTimeoutMs, silence) }),
    });
    const onIdleTimeout = () => httpRequest.destroy(new Error(`no answer for ${silence / 1000} s`));
    let timer = setTimeout(onIdleTimeout, silence);
    const resetIdleTimer = () => {
      clearTimeout(timer);
      timer = setTimeout(onIdleTimeout, silence);
    };
    httpRequest.on('error', reject);
    httpRequest.once('close', () => {
      clearTimeout(timer);
      reject(new Error('the connection was closed'));
    });
    httpRequest.on('response', (response) => {
      if (response.statusCode !== 200)
        return void httpRequest.destroy(
          new Error(`it answered ${response.statusCode} ${response.statusMessage}`),
        );
      response.setEncoding('utf8');
      response.on('error', reject);
      const read = messageReader(onMessage);
      response.on('data', (chunk: string) => {
        resetIdleTimer();
        try {
          read(chunk);
        } catch (error) {
          httpRequest.destroy(error instanceof Error ? error : new Error(String(error)));
        }
      });
    });
    httpRequest.end();
  });
}

/** Returns an incremental parser for the stream. A message may span any number of chunks. */
export function messageReader(onMessage: OnMessage): (chunk: string) => void {
  // Collect the pieces and join them once, because a long message can have thousands of them.
  let pieces: string[] = [];
  let length = 0;
  return (chunk) => {
    // The separator between messages may itself be split across chunks.
    const last = pieces.at(-1);
    const text = last?.endsWith('\n') ? `${pieces.pop()}${chunk}` : chunk;
    const messages = text.split('\n\n');
    const rest = messages.pop() ?? '';
    for (const message of messages) {
      parseMessage(pieces.join('') + message, onMessage);
      pieces = [];
      length = 0;
    }
    if (rest !== '') pieces.push(rest);
    length += rest.length;
    if (length > maxMessageLength) throw new Error('a message is too long');
  };
}

function parseMessage(text: string, onMessage: OnMessage): void {
  let type = '';
  let data: string | undefined;
  for (const line of text.split('\n')) {
    if (line.startsWith('event: ')) type = line.slice('event: '.length);
    else if (line.startsWith('data: ')) data = line.slice('data: '.length);
  }
  if (data !== undefined) onMessage(type, data);
}

/** Reads server-sent events (text/event-stream) from another node. */
import { request } from 'node:https';
import { ServerEventParser } from '@ryokan/api/server-events.ts';
import { type NodeAddress, type NodeIdentity, PeerHttpsAgent } from '../../host/net/peer-https-agent.ts';

/** TCP repeats its SYN at growing intervals, so a new attempt notices sooner that a node is back. */
const connectTimeoutMs = 3500;

export interface NodeStreamRequest {
  /** Encoded path and query string. */
  readonly url: string;
  readonly headers: Readonly<Record<string, string>>;
  readonly identity: NodeIdentity;
  readonly signal: AbortSignal;
  /** Idle timeout in ms. The stream is considered lost if no data arrives for this long. */
  readonly idleTimeoutMs: number;
}

export type OnMessage = (type: string, data: string) => void;

/** Never resolves. Rejects when the stream ends for any reason or when `signal` aborts. */
export function readNodeStream(
  node: NodeAddress,
  { url, headers, identity, signal, idleTimeoutMs }: NodeStreamRequest,
  onMessage: OnMessage,
): Promise<never> {
  return new Promise((_resolve, reject) => {
    const httpRequest = request({
      host: node.address,
      port: node.port,
      path: url,
      headers,
      signal,
      agent: new PeerHttpsAgent(node, {
        identity,
        connectTimeout: connectTimeoutMs,
        handshakeTimeoutMs: idleTimeoutMs,
      }),
    });
    const onIdleTimeout = () => httpRequest.destroy(new Error(`no answer for ${idleTimeoutMs / 1000} s`));
    let timer = setTimeout(onIdleTimeout, idleTimeoutMs);
    const resetIdleTimer = () => {
      clearTimeout(timer);
      timer = setTimeout(onIdleTimeout, idleTimeoutMs);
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
      response.on('error', reject);
      const parser = new ServerEventParser();
      response.on('data', (chunk: Buffer) => {
        resetIdleTimer();
        try {
          for (const { type, data } of parser.push(chunk)) onMessage(type, data);
        } catch (error) {
          httpRequest.destroy(error instanceof Error ? error : new Error(String(error)));
        }
      });
    });
    httpRequest.end();
  });
}

/** Sends a single API request to another node and buffers the response in memory. */
import type { IncomingMessage } from 'node:http';
import { type RequestOptions, request } from 'node:https';
import { RyokanError } from '@ryokan/api/errors.ts';
import {
  type NodeAddress,
  type NodeIdentity,
  PeerHttpsAgent,
  unreachableText,
} from '../../host/net/peer-https-agent.ts';

export interface NodeResponse {
  readonly status: number;
  readonly reason: string;
  readonly headers: IncomingMessage['headers'];
  readonly body: Buffer;
}

export interface NodeRequest {
  readonly method: string;
  /** Encoded path and query string. */
  readonly url: string;
  readonly headers?: RequestOptions['headers'];
  readonly body?: Buffer | undefined;
  /** Response timeout in ms. */
  readonly timeout: number;
  readonly signal?: AbortSignal;
  readonly identity?: NodeIdentity | undefined;
  /** Agent with reusable connections. By default, a new connection is opened. */
  readonly agent?: PeerHttpsAgent | undefined;
}

export const nodeConnectTimeoutMs = 5000;

/**
 * Rejects with RyokanError 'unavailable' if the node does not respond in time or its fingerprint does not
 * match.
 */
export function requestNode(node: NodeAddress, options: NodeRequest): Promise<NodeResponse> {
  return new Promise((resolve, reject) => {
    const { method, url, headers = {}, body, timeout, signal, identity } = options;
    const httpRequest = request({
      host: node.address,
      port: node.port,
      method,
      path: url,
      headers: { ...headers, ...(body?.length ? { 'Content-Length': body.length } : {}) },
      agent:
        options.agent ??
        new PeerHttpsAgent(node, { identity, connectTimeout: Math.min(nodeConnectTimeoutMs, timeout) }),
      ...(signal ? { signal } : {}),
    });
    const fail = (cause: unknown) => {
      clearTimeout(timer);
      // The other node closed the idle connection before it saw the request, so retry on a new connection.
      if (httpRequest.reusedSocket && (cause as NodeJS.ErrnoException).code === 'ECONNRESET')
        return resolve(requestNode(node, { ...options, agent: undefined }));
      reject(unreachable(node, cause));
    };
    const timer = setTimeout(() => {
      const error = new Error(`no answer within ${timeout / 1000} s`);
      httpRequest.destroy(error);
      // A request that is still connecting reports no error until the attempt has ended.
      fail(error);
    }, timeout);
    httpRequest.on('error', fail);
    httpRequest.end(body);
    httpRequest.on('response', (response) => {
      const chunks: Buffer[] = [];
      response.on('data', (chunk: Buffer) => chunks.push(chunk));
      response.on('error', fail);
      response.on('end', () => {
        clearTimeout(timer);
        resolve({
          status: response.statusCode ?? 0,
          reason: response.statusMessage ?? '',
          headers: response.headers,
          body: Buffer.concat(chunks),
        });
      });
    });
  });
}

function unreachable(node: NodeAddress, cause: unknown): RyokanError {
  return new RyokanError('unavailable', unreachableText(node, cause), { cause });
}

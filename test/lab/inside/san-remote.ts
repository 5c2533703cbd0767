/** Reaches the other machine from the node: the shell of the array, and the second node of san-peer.ts. */
import { connect, type TcpNetConnectOpts } from 'node:net';
import { text } from 'node:stream/consumers';
import { type ErrorCode, RyokanError } from '@ryokan/api/errors.ts';
import { ClusterClient } from '../../../packages/server/src/cluster/rpc/cluster-client.ts';
import type { ConformanceNode } from '../../../packages/server/src/storage/testing/conformance-bench.ts';
import { context, documents, operations, store, subjectOf } from './san-node.ts';

export const peer = 'array';
export const peerAddress = { host: '192.0.2.1', port: 24 } satisfies TcpNetConnectOpts;

export interface PeerRequest {
  readonly files: readonly { readonly path: string; readonly text: string }[];
  readonly operation: string;
  readonly args: readonly unknown[];
}

export interface PeerResponse {
  readonly result?: unknown;
  readonly error?: { readonly code: ErrorCode; readonly message: string };
}

export async function onPeer<T>(operation: string, ...args: unknown[]): Promise<T> {
  const files = documents.map((path) => ({ path, text: store.get(path)?.text ?? '' }));
  const socket = connect(peerAddress).end(JSON.stringify({ files, operation, args } satisfies PeerRequest));
  const { result, error }: PeerResponse = JSON.parse(await text(socket));
  if (error) throw new RyokanError(error.code, error.message);
  return result as T;
}

export const client = Object.assign(
  new ClusterClient({
    transport(node, { path }) {
      const operation = path.split('/').at(-1) ?? '';
      return node === context.node ? Reflect.get(operations, operation)() : onPeer(operation);
    },
  }),
  { waitForTask: async () => {} },
);

/** Returns the second node's access to the volumes of a storage. */
export function peerAccess(id: string): ConformanceNode {
  const remote =
    (method: string | symbol) =>
    <T>(...args: unknown[]) =>
      onPeer<T>('volume', id, method, ...args);
  return {
    driver: new Proxy({ ...subjectOf(id).driver }, { get: (_, method) => remote(method) }),
    poke: remote('poke'),
    peek: remote('peek'),
  };
}

export async function onArray(script: string): Promise<string> {
  const socket = connect(23, peerAddress.host);
  socket.write(`(set -e\n${script}\n) 2>&1 </dev/null; echo "exit $?"; exit\n`);
  const output = await text(socket);
  if (!output.endsWith('exit 0\n')) throw new Error(output);
  return output.slice(0, -'exit 0\n'.length);
}

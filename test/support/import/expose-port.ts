import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { connect, Server } from 'node:net';
import type { NetworkNamespace } from '../network/network-namespace.ts';

/** A socket stays in the namespace where it was created, so a child listens there and hands it over. */
const listener = `const server = require('net').createServer().listen(Number(process.argv[1]), '127.0.0.1',
  () => process.send('listening', server, () => process.exit()))`;

/** Makes a loopback port of the test reachable in a namespace. Returns the function that stops listening. */
export async function exposePort({ prefix }: NetworkNamespace, port: number): Promise<() => void> {
  const [program = '', ...args] = [...prefix, process.execPath, '-e', listener, String(port)];
  const child = spawn(program, args, { stdio: ['ignore', 'ignore', 'inherit', 'ipc'] });
  const [[, server]] = await Promise.all([
    once(child, 'message', { signal: AbortSignal.timeout(60_000) }),
    once(child, 'exit'),
  ]);
  if (!(server instanceof Server)) throw new Error(`cannot listen on port ${port} in the namespace`);
  server.on('connection', (inner) => {
    const outer = connect(port, '127.0.0.1');
    inner.on('error', () => outer.destroy());
    outer.on('error', () => inner.destroy());
    inner.pipe(outer).pipe(inner);
  });
  return () => void server.close();
}

/**
 * Runs a program that has no network of its own, and gives it one way out: connections to a port of its loopback
 * interface go on to the socket of the node's proxy (host/net/egress-proxy.ts). Whatever addresses the program is made to ask
 * for, it reaches nothing else. Arguments: the program and its own.
 */
import { spawn } from 'node:child_process';
import { type AddressInfo, connect, createServer } from 'node:net';
import { proxySocket } from '../host/net/egress-proxy.ts';

const server = createServer((client) => {
  const proxy = connect(proxySocket);
  client.pipe(proxy).pipe(client);
  client.on('error', () => proxy.destroy());
  proxy.on('error', () => client.destroy());
});

server.listen(0, '127.0.0.1', () => {
  const address = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const [program = '', ...args] = process.argv.slice(2);
  const env = { ...process.env, http_proxy: address, https_proxy: address };
  const child = spawn(program, args, { stdio: 'inherit', env });
  child.on('error', ({ message }) => {
    process.stderr.write(`${program}: ${message}\n`);
    process.exit(127);
  });
  child.on('exit', (code) => process.exit(code ?? 1));
});

/**
 * Runs a program that has no network access, and relays its connections from a loopback port to the node's
 * proxy socket (host/net/egress-proxy.ts). The program can reach only the proxy, no matter which addresses it
 * requests.
 *
 * Arguments: the program, followed by its arguments.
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

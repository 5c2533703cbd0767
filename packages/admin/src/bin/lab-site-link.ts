/**
 * Helper program that connects the two sites of a lab, started on each switch as `node lab-site-link.js FOLDER NEAR FAR`.
 * NEAR and FAR list the nodes of this site and of the other one. The two programs run in different network namespaces,
 * and reach each other through Unix sockets. The program exits with its switch.
 */
import { once } from 'node:events';
import { rmSync } from 'node:fs';
import { createConnection, createServer, type ListenOptions, type NetConnectOpts } from 'node:net';
import { pipeWithDelay } from '../lab/delayed-pipe.ts';
import { addressOf, apiPort, linkSocketOf, siteDelayMs } from '../lab/lab-sites.ts';

const [, , folder = '', near = '', far = ''] = process.argv;
const socketOptions = { allowHalfOpen: true, noDelay: true };

function relay(from: ListenOptions, to: NetConnectOpts, delayMs: number): Promise<unknown> {
  const server = createServer(socketOptions, (client) => {
    const target = createConnection({ ...to, ...socketOptions });
    pipeWithDelay(client, target, delayMs);
    pipeWithDelay(target, client, delayMs);
  });
  return once(server.listen(from), 'listening');
}

const oneWayMs = (siteDelayMs(folder) ?? 0) / 2;
const apiOf = (node: string) => ({ host: addressOf(node), port: apiPort });
const linkOf = (node: string) => ({ path: linkSocketOf(folder, node) });
for (const node of near.split(',')) rmSync(linkOf(node).path, { force: true });
void Promise.all([
  ...near.split(',').map((node) => relay(linkOf(node), apiOf(node), 0)),
  ...far.split(',').map((node) => relay(apiOf(node), linkOf(node), oneWayMs)),
]).then(() => process.send?.('ready', () => process.disconnect?.()));

/**
 * Helper program that forwards connections from the host's loopback interface to a lab node. It runs in the
 * node's network namespace and receives a listening socket from the host. This works because a socket stays
 * in the namespace that created it. The program exits with the node.
 */
import { createConnection, type Server, type Socket } from 'node:net';

interface Target {
  readonly host: string;
  readonly port: number;
}

process.once('message', (target: Target, server: Server) => {
  server.on('connection', (near: Socket) => {
    const far = createConnection(target);
    near.pipe(far).pipe(near);
    near.on('error', () => far.destroy()).on('close', () => far.destroy());
    far.on('error', () => near.destroy()).on('close', () => near.destroy());
  });
  process.send?.('ready', () => process.disconnect?.());
});

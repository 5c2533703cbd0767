/**
 * Program: carries connections from the host's loopback into a node of the lab. It runs in the node's network and is given a
 * socket that already listens on the host's: a socket belongs to the network in which it was made. It ends with the node.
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
  process.send?.('ready', () => process.disconnect());
});

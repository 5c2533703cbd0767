/** Probes whether a TCP port on another host is reachable, regardless of which service listens on it. */
import { connect } from 'node:net';
import { errorCode } from '../../host/files.ts';

const connectTimeoutMs = 3000;

/**
 * Returns the response time in ms, or undefined if there is no response. A refused connection counts as a
 * response, because etcd may not be running there yet. With `listening`, only an accepted connection counts.
 */
export function probePort(host: string, port: number, listening = false): Promise<number | undefined> {
  return new Promise((resolve) => {
    const begin = performance.now();
    const socket = connect({ host, port });
    const end = (isReachable: boolean) => {
      clearTimeout(timer);
      socket.destroy();
      resolve(isReachable ? performance.now() - begin : undefined);
    };
    const timer = setTimeout(() => end(false), connectTimeoutMs);
    socket.once('connect', () => end(true));
    socket.once('error', (error) => end(!listening && errorCode(error) === 'ECONNREFUSED'));
  });
}

/** Probes whether a TCP port on another host is reachable, regardless of which service listens on it. */
import { connect } from 'node:net';
import { errorCode } from '../files.ts';

export type PortState = 'open' | 'refused' | 'silent';

export function portState(host: string, port: number, timeoutMs = 3000): Promise<PortState> {
  return new Promise((resolve) => {
    const socket = connect({ host, port });
    const end = (state: PortState) => {
      clearTimeout(timer);
      socket.destroy();
      resolve(state);
    };
    // After this process has stalled, timers run before the response that has arrived in the meantime.
    const timer = setTimeout(() => setImmediate(() => end('silent')), timeoutMs);
    socket.once('connect', () => end('open'));
    socket.on('error', (error) => end(errorCode(error) === 'ECONNREFUSED' ? 'refused' : 'silent'));
  });
}

/**
 * Returns the response time in ms, or undefined if there is no response. A refused connection counts as a
 * response, because etcd may not be running there yet. With `listening`, only an accepted connection counts.
 */
export async function probePort(host: string, port: number, listening = false): Promise<number | undefined> {
  const begin = performance.now();
  const state = await portState(host, port);
  return state === 'open' || (state === 'refused' && !listening) ? performance.now() - begin : undefined;
}

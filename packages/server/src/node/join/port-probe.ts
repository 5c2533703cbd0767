/** Whether a port of another machine can be reached; what listens there does not matter. */
import { connect } from 'node:net';
import { errorCode } from '../../host/files.ts';

const patience = 3000;

/**
 * Milliseconds until the answer; undefined when none came. A refusal is an answer too, as etcd may not run there yet; with `listening`
 * it is none.
 */
export function reach(host: string, port: number, listening = false): Promise<number | undefined> {
  return new Promise((resolve) => {
    const begin = performance.now();
    const socket = connect({ host, port });
    const end = (isThere: boolean) => {
      clearTimeout(timer);
      socket.destroy();
      resolve(isThere ? performance.now() - begin : undefined);
    };
    const timer = setTimeout(() => end(false), patience);
    socket.once('connect', () => end(true));
    socket.once('error', (error) => end(!listening && errorCode(error) === 'ECONNREFUSED'));
  });
}

/** Measures when a guest becomes controllable by connecting to its QMP socket. */
import { type FSWatcher, watch } from 'node:fs';
import { createConnection } from 'node:net';
import { basename, dirname } from 'node:path';

/** Retry interval while the socket exists but does not respond, in ms. */
const retryIntervalMs = 1;

/**
 * Waits for the socket at `path` and resolves with the `performance.now()` time at which QEMU responded to
 * the first command. A QMP socket serves one client at a time, so if Ryokan connects first, the time includes
 * Ryokan's own commands. Rejects after `timeout` ms.
 */
export function waitForQmpReady(path: string, timeout: number): Promise<number> {
  return new Promise((resolve, reject) => {
    let attempting = false;
    let watcher: FSWatcher | undefined;
    const finish = () => {
      clearTimeout(timer);
      watcher?.close();
    };
    const timer = setTimeout(() => {
      finish();
      reject(new Error(`no answer on ${path} in ${timeout} ms`));
    }, timeout);
    const attempt = () => {
      if (attempting) return;
      attempting = true;
      firstResponseTime(path).then(
        (time) => {
          finish();
          resolve(time);
        },
        (error: NodeJS.ErrnoException) => {
          attempting = false;
          // The socket is bound but not listening yet, so retry. If it does not exist yet, the directory
          // watcher triggers the next attempt.
          if (error.code !== 'ENOENT') setTimeout(attempt, retryIntervalMs);
        },
      );
    };
    watcher = watch(dirname(path), (_event, name) => name === basename(path) && attempt());
    attempt();
  });
}

function firstResponseTime(path: string): Promise<number> {
  return new Promise((resolve, reject) => {
    const socket = createConnection(path);
    let text = '';
    socket.setEncoding('utf8');
    socket.on('data', (part: string) => {
      const greeted = text.includes('\n');
      text += part;
      if (!greeted && text.includes('\n')) socket.write('{"execute":"qmp_capabilities"}\n');
      if (!text.includes('"return"')) return;
      resolve(performance.now());
      socket.destroy();
    });
    socket.on('error', reject);
    socket.on('close', () => reject(new Error('QEMU closed the connection')));
  });
}

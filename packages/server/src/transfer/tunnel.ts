/**
 * Runs ryokan-tunnel (packages/tunnel), which encrypts the connections of a live migration. QEMU
 * uses plain Unix sockets on both nodes. See docs/decisions/0019-migration-tunnel.md.
 */
import { rmSync } from 'node:fs';
import { PassThrough } from 'node:stream';
import { RyokanError, textOf } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { installedPath } from '../host/install-layout.ts';
import { ExecError, run } from '../host/process/exec.ts';
import type { StreamAddress } from '../storage/copy/streams/node-stream.ts';
import type { TaskContext } from '../tasks/task.ts';
import { cipherSuites } from './connection-settings.ts';
import { freePort } from './free-port.ts';

/** A Unix socket, the account that may use it, and the confinement of its tunnel. */
export interface TunnelSocket {
  readonly path: string;
  readonly uid: number;
  readonly gid: number;
  /** The user and group as which the tunnel runs. It must differ from `uid`, whose processes the tunnel could signal. */
  readonly runAs: number;
  /** The only folder that the tunnel sees. On the target, it must contain the socket under the same name. */
  readonly root: string;
}

export interface Tunnels {
  /** Aborts with the task, or when a tunnel has failed or cannot reach the other node. */
  readonly signal: AbortSignal;
  /**
   * Starts the source's end of a tunnel, which listens on the socket and connects to `address`. Returns the socket's
   * path. QEMU's memory needs a client of its own kind, which never breaks a multifd channel (packages/tunnel/drain.c).
   */
  open(role: ClientRole, socket: TunnelSocket, address: StreamAddress): Promise<string>;
  /**
   * Starts the target's end, which listens on a free port of `host` and connects to the socket. Returns the port.
   * `onLost` is called when an authenticated connection fails.
   */
  listen(socket: TunnelSocket, address: Omit<StreamAddress, 'port'>, onLost?: () => void): Promise<number>;
}

type ClientRole = 'client' | 'memory-client';

/** The exit status of a server whose port is taken. */
const portInUseStatus = 3;
const maxListenAttempts = 10;

const maxLoggedProblems = 5;

/** Runs `work`. Its tunnels are closed when it ends or the task is aborted, which unblocks whatever waits for them. */
export async function withTunnels<T>(
  task: Pick<TaskContext, 'signal' | 'log'>,
  work: (tunnels: Tunnels) => Promise<T>,
): Promise<T> {
  const [broken, closed] = [new AbortController(), new AbortController()];
  const signal = AbortSignal.any([task.signal, broken.signal]);
  const stop = AbortSignal.any([signal, closed.signal]);
  const exits: Promise<void>[] = [];
  const problems = new Set<string>();
  /** Returns false if the port is in use. */
  const start = (
    role: ClientRole | 'server',
    { path: socket, uid, gid, runAs, root }: TunnelSocket,
    { host, port, key }: StreamAddress,
    onLost?: () => void,
  ) =>
    new Promise<boolean>((resolve, reject) => {
      stop.throwIfAborted();
      rmSync(socket, { force: true });
      // The input stays open, because the tunnel exits at its end.
      const input = new PassThrough();
      input.write(Buffer.from(key, 'hex'));
      stop.addEventListener('abort', () => input.end());
      const args = [role, host, port, socket, cipherSuites(), uid, gid, runAs, root].map(String);
      const exit = run(installedPath('ryokan-tunnel'), args, {
        inputFrom: input,
        // A memory client must end by itself, even if the worker's process group is killed.
        ...(role === 'memory-client' ? { ownProcessGroup: true } : { signal: stop }),
        waitForExitOnAbort: true,
        onLine(line, stream) {
          if (stream === 'stdout' && line === 'lost') onLost?.();
          else if (stream === 'stdout') resolve(true);
          else if (line !== '' && problems.size < maxLoggedProblems) problems.add(line);
        },
      });
      const onExit = (cause: unknown) => {
        if (cause instanceof ExecError && cause.code === portInUseStatus) resolve(false);
        // After a lost connection, a memory client exits with status 0, and QEMU knows whether that matters.
        else if (cause !== undefined && !stop.aborted) broken.abort(tunnelError(host, port, cause));
        reject(stop.reason);
        input.end();
        rmSync(socket, { force: true });
      };
      exits.push(exit.then(() => onExit(undefined), onExit));
    });
  const open: Tunnels['open'] = (role, socket, address) =>
    start(role, socket, address).then(() => socket.path);
  const listen: Tunnels['listen'] = async (socket, address, onLost) => {
    for (let attempt = 1; ; attempt++) {
      // Another task can take the port before the tunnel binds it.
      const port = await freePort(address.host);
      if (await start('server', socket, { ...address, port }, onLost)) return port;
      if (attempt === maxListenAttempts)
        throw tunnelError(address.host, port, new Error('Address already in use'));
    }
  };
  try {
    return await work({ signal, open, listen });
  } catch (error) {
    // The error itself says only that a local socket was closed.
    if (!task.signal.aborted)
      for (const problem of problems) task.log(msg`[migration.tunnelProblem] tunnel: ${problem}`);
    throw broken.signal.aborted ? broken.signal.reason : error;
  } finally {
    closed.abort();
    await Promise.allSettled(exits);
  }
}

const tunnelError = (host: string, port: number, cause: unknown): RyokanError =>
  new RyokanError(
    'failed',
    msg`[migration.tunnelFailed] the tunnel at ${host}, port ${port}, has failed: ${textOf(cause)}. Check the network and the firewall between the nodes`,
    { cause },
  );

/** Starts the daemon in its own session and waits until it is ready. */
import { spawn } from 'node:child_process';
import { closeSync, openSync, readSync, statSync, watch } from 'node:fs';
import { basename, join } from 'node:path';
import type { DataPaths } from '@ryokan/server/host/paths.ts';
import { daemonFlags, mallocTrimEnv } from '@ryokan/server/host/process/heap-tuning.ts';
import { type Ready, readReady } from './node-settings.ts';
import { note, Problem } from './terminal.ts';

/** Interval between progress messages while waiting for a slow startup. */
const reportIntervalMs = 60_000;
/** After this many reports, stop waiting and leave the daemon running. */
const maxReports = 10;

/**
 * Shell wrapper that waits for a line on stdin before it execs the daemon. This lets the parent transfer the
 * PID file before the daemon runs.
 */
const gate = 'read -r go && exec "$@" </dev/null';

/**
 * Resolves when DATA/run/ready names the new process. Resolves to undefined if the daemon is still starting
 * after ten minutes, because a busy machine or a large number of guests is no reason to kill it. Rejects with
 * the last lines of the log if the daemon exits. `onPid` is called before the daemon starts running.
 */
export async function startDetached(
  program: string,
  paths: DataPaths,
  onPid: (pid: number) => void,
): Promise<Ready | undefined> {
  const logPath = join(paths.log, 'daemon.log');
  const log = openSync(logPath, 'a', 0o640);
  const logStart = statSync(logPath).size;
  const daemon = [process.execPath, ...daemonFlags, program, '--data', paths.root];
  const child = spawn('/bin/sh', ['-c', gate, 'ryokan-daemon', ...daemon], {
    cwd: '/',
    env: { ...process.env, ...mallocTrimEnv },
    detached: true,
    stdio: ['pipe', log, log],
  });
  closeSync(log);
  const fail = (what: string) => new Problem(`${what}${tail(logPath, logStart)}`);
  return new Promise((resolve, reject) => {
    let reported = 0;
    const timer = setInterval(() => {
      reported++;
      note(
        `the daemon (pid ${child.pid}) is not ready after ${(reported * reportIntervalMs) / 1000} s; see ${logPath}`,
      );
      if (reported === maxReports) settle(undefined);
    }, reportIntervalMs);
    const checkReady = () => {
      const ready = child.pid === undefined ? undefined : readReady(paths, child.pid);
      if (ready) settle(ready);
    };
    const watcher = watch(paths.run, (_event, name) => {
      if (name === null || name === basename(paths.ready)) checkReady();
    });
    const settle = (result: Ready | Error | undefined) => {
      clearInterval(timer);
      watcher.close();
      child.removeAllListeners();
      child.stdin?.destroy();
      child.unref();
      if (!(result instanceof Error)) return resolve(result);
      // Kill the daemon and wait for it to exit, so that it cannot write while the start is being rolled
      // back.
      const isRunning = child.pid !== undefined && child.exitCode === null && child.signalCode === null;
      if (!isRunning) return reject(result);
      child.once('exit', () => reject(result)).kill('SIGKILL');
    };
    child.on('error', (error) => settle(fail(`the daemon could not be started: ${error.message}`)));
    child.on('exit', (code, signal) =>
      settle(
        fail(`the daemon ended ${signal ? `by ${signal}` : `with exit code ${code}`} instead of serving`),
      ),
    );
    try {
      if (child.pid === undefined) return;
      onPid(child.pid);
      child.stdin?.end('go\n');
    } catch (error) {
      settle(error instanceof Error ? error : new Error(String(error)));
    }
  });
}

/** Returns the last 15 lines that were appended to the log after offset `start`. */
function tail(path: string, start: number): string {
  const file = openSync(path, 'r');
  try {
    const buffer = Buffer.alloc(64 * 1024);
    const from = Math.max(start, statSync(path).size - buffer.length);
    const text = buffer.toString('utf8', 0, readSync(file, buffer, 0, buffer.length, from)).trimEnd();
    return text ? `; its last lines:\n${text.split('\n').slice(-15).join('\n')}` : '';
  } finally {
    closeSync(file);
  }
}

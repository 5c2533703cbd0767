/** Starts the daemon as a session of its own and waits until it serves. */
import { spawn } from 'node:child_process';
import { closeSync, openSync, readSync, statSync, watch } from 'node:fs';
import { basename, join } from 'node:path';
import type { DataPaths } from '@ryokan/server/host/paths.ts';
import { daemonFlags, returnsMemory } from '@ryokan/server/host/process/heap-tuning.ts';
import { type Ready, readReady } from './node-settings.ts';
import { inProject, note, Problem } from './terminal.ts';

/** A start that takes longer is reported, and goes on (ms). */
const reportEvery = 60_000;
/** After so many reports the daemon is left alone to become ready, or not. */
const reports = 10;

/** Waits for a line before it becomes the program: until then the pid file is passed to it. */
const gate = 'read -r go && exec "$@" </dev/null';

/**
 * Resolves when DATA/run/ready names the new process; with undefined when the daemon still works on its start after ten
 * minutes: a busy machine, or many guests to look after, are no reason to kill it. Rejects with the last lines of its
 * log when it has ended. `pass` gets the pid before the daemon runs.
 */
export async function startDetached(
  paths: DataPaths,
  pass: (pid: number) => void,
): Promise<Ready | undefined> {
  const logPath = join(paths.log, 'daemon.log');
  const log = openSync(logPath, 'a', 0o640);
  const logStart = statSync(logPath).size;
  const daemon = [process.execPath, ...daemonFlags, inProject('dist', 'daemon.js'), '--data', paths.root];
  const child = spawn('/bin/sh', ['-c', gate, 'ryokan-daemon', ...daemon], {
    cwd: '/',
    env: { ...process.env, ...returnsMemory },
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
        `the daemon (pid ${child.pid}) is not ready after ${(reported * reportEvery) / 1000} s; see ${logPath}`,
      );
      if (reported === reports) settle(undefined);
    }, reportEvery);
    const look = () => {
      const ready = child.pid === undefined ? undefined : readReady(paths, child.pid);
      if (ready) settle(ready);
    };
    const watcher = watch(paths.run, (_event, name) => {
      if (name === null || name === basename(paths.ready)) look();
    });
    const settle = (result: Ready | Error | undefined) => {
      clearInterval(timer);
      watcher.close();
      child.removeAllListeners();
      child.stdin?.destroy();
      child.unref();
      if (!(result instanceof Error)) return resolve(result);
      // Undoing the start must not meet a process that still writes.
      const runs = child.pid !== undefined && child.exitCode === null && child.signalCode === null;
      if (!runs) return reject(result);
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
      pass(child.pid);
      child.stdin?.end('go\n');
    } catch (error) {
      settle(error instanceof Error ? error : new Error(String(error)));
    }
  });
}

/** What was added to the log since `start`, its last 15 lines. */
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

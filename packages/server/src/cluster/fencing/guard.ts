/** The guard process of this node (packages/guard/main.c): started, asked, ended. It outlives the daemon, as guests do. */
import { spawn } from 'node:child_process';
import { existsSync } from 'node:fs';
import { connect } from 'node:net';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import type { DataPaths } from '../../host/paths.ts';
import { cgroupMounts } from '../../host/process/cgroup.ts';
import { claimPidFile, readPidFile, removePidFile } from '../../host/process/pidfile.ts';
import { limits } from './keys.ts';

const here = dirname(fileURLToPath(import.meta.url));
const program = join(here, 'ryokan-guard');
/** Milliseconds for an answer; the end waits for the cluster. */
const patience = 3000;
const endPatience = 8000;

export const guardSocket = (paths: DataPaths): string => join(paths.run, 'guard.sock');
const pidFile = (paths: DataPaths): string => join(paths.run, 'guard.pid');

export interface GuardStatus {
  /** alive: heartbeats succeed, and HA guests may run. */
  readonly phase: 'waiting' | 'alive' | 'killing' | 'idle';
  /** Milliseconds since the last successful heartbeat was sent; -1: none yet. */
  readonly heartbeatAge: number;
  readonly guests: number;
  /** Identity of the watchdog; empty while none runs. */
  readonly watchdog: string;
  /** Seconds, as the watchdog confirmed them. */
  readonly timeout: number;
  /** Why the watchdog does not run. */
  readonly problem: string;
  /** The watchdog has caused the last boot. */
  readonly resetLastTime: boolean;
  readonly realtime: boolean;
  readonly locked: boolean;
}

export const isGuardRunning = (paths: DataPaths): boolean => readPidFile(pidFile(paths)) !== undefined;

/** Folders that hold the control groups of all guests, in each hierarchy by which they can be killed. */
function groupParents(controlGroup: string): string[] {
  const { v1, v2 } = cgroupMounts();
  const mounts = v1.cpu === undefined ? [v2?.path] : [v1.cpu, v1.freezer];
  return [...new Set(mounts.filter((mount) => mount !== undefined))].map((mount) =>
    join(mount, controlGroup),
  );
}

/** No error when it runs. `watchdog`: path of a device. */
export function startGuard(paths: DataPaths, controlGroup: string, watchdog: string): void {
  if (isGuardRunning(paths)) return;
  const parents = groupParents(controlGroup);
  if (!existsSync(program) || parents.length === 0)
    throw new RyokanError(
      'unsupported',
      msg(
        'ha.noGuard',
      )`This node cannot protect HA guests: ${parents.length === 0 ? 'it has no control groups' : `${program} is missing`}`,
    );
  const heartbeat = [process.execPath, '--max-semi-space-size=2', join(here, 'heartbeat.js'), paths.root];
  const child = spawn(
    program,
    [
      ...['serve', guardSocket(paths), watchdog, String(limits.deadline * 1000), String(limits.watchdog)],
      ...[...parents, '--', ...heartbeat],
    ],
    { detached: true, cwd: '/', stdio: 'ignore', env: { PATH: '/usr/sbin:/usr/bin:/sbin:/bin' } },
  );
  child.on('error', () => {});
  if (child.pid !== undefined) claimPidFile(pidFile(paths), child.pid);
  child.unref();
}

/** Ends it in order; the watchdog ends with it. False when the guard has to stay. */
export async function endGuard(paths: DataPaths, how: 'fenced' | 'open'): Promise<boolean> {
  if (!isGuardRunning(paths)) return true;
  if ((await askGuard(paths, `end ${how}`, endPatience)) !== 'ended') return false;
  removePidFile(pidFile(paths));
  return true;
}

/** Undefined: it does not run, or does not answer. */
export async function guardStatus(paths: DataPaths): Promise<GuardStatus | undefined> {
  const answer = isGuardRunning(paths) ? await askGuard(paths, 'status') : undefined;
  return answer === undefined ? undefined : (JSON.parse(answer) as GuardStatus);
}

/** One request and its answer, a line each; undefined without an answer. */
export function askGuard(paths: DataPaths, request: string, time = patience): Promise<string | undefined> {
  return new Promise((resolve) => {
    let answer = '';
    const socket = connect(guardSocket(paths));
    socket.setTimeout(time, () => socket.destroy());
    socket.on('data', (data) => {
      answer += String(data);
    });
    socket.on('error', () => {});
    socket.on('close', () => resolve(answer.endsWith('\n') ? answer.trimEnd() : undefined));
    socket.write(`${request}\n`);
  });
}

/**
 * Put before a program and its arguments to start it as part of an HA guest. It joins these control groups, and becomes the
 * program only if the guard lets the guest run here; root has to start it.
 */
export const underGuard = (paths: DataPaths, vmid: number, groups: readonly string[]): string[] => [
  program,
  'enter',
  guardSocket(paths),
  String(vmid),
  ...groups,
  '--',
];

/** Starts the watchdog at `path` and never feeds it. */
export const testWatchdogCommand = (path: string): string[] => [
  program,
  'test',
  path,
  String(limits.watchdog),
];

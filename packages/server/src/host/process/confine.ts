/**
 * Runs a long-lived process with only the files that it is given, and without a view of other processes. Unlike
 * sandbox.ts, it keeps the node's users and network, and files can be added later. The work is done by
 * packages/native-helper/confine.c. See docs/decisions/0006-confined-vms.md.
 */

import { readFile } from 'node:fs/promises';
import { Socket } from 'node:net';
import { join } from 'node:path';
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { deadline } from '../../util/deadline.ts';
import { type Owner, readDirOrEmpty } from '../files.ts';
import { installedPath } from '../install-layout.ts';
import { type Mount, readMounts, unescapeField } from '../mount-table.ts';
import { run } from './exec.ts';
import { type LaunchOptions, launch } from './launch.ts';
import { gateCommand, type PassGate, watchGate } from './launch-gate.ts';
import { claimPidFile, type ProcessId } from './pidfile.ts';
import { isAlive, ownPid, processStat } from './procfs.ts';
import { signalProcess } from './terminate.ts';

/** One item of the process's file system. packages/native-helper/confined-root.c describes the kinds. */
export type RootEntry =
  | readonly [kind: 'read' | 'write', path: string, detail?: 'recursive' | 'revocable']
  | readonly [kind: 'replace' | 'link' | 'hugetlbfs', path: string, detail: string]
  | readonly [kind: 'hide' | 'folder' | 'ptmx', path: string];

export interface Confinement {
  readonly account: Owner;
  /** The only supplementary group. */
  readonly group: number;
  /** Applied in order. */
  readonly entries: readonly RootEntry[];
}

export interface ConfinedLaunchOptions extends Pick<LaunchOptions, 'log' | 'env'> {
  readonly pidFile: string;
  /** Called before the PID file is written. If it throws, the process is killed. */
  readonly onSpawn?: (process: ProcessId) => void;
  /** Passed as the file descriptors 3 and up. The caller may close its copies once the function has returned. */
  readonly files?: readonly number[];
  /** A command that runs as root on the node, and then executes its arguments. */
  readonly prefix?: readonly string[];
  /** Holds the process before the program until `passGate` is called. */
  readonly hasGate?: boolean;
}

export interface ConfinedProcess {
  /** Undefined if the process has exited already. Its log has the reason. */
  readonly process: ProcessId | undefined;
  readonly exited: AbortSignal;
  readonly passGate: PassGate | undefined;
}

/** Binding a file looks it up on its storage. */
const bindTimeout = deadline(60_000, 'progress');

const wordsOf = (entries: readonly RootEntry[]): string[] =>
  entries.flatMap(([kind, path, detail = '']) => [kind, path, detail]);

/** Returns the command prefix that confines a program and writes its PID to `reportFd`. */
const confineCommand = ({ account, group, entries }: Confinement, reportFd: number): string[] => [
  installedPath('ryokan-helper'),
  ...['confine', account.uid, account.gid, group, reportFd].map(String),
  ...wordsOf(entries),
  '--',
];

/** Like `launch`. Rejects if the launcher cannot be executed. */
export async function launchConfined(
  confinement: Confinement,
  command: readonly string[],
  { pidFile, onSpawn, files = [], prefix = [], hasGate, ...options }: ConfinedLaunchOptions,
): Promise<ConfinedProcess> {
  const reportFd = 3 + files.length;
  const gate = hasGate ? gateCommand(reportFd + 1) : [];
  const [program = '', ...args] = [...prefix, ...confineCommand(confinement, reportFd), ...gate, ...command];
  const pipes = hasGate ? (['pipe', 'pipe'] as const) : (['pipe'] as const);
  const { child, spawned } = launch(program, args, { ...options, files: [...files, ...pipes] });
  // The listener must exist before the launcher exits, at which point Node.js discards the unread data of its pipes.
  const passGate = hasGate ? watchGate(child) : undefined;
  await spawned;
  const { pid, exited } = await readReport(child.stdio[reportFd]);
  const startTime = pid === undefined ? undefined : processStat(pid)?.startTime;
  if (pid === undefined || startTime === undefined) return { process: undefined, exited, passGate };
  const process = { pid, startTime };
  try {
    onSpawn?.(process);
    if (isAlive(pid) && claimPidFile(pidFile, pid)) signalProcess(process, 'SIGKILL');
  } catch (error) {
    signalProcess(process, 'SIGKILL');
    throw error;
  }
  return { process, exited, passGate };
}

/** The pipe carries the PID, and closes when the process has exited. */
async function readReport(pipe: unknown): Promise<{ pid: number | undefined; exited: AbortSignal }> {
  if (!(pipe instanceof Socket)) throw new Error('the launcher has no pipe for the PID');
  const exit = new AbortController();
  const pid = await new Promise<number | undefined>((resolve) => {
    pipe.on('error', () => {});
    pipe.once('data', (line: Buffer) => resolve(Number.parseInt(line.toString(), 10)));
    pipe.once('close', () => {
      exit.abort();
      resolve(undefined);
    });
  });
  pipe.unref();
  return { pid, exited: exit.signal };
}

/** Returns the init process of a confined process. It exits by itself, but the process cannot outlive it. */
export function initOf({ pid }: ProcessId): ProcessId | undefined {
  const parent = processStat(pid)?.parent;
  const startTime = parent && ownPid(parent) === 1 ? processStat(parent)?.startTime : undefined;
  // The node's own init is also number 1 in its namespace.
  return parent && parent !== 1 && startTime !== undefined ? { pid: parent, startTime } : undefined;
}

/** Adds entries to the file system of a running confined process whose user is `uid`. */
export async function addEntries(pid: number, uid: number, entries: readonly RootEntry[]): Promise<void> {
  if (entries.length === 0) return;
  const args = ['add-to-confined', String(pid), String(uid), ...wordsOf(entries)];
  await run(installedPath('ryokan-helper'), args, { timeout: bindTimeout });
}

/** Removes the revocable entries that the process does not have open. A bound file keeps its space and its storage busy. */
export async function removeUnusedEntries(pid: number): Promise<void> {
  const paths = (await readFile(`/proc/${pid}/mountinfo`, 'utf8')).split('\n').flatMap((line) => {
    const [, , , , point = '', options = ''] = line.split(' ');
    return options.split(',').includes('nosymfollow') ? [unescapeField(point)] : [];
  });
  if (paths.length === 0) return;
  const args = ['remove-unused-from-confined', String(pid), ...paths];
  await run(installedPath('ryokan-helper'), args, { timeout: bindTimeout });
}

/**
 * Throws 'state' if a confined process has a file of the mount. Call it before umount(8), which does not notice that,
 * because the process uses a mount of its own. Only reads /proc, so it does not block on an unreachable server.
 */
export async function assertNotUsedByConfined({ device, root, point }: Mount): Promise<void> {
  for (const pid of readDirOrEmpty('/proc').map(Number)) {
    // The program comes right after its init process.
    if (!(pid > 0) || ownPid(pid) !== 2) continue;
    const mounts = await readMounts(pid).catch(() => []);
    if (!mounts.some((mount) => mount.point === '/' && mount.source === 'confined')) continue;
    const used = mounts.find(
      (mount) => mount.device === device && `${mount.root}/`.startsWith(join(root, '/')),
    );
    if (used)
      throw new RyokanError(
        'state',
        msg`[node.mountUsedByVm] ${point} is busy, because a running VM (process ${pid}) uses '${used.point}'. Stop the VM or detach the file first`,
      );
  }
}

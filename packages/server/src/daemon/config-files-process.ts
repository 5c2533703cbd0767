/** Starts the process that exposes the config as files (bin/config-files.ts) and restarts it if it exits. */
import { type ChildProcess, spawn } from 'node:child_process';
import { existsSync, mkdirSync, readdirSync } from 'node:fs';
import { createInterface } from 'node:readline';
import { setTimeout as sleep } from 'node:timers/promises';
import { messageOf } from '@ryokan/api/errors.ts';
import type { Logger } from '../host/log.ts';
import { readMounts } from '../host/mount-table.ts';
import { run } from '../host/process/exec.ts';
import { recordUnexpected } from '../host/unexpected-errors.ts';

export interface ConfigFilesOptions {
  readonly program: string;
  readonly data: string;
  /** Mount point, or undefined to disable the file view. */
  readonly folder: string | undefined;
  readonly log: Logger;
}

const restartDelayMs = 5000;
/** A mount that hangs must not keep the node from starting. */
const mountTimeoutMs = 15_000;

/**
 * Resolves when the files are there or the first attempt has failed, because scripts use them as soon as the node is
 * ready. Returns a function that stops the process.
 */
export async function showConfigFiles({
  program,
  data,
  folder,
  log,
}: ConfigFilesOptions): Promise<() => void> {
  if (folder === undefined) return () => {};
  let child: ChildProcess | undefined;
  let timer: NodeJS.Timeout | undefined;
  let isStopped = false;
  const start = async () => {
    const blockingReason = await prepareMountPoint(folder);
    if (isStopped) return;
    if (blockingReason !== undefined)
      return log.warn({ folder, reason: blockingReason }, 'the configuration is not shown as files');
    // The child detects that the daemon has exited when its stdin closes.
    child = spawn(process.execPath, ['--max-semi-space-size=2', program, data, folder], {
      stdio: ['pipe', 'pipe', 'pipe'],
      cwd: '/',
    });
    child.stdin?.on('error', () => {});
    if (child.stderr) createInterface(child.stderr).on('line', (line) => log.warn({ line }, 'config files'));
    child.once('error', (err) => log.error({ err }, 'the configuration is not shown as files'));
    child.once('exit', () => {
      timer = setTimeout(() => void begin(), restartDelayMs);
    });
    // The child prints a line once it has mounted the folder.
    await new Promise((resolve) => {
      child?.once('error', resolve).once('exit', resolve).stdout?.once('data', resolve);
    });
  };
  const begin = () => start().catch((error: unknown) => recordUnexpected(error, 'the config files'));
  await Promise.race([begin(), sleep(mountTimeoutMs, undefined, { ref: false })]);
  return () => {
    isStopped = true;
    clearTimeout(timer);
    child?.removeAllListeners('exit');
    child?.stdin?.end();
  };
}

/**
 * Prepares the mount point and returns the reason if it is unusable. Unmounts any stale mount left by an
 * earlier process.
 */
async function prepareMountPoint(folder: string): Promise<string | undefined> {
  if (!existsSync('/dev/fuse')) return 'this machine has no /dev/fuse';
  const staleMounts = (await readMounts()).filter(
    ({ point, source }) => point === folder && source === 'ryokan',
  );
  for (const { point } of staleMounts) await run('umount', ['-l', point]);
  try {
    mkdirSync(folder, { recursive: true });
    return readdirSync(folder).length === 0 ? undefined : 'the folder is not empty';
  } catch (error) {
    return messageOf(error);
  }
}

/**
 * Manages lxcfs, which provides /proc files that show a container's own memory, CPUs and uptime. On systemd
 * hosts, systemd runs lxcfs. Elsewhere, the first container start launches it. A single instance serves all
 * containers and outlives the daemon, because running containers have its files mounted.
 */
import { spawn } from 'node:child_process';
import { existsSync, mkdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { messageOf } from '@ryokan/api/errors.ts';
import { readTextIfPresent } from '../../host/files.ts';
import { run } from '../../host/process/exec.ts';
import type { GuestServices } from '../core/guest-services.ts';
import { lxcfsRoot } from './host-input.ts';

const program = '/usr/bin/lxcfs';
/** Timeout for lxcfs to mount its file system. */
const mountTimeoutMs = 5_000;
const pollIntervalMs = 20;

/**
 * Starts lxcfs if necessary. Returns false if it is unavailable, in which case containers start without it.
 */
export async function ensureLxcfs({ locks, paths, log }: GuestServices): Promise<boolean> {
  if (isResponding()) return true;
  if (existsSync('/run/systemd/system') || !existsSync(program)) return false;
  try {
    return await locks.with(
      'lxcfs',
      async () => isResponding() || (await start(join(paths.run, 'lxcfs.pid'))),
    );
  } catch (error) {
    log.warn({ reason: messageOf(error) }, 'lxcfs could not be started');
    return false;
  }
}

async function start(pidFile: string): Promise<boolean> {
  // A killed lxcfs leaves a stale mount on which every access fails.
  if (isMounted()) await run('umount', ['--lazy', lxcfsRoot]);
  mkdirSync(lxcfsRoot, { recursive: true });
  const child = spawn(program, ['--pidfile', pidFile, lxcfsRoot], {
    detached: true,
    cwd: '/',
    stdio: 'ignore',
    env: { PATH: '/usr/sbin:/usr/bin:/sbin:/bin' },
  });
  child.on('error', () => {});
  child.unref();
  for (
    const end = Date.now() + mountTimeoutMs;
    Date.now() < end && child.exitCode === null;
    await sleep(pollIntervalMs)
  )
    if (isResponding()) return true;
  return false;
}

/** Returns whether lxcfs is working. Reads a file, because the mount remains after the process has died. */
function isResponding(): boolean {
  try {
    return isMounted() && readFileSync(join(lxcfsRoot, 'proc/uptime'), 'utf8') !== '';
  } catch {
    return false;
  }
}

const isMounted = (): boolean =>
  (readTextIfPresent('/proc/self/mountinfo') ?? '')
    .split('\n')
    .some((line) => line.split(' ')[4] === lxcfsRoot && line.includes(' - fuse.lxcfs '));

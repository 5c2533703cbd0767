/**
 * Runs each benchmark in a process of its own, on this machine's programs or in a new Debian 13 system. A crash or a
 * hang then costs only that benchmark, and none of its processes disturbs the next.
 */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdir, mkdtemp, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { note } from '@ryokan/admin/terminal.ts';
import { messageOf } from '@ryokan/api/errors.ts';
import { readTextIfPresent } from '@ryokan/server/host/files.ts';
import { debianRelease, ensurePackages } from '../../scripts/build/debian.ts';
import { inProject, projectRoot } from '../../scripts/checkout.ts';
import { debian13Launcher } from '../../scripts/test/debian13.ts';
import { endLeftovers, killTree } from '../../scripts/test/leftover-processes.ts';
import { type Launcher, launchOnHost } from '../../scripts/test/run-vitest.ts';
import { selection } from './selection.ts';

export interface Platform {
  readonly launcher: Launcher;
  /** Starts this program. It gets the path of a file for its JSON result as its last argument. */
  readonly command: readonly string[];
}

/** The test code of each benchmark whose downloads must be prepared, because the Debian 13 system has no network. */
const assetsOf: Readonly<Record<string, readonly string[]>> = {
  application: ['application-images'],
  stack: ['application-images', 'docker-image'],
  'many-guests': ['built-in-image'],
};

export async function openPlatform(needsDebian13: boolean, names: readonly string[]): Promise<Platform> {
  const program = process.argv[1] ?? '';
  if (needsDebian13 && debianRelease() !== '13') {
    const assets = names
      .flatMap((name) => assetsOf[name] ?? [])
      .map((file) => `test/support/images/${file}.ts`);
    const launcher = await debian13Launcher({ mounts: [], packages: [] }, assets);
    return { launcher, command: ['node', program] };
  }
  if (needsDebian13) await installPeers(names.flatMap((name) => selection[name]?.peers ?? []));
  return { launcher: launchOnHost, command: [process.execPath, program] };
}

async function installPeers(names: readonly string[]): Promise<void> {
  // Whether this machine accepts SSH logins is the decision of its administrator.
  for (const name of names.filter((peer) => peer !== 'openssh-server'))
    await ensurePackages([name]).catch((error: unknown) => note(messageOf(error)));
}

/** The time that a job gets to stop its nodes and guests before it is killed. */
const cleanupMs = 60_000;

export interface Job {
  readonly name: string;
  readonly args: readonly string[];
  readonly peers?: readonly string[] | undefined;
  /** Ends the job and all of its processes. */
  readonly signal: AbortSignal;
}

/** Returns what the job has written, or throws. The logs of its nodes are kept unless it exits with code 0. */
export async function runJob<T>({ launcher, command }: Platform, job: Job): Promise<T> {
  const { name, args, peers, signal } = job;
  await mkdir(inProject('test-output'), { recursive: true });
  const logFolder = await mkdtemp(inProject('test-output', `bench-${name}-`));
  const output = join(logFolder, 'result.json');
  const env = { RYOKAN_TEST_LOGS: logFolder, RYOKAN_LAB_LOGS: logFolder };
  const launch = { command: [...command, ...args, output], env, logFolder, optionalPackages: peers };
  const code = await launcher(launch, async (program, words) => {
    if (signal.aborted) return 1;
    const child = spawn(program, words, {
      cwd: projectRoot,
      detached: true,
      stdio: ['ignore', 'inherit', 'inherit'],
      env: { ...process.env, ...env },
    });
    let timer: NodeJS.Timeout | undefined;
    const stop = () => {
      child.kill('SIGTERM');
      timer = setTimeout(() => child.pid && killTree(child.pid), cleanupMs);
    };
    signal.addEventListener('abort', stop);
    await once(child, 'exit').finally(() => {
      signal.removeEventListener('abort', stop);
      clearTimeout(timer);
    });
    if (child.exitCode !== 0 && child.pid) await endLeftovers(child.pid, logFolder);
    return child.exitCode ?? 1;
  });
  const text = readTextIfPresent(output);
  if (code === 0) await rm(logFolder, { recursive: true });
  else note(`bench: ${name}: the logs are in ${logFolder}`);
  if (text) return JSON.parse(text) as T;
  signal.throwIfAborted();
  throw new Error(`its process exited with code ${code}`);
}

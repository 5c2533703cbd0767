/** Runs commands in a running container with lxc-attach. */
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { closeSync, existsSync, fchmodSync, fchownSync } from 'node:fs';
import { Socket } from 'node:net';
import { constants } from 'node:os';
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { pipeFactory } from '../../../host/native/pipe.ts';
import { pipeToStdin, withUmask } from '../../../host/process/exec.ts';
import { waitUntil } from '../../../util/wait-until.ts';
import type { GuestServices } from '../../core/guest-services.ts';
import { readGuest } from '../../core/guest-store.ts';
import {
  type AttachProgram,
  type CommandRunner,
  type CommandSettings,
  commandKillDelaySeconds,
  type GuestCommand,
  type OutputStream,
  signalExitCodeBase,
} from '../../exec/command.ts';
import { type ApplicationCommand, prepareApplicationCommand } from '../application/command.ts';
import { containerCgroup } from '../cgroup.ts';
import { lxcRunPaths } from '../run-paths.ts';
import { lxcContainerArgs, requireRunningContainer } from './power.ts';

type Attachment = AttachProgram & Partial<Pick<ApplicationCommand, 'root'>>;

/** A background process can keep the output open. It counts as complete after this long without data. */
const silenceMs = 500;

function assertReady(services: GuestServices, vmid: number): void {
  const { settings, store } = services;
  const { lock } = readGuest(store, 'lxc', settings.node, vmid).file.properties;
  requireRunningContainer(services, vmid);
  // An attached process freezes too. A task that has locked the container thaws it by itself.
  if (!lock && containerCgroup(vmid, settings.controlGroup).frozen())
    throw new RyokanError('state', msg`[exec.paused] CT ${vmid} is paused. Resume it and repeat the action`);
}

function attach(
  services: GuestServices,
  vmid: number,
  argv: readonly string[],
  settings: CommandSettings,
): Attachment {
  const program = 'lxc-attach';
  const options = [...lxcContainerArgs(services, vmid), '--clear-env'];
  const { application } = lxcRunPaths(services.paths, vmid);
  if (existsSync(application)) {
    const prepared = prepareApplicationCommand(application, argv, settings);
    return { ...prepared, program, args: [...options, '--', ...prepared.argv] };
  }
  const variables = ['HOME=/root', ...(settings.env ?? [])].flatMap((variable) => ['--set-var', variable]);
  return { program, args: [...options, ...variables, '--', ...argv], release: () => {} };
}

interface Started {
  readonly child: ChildProcess;
  readonly streams: Partial<Record<'stdin' | OutputStream, Socket>>;
}

async function start({ program, args, root }: Attachment, { files = {} }: GuestCommand): Promise<Started> {
  const createPipe = await pipeFactory();
  const streams: Started['streams'] = {};
  const childEnds: number[] = [];
  const pipeFor = (name: 'stdin' | OutputStream) => {
    const { readEnd, writeEnd } = createPipe();
    const writable = name === 'stdin';
    const [fd, childEnd] = writable ? [writeEnd, readEnd] : [readEnd, writeEnd];
    childEnds.push(childEnd);
    streams[name] = new Socket({ fd, writable, readable: !writable }).on('error', () => {});
    // Any user of the container may then open /dev/stdout.
    fchmodSync(fd, 0o666);
    if (root) fchownSync(fd, root.uid, root.gid);
    return childEnd;
  };
  try {
    const stdio = [files.stdin ?? pipeFor('stdin'), files.stdout ?? pipeFor('stdout'), pipeFor('stderr')];
    // lxc-attach itself enters the container, so it gets no environment either.
    const env = { PATH: '/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin' };
    // A new session keeps the command away from the terminal and the process group of this process.
    const child = withUmask(0o022, () => spawn(program, args, { stdio, env, cwd: '/', detached: true }));
    return { child, streams };
  } catch (error) {
    for (const stream of Object.values(streams)) stream.destroy();
    throw error;
  } finally {
    for (const file of childEnds) closeSync(file);
  }
}

function killProcessGroup({ pid, exitCode, signalCode }: ChildProcess): void {
  if (pid === undefined || exitCode !== null || signalCode !== null) return;
  const send = (signal: NodeJS.Signals) => {
    try {
      process.kill(-pid, signal);
    } catch {
      // All processes have exited.
    }
  };
  send('SIGTERM');
  setTimeout(send, commandKillDelaySeconds * 1000, 'SIGKILL');
}

/** Resolves at the end of the stream, or once the stream is silent after the command's exit. */
async function forwardOutput(
  stream: Socket,
  consume: (bytes: Buffer) => void | Promise<void>,
  exited: Promise<unknown>,
): Promise<void> {
  let isActive = false;
  let isConsuming = false;
  const read = async () => {
    for await (const bytes of stream) {
      isConsuming = true;
      await consume(bytes);
      [isActive, isConsuming] = [true, false];
    }
  };
  const isSilent = () => {
    const wasActive = isActive || isConsuming;
    isActive = false;
    return !wasActive;
  };
  const ended = new AbortController();
  const waitForSilence = () => {
    // Two intervals must pass, so that a stall of this process is not mistaken for silence.
    isActive = true;
    return waitUntil(isSilent, { initialDelayMs: silenceMs, intervalMs: silenceMs, signal: ended.signal });
  };
  await Promise.race([read(), exited.then(waitForSilence)]).finally(() => ended.abort());
}

async function waitForCommand({ child, streams }: Started, command: GuestCommand): Promise<number> {
  const { input, onOutput, signal } = command;
  const exited = once(child, 'exit');
  const failed = new Promise<never>((_, reject) => {
    if (signal.aborted) reject(signal.reason);
    signal.addEventListener('abort', () => reject(signal.reason));
    if (typeof input !== 'object') streams.stdin?.end(input ?? '');
    else if (streams.stdin) pipeToStdin(input, streams.stdin).catch(reject);
  });
  const outputs = (['stdout', 'stderr'] as const).map((name) => {
    const stream = streams[name];
    return stream && forwardOutput(stream, (bytes) => onOutput(bytes, name), exited);
  });
  await Promise.race([failed, Promise.all([exited, ...outputs])]);
  return child.exitCode ?? signalExitCodeBase + constants.signals[child.signalCode ?? 'SIGKILL'];
}

async function run(services: GuestServices, vmid: number, command: GuestCommand): Promise<number> {
  const attachment = attach(services, vmid, command.argv, command);
  let started: Started | undefined;
  try {
    started = await start(attachment, command);
    return await waitForCommand(started, command);
  } finally {
    // The signal comes first, so that the command does not take an interrupted input for a complete one.
    if (started) killProcessGroup(started.child);
    for (const stream of Object.values(started?.streams ?? {})) stream.destroy();
    attachment.release();
  }
}

export const containerCommands: CommandRunner = { assertReady, run, attach };

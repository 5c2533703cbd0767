import { closeSync, existsSync, openSync, rmSync } from 'node:fs';
import { basename } from 'node:path';
import type { RyokanError } from '@ryokan/api/errors.ts';
import { type AnyText, msg } from '@ryokan/api/text.ts';
import type { DataPaths } from '../../../host/paths.ts';
import { whileWorking } from '../../../host/process/activity.ts';
import type { RootEntry } from '../../../host/process/confine.ts';
import { run } from '../../../host/process/exec.ts';
import { launch } from '../../../host/process/launch.ts';
import { logSize } from '../../../host/process/log-rotation.ts';
import { waitUntil } from '../../../util/wait-until.ts';
import type { ChangeContext, GuestServices } from '../../core/guest-services.ts';
import { PrivateRunFolder } from '../confinement/run-folder.ts';
import { launchVmProcess } from '../confinement/vm-process.ts';
import { guestAccount } from '../guest-account.ts';
import { qemuLogTail } from '../lifecycle/process.ts';
import { qemuRunPaths } from '../run-paths.ts';
import { type HelperFiles, livenessFifoPath } from './helper-process.ts';

/** Timeout for a helper to start listening on its socket. */
const listenTimeoutMs = 5000;

/** Descriptor 3 is the FIFO. */
export const firstHelperFd = 4;

/** Returns the private folder of a confined helper. */
export const helperFolder = (paths: DataPaths, vmid: number, { socket }: HelperFiles): PrivateRunFolder =>
  new PrivateRunFolder(paths, vmid, `${basename(socket)}-helper`);

interface HelperOwner {
  readonly services: GuestServices;
  readonly vmid: number;
  /** Without it, the start cannot be aborted. */
  readonly context?: Pick<ChangeContext, 'signal'>;
}

export interface HelperProgram extends HelperFiles {
  readonly program: string;
  readonly args: readonly string[];
  /** Runs the helper as the user of the VMs, with only these files. Without it, the helper runs as root. */
  readonly confinedTo?: readonly RootEntry[];
  /** For a confined helper without a socket, the file in the run folder that it creates once it is ready. */
  readonly readyFile?: string;
  /** Passed as the file descriptors `firstHelperFd` and up. */
  readonly files?: readonly number[];
  /** Converts a problem description into the error to throw. */
  readonly failure: (problem: AnyText) => RyokanError;
}

/** Starts the helper with its output appended to the VM's log, and waits until it is listening. */
export async function startHelper(owner: HelperOwner, helper: HelperProgram): Promise<void> {
  const { services, vmid, context } = owner;
  const { program, socket, failure } = helper;
  const logStart = logSize(qemuRunPaths(services.paths, vmid).log);
  const fifoPath = livenessFifoPath(socket);
  rmSync(fifoPath, { force: true });
  await run('mkfifo', ['-m', '600', fifoPath]);
  // Open read-write, because opening a FIFO write-only blocks until there is a reader.
  const fifoFd = openSync(fifoPath, 'r+');
  const { pid, hasExited, isListening } = await launchHelper(owner, helper, fifoFd).finally(() =>
    closeSync(fifoFd),
  );
  const isReady = await waitUntil(() => hasExited() || isListening(), {
    intervalMs: 10,
    timeoutMs: listenTimeoutMs,
    keepsWaiting: pid ? whileWorking(pid) : undefined,
    ...(context ? { signal: context.signal } : {}),
  });
  if (isReady && !hasExited()) return;
  const logTail = qemuLogTail(services.paths, vmid, logStart);
  throw failure(msg`[qemu.helperNotStarted] ${program.split('/').at(-1) ?? ''} did not start: ${logTail}`);
}

async function launchHelper(
  { services, vmid }: HelperOwner,
  { program, args, socket, pidFile, confinedTo, readyFile, files = [] }: HelperProgram,
  fifoFd: number,
): Promise<{ pid: number | undefined; hasExited(): boolean; isListening(): boolean }> {
  const options = { log: qemuRunPaths(services.paths, vmid).log, pidFile, files: [fifoFd, ...files] };
  if (!confinedTo) {
    const { child, hasExited } = launch(program, args, options);
    return { pid: child.pid, hasExited, isListening: () => existsSync(socket) };
  }
  const folder = helperFolder(services.paths, vmid, { socket, pidFile });
  const { process, exited } = await launchVmProcess(services, vmid, [program, ...args], {
    ...options,
    account: guestAccount(),
    folder,
    entries: confinedTo,
  });
  const isListening = () => (readyFile === undefined ? folder.publish(socket) : folder.has(readyFile));
  return { pid: process?.pid, hasExited: () => exited.aborted, isListening };
}

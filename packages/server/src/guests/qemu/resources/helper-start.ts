import { closeSync, existsSync, openSync, rmSync } from 'node:fs';
import { basename } from 'node:path';
import type { RyokanError } from '@ryokan/api/errors.ts';
import { type AnyText, msg } from '@ryokan/api/text.ts';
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
  { program, args, socket, pidFile, confinedTo }: HelperProgram,
  fifoFd: number,
): Promise<{ pid: number | undefined; hasExited(): boolean; isListening(): boolean }> {
  const options = { log: qemuRunPaths(services.paths, vmid).log, pidFile, files: [fifoFd] };
  if (!confinedTo) {
    const { child, hasExited } = launch(program, args, options);
    return { pid: child.pid, hasExited, isListening: () => existsSync(socket) };
  }
  const folder = new PrivateRunFolder(services.paths, vmid, basename(program));
  const { process, exited } = await launchVmProcess(services, vmid, [program, ...args], {
    ...options,
    account: guestAccount(),
    folder,
    entries: confinedTo,
  });
  return { pid: process?.pid, hasExited: () => exited.aborted, isListening: () => folder.publish(socket) };
}

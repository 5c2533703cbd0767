/**
 * Runs hook scripts. A hook script is a snippet that runs as root in four phases of a guest's lifecycle, with
 * the arguments `<vmid> <phase>`. Its output goes to the task log. A failure in pre-start aborts the start,
 * while failures in other phases are only warnings.
 *
 * Non-root users can modify snippets through any storage that points to the same directory. Scripts therefore
 * need approval, which root@pam gives by setting the option. Each run checks the script against the approved
 * digest and executes exactly the bytes that were checked. The same applies to the neighbor files that the script uses.
 */

import { spawn } from 'node:child_process';
import { createHash } from 'node:crypto';
import { existsSync } from 'node:fs';
import { mkdir, readFile, rm } from 'node:fs/promises';
import { basename, dirname, join } from 'node:path';
import type { Readable } from 'node:stream';
import { messageOf, RyokanError } from '@ryokan/api/errors.ts';
import { type AnyText, msg, type Text } from '@ryokan/api/text.ts';
import { approveHookscript, readApprovals } from '../../config-store/documents/approvals.ts';
import { ensureDir, recreateFile, writeFileAtomic } from '../../host/files.ts';
import { launch } from '../../host/process/launch.ts';
import type { GuestRuntime } from './driver.ts';
import type { GuestServices } from './guest-services.ts';
import { guestCommand, requireGuestOwner, salvageGuest } from './guest-store.ts';
import { findNeighbors, locatesItself, type Neighbor, readApprovedNeighbors } from './hooks/neighbors.ts';

export type HookPhase = 'pre-start' | 'post-start' | 'pre-stop' | 'post-stop';

/** Receives the output of the script. */
export interface HookLog {
  readonly log: (line: AnyText) => void;
  readonly warn: (line: AnyText) => void;
  readonly signal?: AbortSignal;
}

/** Maximum run time of a script. Longer work must run in the background. */
const hookTimeoutMs = 300_000;
/**
 * How long to wait for remaining output after the script exits. A background process may keep the pipes open.
 */
const outputDrainTimeoutMs = 200;
/** Replaces `outputDrainTimeoutMs` before `onOutputCut`, so that a `tee` that is about to end is not reported. */
const reportedDrainTimeoutMs = 5000;

/**
 * Approves the current contents of a script. Called when root@pam sets the option, which no other user may
 * do. Throws 'parameter' if the script is not runnable.
 */
export async function approveScript(services: GuestServices, volid: string): Promise<void> {
  const { sha256, path, text } = await readScript(services, volid);
  const found = await findNeighbors(path, text);
  const neighbors = Object.fromEntries(found.map((file) => [file.name, file.sha256]));
  await approveHookscript(services.store, 'root@pam', volid, {
    sha256,
    ...(found.length > 0 ? { neighbors } : {}),
  });
}

/** Returns the digest of the script's current contents, or undefined if the script cannot be read. */
export async function scriptDigest(services: GuestServices, volid: string): Promise<string | undefined> {
  const script = await readScript(services, volid).catch(() => undefined);
  return script?.sha256;
}

/** Returns whether this node's copy of a hook script lacks an approval. Rejects if it cannot be read. */
export async function isScriptRefused(services: GuestServices, volid: string): Promise<boolean> {
  const { sha256, path } = await readScript(services, volid);
  const approval = readApprovals(services.store)?.hookscripts[volid];
  // `assertApproved` records the digest of such a script at its first run.
  if (approval?.review && approval.sha256 === undefined) return false;
  return (
    approval?.sha256 !== sha256 || (await readApprovedNeighbors(path, approval.neighbors)).changed.length > 0
  );
}

/** Runs the pre-start hook. Throws 'failed' if the script fails. */
export async function preStart(services: GuestServices, vmid: number, log: HookLog): Promise<void> {
  const volid = hookscriptOf(services, vmid);
  if (volid !== undefined) await runHook(services, vmid, volid, 'pre-start', log);
}

/** Records that the guest is running, so that the post-stop hook runs no matter how the guest exits. */
export async function scheduleStopHook(
  services: GuestServices,
  runtime: GuestRuntime,
  vmid: number,
): Promise<void> {
  const volid = hookscriptOf(services, vmid);
  if (volid !== undefined) recreateFile(runtime.stopHookFile(services.paths, vmid), volid, 0o600);
}

export function postStart(services: GuestServices, vmid: number, log: HookLog): Promise<void> {
  return tryHook(services, vmid, hookscriptOf(services, vmid), 'post-start', log);
}

export function preStop(services: GuestServices, vmid: number, log: HookLog): Promise<void> {
  return tryHook(services, vmid, hookscriptOf(services, vmid), 'pre-stop', log);
}

/** Runs the post-stop hook, at most once each time the guest stops. The caller must hold the guest lock. */
export async function postStop(
  services: GuestServices,
  runtime: GuestRuntime,
  vmid: number,
  log: HookLog,
): Promise<void> {
  const hook = runtime.stopHookFile(services.paths, vmid);
  const volid = await readFile(hook, 'utf8').catch(() => undefined);
  if (volid === undefined) return;
  await rm(hook, { force: true });
  // Omit the abort signal. The guest has exited, so the hook must run even if the task was canceled.
  await tryHook(services, vmid, volid, 'post-stop', {
    log: (line) => log.log(line),
    warn: (line) => log.warn(line),
  });
}

function hookscriptOf(services: GuestServices, vmid: number): string | undefined {
  // Parse leniently so that a guest with a damaged config can still be stopped.
  const { type } = requireGuestOwner(services.store, vmid);
  return salvageGuest(services.store, type, services.settings.node, vmid).file.properties.hookscript;
}

async function tryHook(
  services: GuestServices,
  vmid: number,
  volid: string | undefined,
  phase: HookPhase,
  log: HookLog,
): Promise<void> {
  if (volid === undefined) return;
  try {
    await runHook(services, vmid, volid, phase, log);
  } catch (error) {
    log.warn(messageOf(error));
  }
}

async function runHook(
  services: GuestServices,
  vmid: number,
  volid: string,
  phase: HookPhase,
  log: HookLog,
): Promise<void> {
  const script = await readScript(services, volid);
  await assertApproved(services, vmid, volid, script.sha256);
  const path = await writePrivateCopy(services, volid, script);
  const problem = await runScript(path, [String(vmid), phase], log);
  // A script can also skip a file that it does not find, such as `$DIR/$vmid.conf`, without failing.
  if ((problem !== undefined || phase === 'pre-start') && locatesItself(script.text))
    log.log(
      msg`[guest.hookscriptCopy] Unlike in Proxmox VE, a private copy of the script runs. Its folder has only the files that the script named when root@pam set the option. Use absolute paths for other files, or set the option again`,
    );
  if (problem !== undefined) {
    throw new RyokanError(
      'failed',
      msg`[guest.hookscriptFailed] the hook script '${volid}' of guest ${vmid} failed in phase ${phase}: ${problem}`,
      {
        context: { vmid, volid },
      },
    );
  }
}

/** Throws 'forbidden' unless the digest is approved. The error tells root how to approve the script. */
async function assertApproved(
  { store }: GuestServices,
  vmid: number,
  volid: string,
  sha256: string,
): Promise<void> {
  const approval = readApprovals(store)?.hookscripts[volid];
  if (approval?.sha256 === sha256) return;
  // The script predates approvals and was unreadable during the upgrade, so record its digest now.
  if (approval?.review && approval.sha256 === undefined)
    return approveHookscript(store, 'upgrade', volid, { ...approval, sha256 });
  const tool = guestCommand(requireGuestOwner(store, vmid).type);
  throw new RyokanError(
    'forbidden',
    approval
      ? msg`[approval.hookscriptChanged] the hook script '${volid}' was not run: it has changed since root@pam approved it. Review it, then approve it as root on the node: ${tool} set ${vmid} --hookscript ${volid}`
      : msg`[approval.hookscriptUnknown] the hook script '${volid}' was not run: root@pam has not approved it. Review it, then approve it as root on the node: ${tool} set ${vmid} --hookscript ${volid}`,
    { context: { vmid, volid } },
  );
}

/**
 * Runs a script that is not tied to a guest, with the given arguments and environment variables. Throws if
 * root@pam has not approved its current contents or if the script fails.
 */
export async function runApprovedScript(
  services: GuestServices,
  volid: string,
  args: readonly string[],
  env: Readonly<Record<string, string>>,
  log: HookLog,
): Promise<void> {
  await runOrThrow(volid, await approvedCopy(services, volid), args, log, { env });
}

/** Returns the path of a private copy of the script. Throws if root@pam has not approved its current contents. */
export async function approvedCopy(services: GuestServices, volid: string): Promise<string> {
  const script = await readScript(services, volid);
  if (readApprovals(services.store)?.hookscripts[volid]?.sha256 !== script.sha256) {
    throw new RyokanError(
      'forbidden',
      msg`[approval.backupScript] the hook script '${volid}' was not run: root@pam has not approved its present text. Review it, then save the backup job with this script as root@pam, or run vzdump once with --script`,
      { context: { volid } },
    );
  }
  return writePrivateCopy(services, volid, script);
}

interface ScriptOptions {
  readonly env?: NodeJS.ProcessEnv;
  /** Lifts the limit on the run time. */
  readonly isUnlimited?: boolean;
  /** Called if a background process still has the script's output open. Its further output is discarded. */
  readonly onOutputCut?: (() => void) | undefined;
}

/** Runs the program at `path`. Throws if it fails. `volid` names the script in the error. */
export async function runOrThrow(
  volid: string,
  path: string,
  args: readonly string[],
  log: HookLog,
  options: ScriptOptions,
): Promise<void> {
  const problem = await runScript(path, args, log, options);
  if (problem === undefined) return;
  throw new RyokanError(
    'failed',
    msg`[guest.scriptFailed] the hook script '${volid}' failed (${args.join(' ')}): ${problem}`,
    { context: { volid } },
  );
}

interface Script {
  readonly path: string;
  readonly text: Buffer;
  /** Hex SHA-256 of `text`. */
  readonly sha256: string;
}

/** Reads a snippet, or the script of a backup at an absolute path. Throws 'parameter' if it is not runnable. */
async function readScript(services: GuestServices, volid: string): Promise<Script> {
  const unusableError = (problem: Text) =>
    new RyokanError(
      'parameter',
      msg`[guest.hookscriptUnusable] hookscript: '${volid}' cannot be used: ${problem}`,
      { context: { key: 'hookscript' } },
    );
  const volume = volid.startsWith('/') ? undefined : await services.storage.info(volid);
  if (volume && volume.content !== 'snippets')
    throw unusableError(
      msg`[guest.hookscriptContent] its content type is '${volume.content}' instead of 'snippets'`,
    );
  const path = volume ? await services.storage.path(volid) : volid;
  const text = await readFile(path);
  if (!/^(?:#!|\x7fELF)/.test(text.toString('latin1', 0, 4)))
    throw unusableError(
      msg`[guest.hookscriptInterpreter] its first line does not specify an interpreter, such as #!/bin/sh`,
    );
  return { path, text, sha256: createHash('sha256').update(text).digest('hex') };
}

/** Returns the script's approved neighbor files. Throws 'forbidden' if one of them has changed. */
async function requireNeighbors(
  { store }: GuestServices,
  volid: string,
  script: Script,
): Promise<Neighbor[]> {
  const approved = readApprovals(store)?.hookscripts[volid]?.neighbors;
  const { files, changed } = await readApprovedNeighbors(script.path, approved);
  if (changed.length === 0) return files;
  throw new RyokanError(
    'forbidden',
    msg`[approval.neighborChanged] the hook script '${volid}' was not run: files that it uses are missing or have changed since root@pam approved it (${changed.join(', ')}). Review them, then set the script again as root@pam`,
    { context: { volid } },
  );
}

/**
 * Writes a copy of the script and its neighbor files that only root can modify, and returns the script's path. The copy
 * is not removed, because the script's background processes may still be reading it.
 */
async function writePrivateCopy(services: GuestServices, volid: string, script: Script): Promise<string> {
  const neighbors = await requireNeighbors(services, volid, script);
  const files = [{ ...script, name: basename(volid) }, ...neighbors];
  const contents = JSON.stringify(files.map(({ name, sha256 }) => [name, sha256]));
  const all = join(services.paths.run, 'hookscripts');
  const folder = join(
    all,
    neighbors.length > 0 ? createHash('sha256').update(contents).digest('hex') : script.sha256,
  );
  await ensureDir(all, { mode: 0o700 });
  for (const { name, text } of files) {
    const path = join(folder, name);
    await mkdir(dirname(path), { recursive: true, mode: 0o700 });
    if (!existsSync(path)) await writeFileAtomic(path, text, { mode: 0o700 });
  }
  return join(folder, basename(volid));
}

/** Runs a script. Resolves to undefined on success, or to a description of the failure. */
function runScript(
  path: string,
  args: readonly string[],
  log: HookLog,
  { env, isUnlimited, onOutputCut }: ScriptOptions = {},
): Promise<Text | undefined> {
  return new Promise((resolve) => {
    const options = { cwd: '/', env: { ...process.env, ...env } };
    const child = spawn(path, args, { ...options, stdio: ['ignore', 'pipe', 'pipe'] });
    for (const stream of [child.stdout, child.stderr]) eachLine(stream, (line) => log.log(line));
    let timedOut = false;
    const timer = setTimeout(() => {
      timedOut = true;
      child.kill('SIGKILL');
    }, hookTimeoutMs);
    if (isUnlimited) clearTimeout(timer);
    const stop = () => child.kill('SIGTERM');
    log.signal?.addEventListener('abort', stop, { once: true });
    const end = (problem: Text | undefined) => {
      clearTimeout(timer);
      log.signal?.removeEventListener('abort', stop);
      const drainMs = onOutputCut ? reportedDrainTimeoutMs : outputDrainTimeoutMs;
      const done = setTimeout(() => {
        onOutputCut?.();
        for (const stream of [child.stdout, child.stderr]) discardOutput(stream);
        resolve(problem);
      }, drainMs);
      child.once('close', () => {
        clearTimeout(done);
        resolve(problem);
      });
    };
    child.once('error', (error) =>
      end(msg`[guest.hookNotStarted] it could not be started (${error.message})`),
    );
    child.once('exit', (code, signal) => {
      if (timedOut)
        end(msg`[guest.hookTimeout] it did not end within ${hookTimeoutMs / 1000} s and was killed`);
      else if (code === 0) end(undefined);
      else
        end(
          code === null
            ? msg`[guest.hookKilled] it was killed by ${String(signal)}`
            : msg`[guest.hookExitCode] exit code ${code}`,
        );
    });
  });
}

/**
 * Hands a pipe over to a reader that outlives this process and exits with the last writer. Without a reader, a
 * background process of the script would be killed by SIGPIPE at its next write.
 */
function discardOutput(stream: Readable): void {
  if (stream.destroyed) return;
  launch('cat', [], { stdin: stream });
  stream.destroy();
}

function eachLine(stream: NodeJS.ReadableStream, onLine: (line: string) => void): void {
  stream.setEncoding('utf8');
  let rest = '';
  stream.on('data', (text: string) => {
    const lines = (rest + text).split('\n');
    rest = lines.pop() ?? '';
    for (const line of lines) onLine(line);
  });
  stream.on('end', () => {
    if (rest !== '') onLine(rest);
  });
}

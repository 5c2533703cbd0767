/**
 * Brings a file tree up to date with one run of rsync. Each rsync on this node runs in a sandbox that contains only /usr
 * and the trees, so a symlink in a container's files cannot redirect it.
 */
import { Readable } from 'node:stream';
import { ExecError } from '../../../host/process/exec.ts';
import type { MustWait } from '../../../host/process/pause-when-full.ts';
import { CopyError } from './copy-error.ts';
import { type RootSandbox, runInRoot } from './root-sandbox.ts';
import { passOptions, type SyncPass } from './rsync-options.ts';
import { isWriteError, type OutputListeners, outputOptions, outputReader } from './rsync-output.ts';
import type { Transport } from './transports.ts';

export interface SyncOptions extends OutputListeners {
  /**
   * For a source that is in use, and that a later pass copies again. 'any' accepts each file that could not be copied.
   * 'unreadable' accepts those that vanish or cannot be read, but not those that cannot be written.
   */
  readonly skipsFiles?: 'any' | 'unreadable' | undefined;
  /** In bytes per second. */
  readonly rateLimit?: number | undefined;
  /** Pauses the copy while the target is low on free space. */
  readonly mustWait?: MustWait | undefined;
  readonly signal: AbortSignal;
}

/** Exit codes for files that could not be copied (23) or have vanished (24). */
const partialTransferCodes = [23, 24];

/**
 * `tree` is the end on this node. Rejects with CopyError, or with the error of the signal
 * or of the transport, but only after rsync has left the tree. The caller must flush the target.
 */
export async function syncTree(
  tree: RootSandbox,
  transport: Transport,
  pass: SyncPass,
  options: SyncOptions,
): Promise<void> {
  const { skipsFiles, rateLimit, mustWait, signal } = options;
  const args = [
    ...passOptions(pass),
    ...outputOptions(options),
    ...(rateLimit === undefined ? [] : [`--bwlimit=${Math.max(1, Math.round(rateLimit / 1024))}`]),
    ...(pass.paths ? (transport.listArgs ?? []) : []),
    ...transport.args,
  ];
  const sandbox = { ...tree, folder: '/', allAttributes: true };
  const transportFailed = new AbortController();
  const { connect } = transport;
  let writeError: string | undefined;
  try {
    await runInRoot(sandbox, '/usr/bin/rsync', args, {
      ...(pass.paths && { inputFrom: Readable.from(pass.paths) }),
      ...(connect && { onChannel: (channel) => connect(channel, (error) => transportFailed.abort(error)) }),
      okCodes: skipsFiles ? [0, ...partialTransferCodes] : [0],
      onData: outputReader(options),
      onLine(line) {
        if (skipsFiles === 'unreadable' && isWriteError(line)) writeError ??= line;
      },
      signal: AbortSignal.any([signal, transportFailed.signal]),
      mustWait,
    });
  } catch (error) {
    signal.throwIfAborted();
    const failure = error instanceof ExecError ? CopyError.from(error) : error;
    // A full target also breaks the connection.
    if (!(failure instanceof CopyError && failure.isNoSpace)) transportFailed.signal.throwIfAborted();
    throw failure;
  }
  transportFailed.signal.throwIfAborted();
  if (writeError !== undefined) throw new CopyError(writeError);
}

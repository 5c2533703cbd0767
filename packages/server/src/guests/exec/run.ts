/** Runs a command inside a VM or container of this node. It takes no lock, and passes nothing of the node's environment. */
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import type { Deadline } from '../../util/deadline.ts';
import type { GuestServices } from '../core/guest-services.ts';
import { guestDriver } from '../drivers.ts';
import type { GuestCommand } from './command.ts';

export interface GuestRunOptions extends Partial<Omit<GuestCommand, 'argv' | 'isStreamed' | 'signal'>> {
  /** The result has only this many of the last bytes of each stream. Defaults to 1 MiB. */
  readonly maxOutputBytes?: number;
  /** Time in ms, or a deadline, after which the command is killed. */
  readonly timeout?: number | Deadline | undefined;
  /** Kills the command, and rejects with the signal's reason. */
  readonly signal?: AbortSignal | undefined;
}

/** The output is untrusted and can contain secrets. */
export interface GuestRunResult {
  readonly code: number;
  readonly stdout: string;
  readonly stderr: string;
  readonly isTruncated: boolean;
}

export class GuestCommandTimeout extends RyokanError {
  constructor(vmid: number, timeoutMs: number) {
    super(
      'failed',
      msg`[exec.timeout] the command in guest ${vmid} did not finish within ${timeoutMs / 1000} s and was stopped`,
    );
    this.name = 'GuestCommandTimeout';
  }
}

/** Keeps the end of a stream. */
class Tail {
  private chunks: Buffer[] = [];
  private keptBytes = 0;
  private totalBytes = 0;

  constructor(private readonly maxBytes: number) {}

  add(bytes: Buffer): void {
    this.totalBytes += bytes.length;
    if (this.maxBytes === 0) return;
    this.chunks.push(bytes);
    this.keptBytes += bytes.length;
    // Many tiny chunks take more memory than their bytes.
    if (this.keptBytes > 2 * this.maxBytes || this.chunks.length > 4096) this.compact();
  }

  get isTruncated(): boolean {
    return this.totalBytes > this.maxBytes;
  }

  compact(): Buffer {
    const kept = Buffer.concat(this.chunks).subarray(-this.maxBytes);
    [this.chunks, this.keptBytes] = [[kept], kept.length];
    return kept;
  }
}

/**
 * Resolves whatever the exit code is. Rejects with 'state' if the guest is stopped or paused, or if the agent of a VM
 * does not respond.
 */
export async function runInGuest(
  services: GuestServices,
  vmid: number,
  argv: readonly string[],
  { maxOutputBytes = 1024 ** 2, timeout, signal, onOutput, ...options }: GuestRunOptions = {},
): Promise<GuestRunResult> {
  signal?.throwIfAborted();
  const { commands } = guestDriver(services, vmid);
  commands.assertReady(services, vmid);
  const tails = { stdout: new Tail(maxOutputBytes), stderr: new Tail(maxOutputBytes) };
  const stop = new AbortController();
  const onAbort = () => stop.abort(signal?.reason);
  signal?.addEventListener('abort', onAbort);
  const timeoutMs = typeof timeout === 'object' ? timeout.ms() : timeout;
  const timer =
    timeoutMs && setTimeout(() => stop.abort(new GuestCommandTimeout(vmid, timeoutMs)), timeoutMs);
  try {
    const code = await commands.run(services, vmid, {
      ...options,
      argv,
      isStreamed: onOutput !== undefined || typeof options.input === 'object',
      signal: stop.signal,
      onOutput(bytes, stream) {
        tails[stream].add(bytes);
        return onOutput?.(bytes, stream);
      },
    });
    const { stdout, stderr } = tails;
    const isTruncated = stdout.isTruncated || stderr.isTruncated;
    return { code, stdout: String(stdout.compact()), stderr: String(stderr.compact()), isTruncated };
  } catch (error) {
    stop.signal.throwIfAborted();
    throw error;
  } finally {
    clearTimeout(timer);
    signal?.removeEventListener('abort', onAbort);
  }
}

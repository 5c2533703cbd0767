/**
 * Runs the `ceph` program with the files in /etc/ceph. Without quorum it would wait for minutes, so every call has
 * a timeout. Arguments appear in error messages and in the process list; pass keys as `input` with `-i -`.
 */
import { closeSync, constants, futimesSync, openSync, statSync } from 'node:fs';
import { RyokanError } from '@ryokan/api/errors.ts';
import { type AnyText, msg } from '@ryokan/api/text.ts';
import { assertNotDryRun } from '../config-store/dry-run.ts';
import { ExecError } from '../host/process/exec.ts';
import { runTool } from '../host/process/tools.ts';
import { currentTask } from '../tasks/current-task.ts';
import { deadline } from '../util/deadline.ts';
import { remainingElectionWaitMs } from './change-request.ts';

export interface CephOptions {
  readonly timeoutMs?: number | undefined;
  /** The signal of a task. Queries with a signal or in a task wait 20 s by default, because no request is waiting. */
  readonly signal?: AbortSignal | undefined;
  /** Data for stdin. */
  readonly input?: string | undefined;
}

export interface CephResult {
  /** 0, or the errno with which Ceph refused the command, such as 2 (ENOENT) or 16 (EBUSY). */
  readonly code: number;
  readonly stdout: string;
  readonly stderr: string;
  /** The explanation from Ceph: stderr, or stdout if stderr is empty. */
  readonly text: string;
}

export const queryTimeout = deadline(4000, 'load');
export const requestTimeoutMs = () => Math.max(queryTimeout.ms(), remainingElectionWaitMs());
/** Longer than an election of the monitors, during which they do not respond. */
const taskQueryTimeoutMs = () => 5 * queryTimeout.ms();
export const changeTimeout = deadline(60_000, 'load');

const defaultTimeoutMs = (signal: AbortSignal | undefined): number =>
  signal || currentTask() ? taskQueryTimeoutMs() : requestTimeoutMs();

/** Thrown when Ceph responds and refuses a command. */
export class CephCommandError extends RyokanError {
  readonly errno: number;
  constructor(args: readonly string[], { code, text }: CephResult) {
    super('failed', msg`[ceph.commandFailed] 'ceph ${args.join(' ')}' failed: ${text}`);
    this.errno = code;
  }
}

/** The code is not 'unavailable', which clients take to mean that the node is unreachable. */
class CephUnreachableError extends RyokanError {
  constructor(message: AnyText) {
    super('state', message);
  }
}

/**
 * Returns true if there was no usable response: a timeout, a failed connection or unreadable output. The state of
 * Ceph is then unknown, and a change may or may not have been applied.
 */
export const isCephUnreachable = (error: unknown): boolean => error instanceof CephUnreachableError;

const connectionFailure =
  /error connecting to the cluster|Error initializing cluster client|RADOS timed out|^timed out|^Cluster connection|InterruptedOrTimeoutError/m;

/** Returns the response of Ceph, including a refusal. Throws if there is none. */
export async function cephAttempt(args: readonly string[], options: CephOptions = {}): Promise<CephResult> {
  const { signal, input, timeoutMs = defaultTimeoutMs(signal) } = options;
  const result = await runTool('ceph', args, {
    timeout: Math.max(1, Math.ceil(timeoutMs)),
    okCodes: Array.from({ length: 256 }, (_, code) => code),
    ...(signal ? { signal } : {}),
    ...(input === undefined ? {} : { input }),
  }).catch((error: unknown) => {
    signal?.throwIfAborted();
    if (!(error instanceof ExecError)) throw error;
    throw new CephUnreachableError(
      msg`[ceph.timeout] got timeout: Ceph did not respond to 'ceph ${args.join(' ')}' within ${Math.round(timeoutMs / 1000)} seconds. Check that a majority of the monitors and one manager are running`,
    );
  });
  const text = result.stderr.trim() || result.stdout.trim();
  if (result.code !== 0 && connectionFailure.test(text))
    throw new CephUnreachableError(
      msg`[ceph.cannotConnect] cannot connect to Ceph: ${text.split('\n').at(-1) ?? ''}. Check the monitors and the files in /etc/ceph`,
    );
  return { ...result, text };
}

/** Runs a read-only command and returns its JSON output. */
export async function cephQuery<T>(args: readonly string[], options: CephOptions = {}): Promise<T> {
  const result = await cephAttempt(['--format', 'json', ...args], options);
  if (result.code !== 0) throw new CephCommandError(args, result);
  try {
    return parseCephJson(result.stdout) as T;
  } catch {
    // The parser's message is omitted because it quotes the output, which may contain keys.
    throw new CephUnreachableError(
      msg`[ceph.unreadable] the response to 'ceph ${args.join(' ')}' is not valid JSON. Try again`,
    );
  }
}

/** Ceph prints `nan` and `inf` without quotes, for example as the usage of an empty OSD. They become null. */
export function parseCephJson(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    return JSON.parse(
      text.replace(/"(?:[^"\\]|\\.)*"|-?\b(?:nan|inf|NaN|Infinity)\b/g, (token) =>
        token.startsWith('"') ? token : 'null',
      ),
    );
  }
}

/** Runs a command that changes Ceph, and throws if Ceph refuses it. The default timeout is 60 s. */
export async function cephChange(args: readonly string[], options: CephOptions = {}): Promise<CephResult> {
  assertNotDryRun(`ceph ${args.join(' ')}`);
  try {
    const result = await cephAttempt(args, {
      ...options,
      timeoutMs: options.timeoutMs ?? changeTimeout.ms(),
    });
    if (result.code !== 0) throw new CephCommandError(args, result);
    return result;
  } finally {
    invalidateCephCache();
  }
}

interface CacheEntry {
  readonly response: Promise<unknown>;
  readonly stamp: number | undefined;
  settledAt?: number;
}

const cache = new Map<string, CacheEntry>();
/** Responses are dropped after this time, so that an idle daemon holds none. */
const maxCacheAgeMs = 60_000;
const maxFailureAgeMs = 5000;
/** Workers make the changes and the daemon has the cache, so they communicate through this file's mtime. */
const changeStamp = '/run/ceph/ryokan-changed';

/** Discards the cached responses in all processes of this node. */
export function invalidateCephCache(): void {
  cache.clear();
  try {
    // The user ceph owns the folder, so a link must not be followed.
    const { O_CREAT, O_WRONLY, O_NOFOLLOW, O_NONBLOCK } = constants;
    const file = openSync(changeStamp, O_CREAT | O_WRONLY | O_NOFOLLOW | O_NONBLOCK, 0o600);
    futimesSync(file, new Date(), new Date());
    closeSync(file);
  } catch {
    // Without the stamp, the entries of other processes expire by age.
  }
}

/**
 * Like `cephQuery`, for pages and never for safety decisions. Concurrent callers share one call and must not modify
 * the result. A failure is remembered for up to 5 s.
 */
export function cachedCephQuery<T>(args: readonly string[], maxAgeMs: number): Promise<T> {
  const key = JSON.stringify(args);
  const stamp = statSync(changeStamp, { throwIfNoEntry: false })?.mtimeMs;
  const known = cache.get(key);
  if (known && known.stamp === stamp && performance.now() - (known.settledAt ?? Infinity) < maxAgeMs)
    return known.response as Promise<T>;
  const response = cephQuery<T>(args, { timeoutMs: queryTimeout.ms() });
  const entry: CacheEntry = { response, stamp };
  const keepFor = (ms: number) => () => {
    entry.settledAt = performance.now();
    setTimeout(() => cache.get(key) === entry && cache.delete(key), ms).unref();
  };
  response.then(keepFor(maxCacheAgeMs), keepFor(maxFailureAgeMs));
  cache.set(key, entry);
  return response;
}

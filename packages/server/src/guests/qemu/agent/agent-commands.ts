/** Guest agent operations that need more than a single request: processes, files and file system freezing. */
import type { AgentCallOptions, AgentSession } from './agent-client.ts';

/** Timeout for a request or response with much data. The agent buffers up to 16 MiB of output per stream. */
const dataTimeoutMs = 60_000;

/** Starts a program in the guest and returns its guest PID. With `capture`, `execStatus` returns the output. */
export async function execInGuest(
  agent: AgentSession,
  command: readonly string[],
  input: string | Buffer | undefined,
  capture = true,
): Promise<number> {
  const [path = '', ...args] = command;
  const request = {
    path,
    arg: args,
    'capture-output': capture,
    ...(input === undefined ? {} : { 'input-data': Buffer.from(input).toString('base64') }),
  };
  const options = Buffer.isBuffer(input) ? { timeout: dataTimeoutMs } : {};
  return (await agent.call<{ pid: number }>('guest-exec', request, options)).pid;
}

export interface ExecResponse {
  readonly exited: boolean;
  readonly exitcode?: number;
  readonly signal?: number;
  readonly 'out-data'?: string;
  readonly 'err-data'?: string;
  readonly 'out-truncated'?: boolean;
  readonly 'err-truncated'?: boolean;
}

/** Exec status in the public API format, with decoded output and booleans as 0 or 1. */
export interface ExecStatus {
  exited: 0 | 1;
  exitcode?: number;
  signal?: number;
  'out-data'?: string;
  'err-data'?: string;
  'out-truncated'?: 0 | 1;
  'err-truncated'?: 0 | 1;
}

/** Like `execStatus`, in the format of the agent. */
export const execResponse = (agent: AgentSession, pid: number): Promise<ExecResponse> =>
  agent.call<ExecResponse>('guest-exec-status', { pid }, { timeout: dataTimeoutMs });

/**
 * Returns the status of a program started by `execInGuest`. The agent reports an exited program only once.
 */
export async function execStatus(agent: AgentSession, pid: number): Promise<ExecStatus> {
  const response = await execResponse(agent, pid);
  const status: ExecStatus = { exited: bit(response.exited) };
  if (response.exitcode !== undefined) status.exitcode = response.exitcode;
  if (response.signal !== undefined) status.signal = response.signal;
  for (const stream of ['out', 'err'] as const) {
    const data = response[`${stream}-data`];
    const truncated = response[`${stream}-truncated`];
    if (data !== undefined) status[`${stream}-data`] = textOf(Buffer.from(data, 'base64'));
    if (truncated !== undefined) status[`${stream}-truncated`] = bit(truncated);
  }
  return status;
}

const bit = (value: boolean): 0 | 1 => (value ? 1 : 0);

/**
 * Decodes guest data for a JSON response. Uses UTF-8 if the data is valid UTF-8 and otherwise Latin-1, so
 * that no bytes are lost.
 */
export function textOf(bytes: Buffer): string {
  const text = bytes.toString('utf8');
  return Buffer.from(text).equals(bytes) ? text : bytes.toString('latin1');
}

/** Maximum number of bytes per read request. */
const chunkSize = 1024 * 1024;

export interface FileRange {
  readonly path: string;
  /** Offset in bytes. */
  readonly offset: number;
  readonly count: number;
}

/** Reads part of a file in the guest. `truncated` is true if more data follows. */
export async function readGuestFile(
  agent: AgentSession,
  { path, offset, count }: FileRange,
): Promise<{ content: Buffer; truncated: boolean }> {
  const handle = await agent.call<number>('guest-file-open', { path });
  try {
    if (offset > 0) await agent.call('guest-file-seek', { handle, offset, whence: 'set' });
    const chunks: Buffer[] = [];
    let left = count;
    let eof = false;
    while (left > 0 && !eof) {
      const chunk = await readChunk(agent, handle, Math.min(chunkSize, left));
      chunks.push(chunk.bytes);
      left -= chunk.bytes.length;
      eof = chunk.eof || chunk.bytes.length === 0;
    }
    // The agent does not report EOF if the file ends exactly at the requested length, so try to read one more
    // byte.
    const truncated = !eof && (await readChunk(agent, handle, 1)).bytes.length > 0;
    return { content: Buffer.concat(chunks), truncated };
  } finally {
    await closeQuietly(agent, handle);
  }
}

export async function readChunk(
  agent: AgentSession,
  handle: number,
  count: number,
): Promise<{ bytes: Buffer; eof: boolean }> {
  const response = await agent.call<{ 'buf-b64': string; eof: boolean }>(
    'guest-file-read',
    { handle, count },
    { timeout: dataTimeoutMs },
  );
  return { bytes: Buffer.from(response['buf-b64'], 'base64'), eof: response.eof };
}

/** Overwrites a file in the guest. `content` is base64-encoded. */
export async function writeGuestFile(agent: AgentSession, path: string, content: string): Promise<void> {
  const handle = await agent.call<number>('guest-file-open', { path, mode: 'wb' });
  try {
    await agent.call('guest-file-write', { handle, 'buf-b64': content });
  } catch (error) {
    await closeQuietly(agent, handle);
    throw error;
  }
  // Do not ignore close errors, because that is when the guest reports a full disk.
  await agent.call('guest-file-close', { handle });
}

/**
 * Closes a handle and ignores errors. A close error would mask the original error, and closing cannot work
 * once the session is out of sync.
 */
async function closeQuietly(agent: AgentSession, handle: number): Promise<void> {
  await agent.call('guest-file-close', { handle }).catch(() => {});
}

/** Timeout for freezing, during which the guest flushes all dirty data. */
export const agentFreezeTimeoutMs = 10 * 60_000;
/** Timeout for thawing, which is instant on Linux but slow on Windows. */
export const agentThawTimeoutMs = 3 * 60_000;

export const thawCommand = 'guest-fsfreeze-thaw';

/**
 * Freezes the guest's file systems and returns their number. On failure or timeout, queues a thaw command, so
 * that the guest is never left frozen after the caller has given up.
 */
export async function freezeFileSystems(
  agent: AgentSession,
  options: AgentCallOptions = {},
): Promise<number> {
  const { timeout = agentFreezeTimeoutMs } = options;
  try {
    return await agent.call<number>('guest-fsfreeze-freeze', {}, { ...options, timeout });
  } catch (error) {
    agent.send(thawCommand);
    throw error;
  }
}

/** Thaws the guest's file systems and returns how many were frozen. */
export function thawFileSystems(agent: AgentSession, timeout = agentThawTimeoutMs): Promise<number> {
  return agent.call<number>(thawCommand, {}, { timeout });
}

/** Timeout for setting a password. Password hashing is deliberately slow, especially in a busy guest. */
const passwordTimeoutMs = 60_000;

/** Sets the password of a user in the guest. `crypted` means that the password is already a crypt(3) hash. */
export async function setGuestPassword(
  agent: AgentSession,
  { username, password, crypted }: { username: string; password: string; crypted: boolean },
): Promise<unknown> {
  const encoded = Buffer.from(password).toString('base64');
  const args = { username, password: encoded, crypted };
  return agent.call('guest-set-user-password', args, { timeout: passwordTimeoutMs });
}

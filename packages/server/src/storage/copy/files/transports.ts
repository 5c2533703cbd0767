/** The ways in which `syncTree` reaches the other end, and the receiving end on another node. */
import { once } from 'node:events';
import { type Duplex, PassThrough, type Readable } from 'node:stream';
import { ExecError } from '../../../host/process/exec.ts';
import { CopyError } from './copy-error.ts';
import { type RootSandbox, runInRoot } from './root-sandbox.ts';

export interface Transport {
  /** Options of rsync, followed by its source and target. */
  readonly args: readonly string[];
  /** Further options for a pass that has `paths`. */
  readonly listArgs?: readonly string[];
  /** Serves the socket of `remoteShell`. `fail` ends the run with the given error. */
  readonly connect?: (channel: Duplex, fail: (error: unknown) => void) => void;
}

/**
 * Replaces ssh. It writes the remote command and an empty line to file descriptor 3, then relays data in both directions
 * until the other side closes. dash would need /dev/null for this.
 */
const remoteShell = [
  `--rsh=bash --norc -c 'printf "%s\\n" "$@" "" >&3; cat <&0 >&3 & exec cat <&3' bash`,
  // Otherwise cat gets a non-blocking output, and fails when rsync reads it too slowly.
  '--blocking-io',
];

/**
 * Makes a receiver of the previous release, which lacks the flag `implied-transfer-options`, keep rsync's errors until
 * the sender asks for them. The connection carries neither stderr nor an exit code, so the sender would otherwise
 * succeed although files are missing.
 */
const forwardErrorsOption = '--no-msgs2stderr';

/** Writes to the tree `key` of a node that passes the connection to `receiveTree`. */
export function toNode(connection: Duplex, key: string): Transport {
  // `pipeBothWays` handles a connection that fails before rsync has started.
  connection.on('error', () => {});
  return {
    args: [forwardErrorsOption, ...remoteShell, '/rootfs/', `${key}:/rootfs/`],
    connect: (channel) => pipeBothWays(channel, connection),
  };
}

/** Runs the sending side of rsync with the options that the receiving side has chosen, and streams its output. */
export type RemoteSender = (
  options: readonly string[],
  input: AsyncIterable<Buffer>,
) => AsyncIterable<Buffer>;

/** Reads from another host. `onBytes` is called with the length of each chunk that arrives. */
export function fromSender(sender: RemoteSender, onBytes: (count: number) => void): Transport {
  const relay = async (channel: Duplex) => {
    // The sender gets no EOF, so that its complaint cannot hide why the receiving side has failed.
    const requests = new PassThrough().on('close', () => channel.unpipe().resume());
    channel.on('close', () => requests.destroy()).pipe(requests, { end: false });
    // The command is `HOST rsync OPTIONS... . PATH`.
    const options = (await readCommand(requests)).slice(2, -2);
    for await (const chunk of sender(options, requests)) {
      onBytes(chunk.length);
      if (await new Promise((resolve) => channel.write(chunk, resolve))) return;
    }
    channel.end();
  };
  return {
    args: [...remoteShell, 'source:./', '/rootfs/'],
    // The sandbox confines the sender, and rsync's own check rejects some valid names that contain wildcards.
    listArgs: ['--trust-sender'],
    connect: (channel, fail) => void relay(channel).catch((error: unknown) => channel.closed || fail(error)),
  };
}

/** Serves one connection of `toNode`, whose command had the arguments `args`. Rejects with CopyError. */
export async function receiveTree(
  connection: Duplex,
  tree: RootSandbox,
  args: readonly string[],
  signal: AbortSignal,
): Promise<void> {
  // A forwarded error can be lost when rsync exits, so errors stay on this node until the sender asks for them.
  const ownArgs = args.filter((arg) => arg !== forwardErrorsOption);
  const onChannel = (channel: Duplex) => pipeBothWays(channel, connection);
  const command = ['-c', 'exec rsync "$@" <&3 >&3', 'sh', ...ownArgs];
  const sandbox = { ...tree, folder: '/', allAttributes: true };
  await runInRoot(sandbox, '/usr/bin/sh', command, { onChannel, signal }).catch((error: unknown) => {
    throw error instanceof ExecError ? CopyError.from(error) : error;
  });
}

/** Reads lines up to the first empty line. The remaining data stays in the connection. */
export async function readCommand(connection: Readable): Promise<string[]> {
  let head = Buffer.alloc(0);
  for (;;) {
    const chunk = connection.read() as Buffer | null;
    if (chunk === null) {
      if (connection.readableEnded || connection.destroyed)
        throw new Error('the other node closed the connection');
      const waiting = new AbortController();
      const events = ['readable', 'close'].map((name) => once(connection, name, { signal: waiting.signal }));
      await Promise.race(events).finally(() => waiting.abort());
      continue;
    }
    head = Buffer.concat([head, chunk]);
    const end = head.indexOf('\n\n');
    if (end < 0) continue;
    connection.unshift(head.subarray(end + 2));
    return head.toString('utf8', 0, end).split('\n');
  }
}

function pipeBothWays(stream: Duplex, other: Duplex): void {
  stream.on('error', () => other.destroy());
  other.on('error', () => stream.destroy());
  stream.pipe(other);
  other.pipe(stream);
  // If the other node crashes, the connection closes without an EOF. Send rsync an EOF and keep draining its
  // output, because rsync does not notice the EOF while it is blocked on a write.
  stream.on('close', () => other.end());
  const drain = () => {
    stream.end();
    stream.resume();
  };
  if (other.destroyed) drain();
  else other.on('close', drain);
}

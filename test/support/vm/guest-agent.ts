/**
 * Minimal QEMU guest agent client that uses the host socket directly. It is independent of Ryokan's own
 * client.
 */
import { once } from 'node:events';
import { createConnection } from 'node:net';
import { createInterface } from 'node:readline';
import { waitFor } from '../node/wait.ts';

/**
 * Sends a command to the agent and returns its result. Sends `guest-sync` with a unique ID first, because the
 * port may still hold unread responses for an earlier client. Rejects after `timeout` seconds.
 */
export async function guestAgent(
  path: string,
  command: string,
  timeout = 5,
  args: object = {},
): Promise<unknown> {
  const socket = createConnection(path);
  const lines = createInterface({ input: socket });
  const timer = setTimeout(
    () => socket.destroy(new Error(`guest agent: no answer in ${timeout} s`)),
    timeout * 1000,
  );
  try {
    const closed = once(socket, 'close').then(() => {
      throw new Error(`guest agent: no answer to ${command}`);
    });
    await Promise.race([once(socket, 'connect'), closed]);
    const id = Date.now();
    socket.write(`${JSON.stringify({ execute: 'guest-sync', arguments: { id } })}\n`);
    socket.write(`${JSON.stringify({ execute: command, arguments: args })}\n`);
    return await Promise.race([readResponseAfterSync(lines, id), closed]);
  } finally {
    clearTimeout(timer);
    lines.close();
    socket.destroy();
  }
}

async function readResponseAfterSync(lines: AsyncIterable<string>, id: number): Promise<unknown> {
  let synced = false;
  for await (const line of lines) {
    const reply = JSON.parse(line) as { return?: unknown; error?: { desc: string } };
    if (reply.return === id) synced = true;
    else if (synced && reply.error) throw new Error(`guest agent: ${reply.error.desc}`);
    else if (synced) return reply.return;
  }
  throw new Error('guest agent: connection closed');
}

interface ExecStatus {
  readonly exited: boolean;
  readonly exitcode?: number;
  readonly 'out-data'?: string;
}

/**
 * Runs a shell script in the guest and returns its output. Rejects with the output if the script fails.
 * `timeout` is in seconds.
 */
export async function runInGuest(
  path: string,
  script: string,
  timeout: number,
  every = 500,
): Promise<string> {
  const args = { path: '/bin/bash', arg: ['-c', `exec 2>&1\n${script}`], 'capture-output': true };
  const { pid } = (await guestAgent(path, 'guest-exec', 30, args)) as { pid: number };
  const end = await waitFor(
    async () => {
      const status = (await guestAgent(path, 'guest-exec-status', 30, { pid })) as ExecStatus;
      return status.exited ? status : undefined;
    },
    { timeout, every, what: `the end of '${script}'` },
  );
  const output = Buffer.from(end['out-data'] ?? '', 'base64').toString();
  if (end.exitcode !== 0) throw new Error(`'${script}' ended with ${end.exitcode}: ${output}`);
  return output.trim();
}

/** `qm guest exec` runs a program in a VM through the guest agent and waits for it to exit. */
import { isUtf8 } from 'node:buffer';
import { exitCode, LocalError, UsageError } from '../errors.ts';
import { type LocalCommand, singleParam } from '../local-command.ts';
import { isRecord } from '../output/render.ts';
import type { Session } from '../session.ts';

const defaultTimeoutSeconds = 30;
/** Initial polling interval. It starts short because most programs exit quickly, and then backs off. */
const initialPollIntervalMs = 100;
const maxPollIntervalMs = 1000;

export const guestExecCommand: LocalCommand = {
  spec: {
    words: 'qm guest exec',
    args: ['vmid', 'command'],
    params: {
      vmid: { type: 'integer', format: 'pve-vmid' },
      command: { type: 'array' },
      synchronous: { type: 'boolean' },
      timeout: { type: 'integer' },
      'pass-stdin': { type: 'boolean' },
    },
    required: ['vmid', 'command'],
    implied: [],
  },
  description:
    "Runs a program in the guest with the guest agent, and shows its exit code and output. Use '--' before a program with options.",
  paramHelp: {
    vmid: { description: 'The unique ID of the guest.' },
    command: { description: 'Program and arguments. No shell is involved.' },
    synchronous: { description: 'Wait until the program has finished. Default: 1.' },
    timeout: { description: `Timeout in seconds; 0: no timeout. Default: ${defaultTimeoutSeconds}.` },
    'pass-stdin': { description: 'Pass the standard input to the program: UTF-8 text of up to 64 KiB.' },
  },
  run: async (session, parsed) => {
    const vmid = singleParam(parsed, 'vmid') ?? '';
    const wait = singleParam(parsed, 'synchronous') !== '0';
    const timeout = singleParam(parsed, 'timeout');
    if (timeout !== undefined && !wait) {
      throw new UsageError('--timeout needs --synchronous', 'qm guest exec');
    }
    const agent = `/nodes/${encodeURIComponent(session.localNode)}/qemu/${encodeURIComponent(vmid)}/agent`;
    const input = singleParam(parsed, 'pass-stdin') === '1' ? await readInputText(session) : undefined;
    const { data } = await session.api.call('POST', `${agent}/exec`, {
      command: [parsed.params.command ?? []].flat(),
      ...(input === undefined ? {} : { 'input-data': input }),
    });
    const pid = isRecord(data) ? String(data.pid) : '';
    const timeoutMs = (timeout === undefined ? defaultTimeoutSeconds : Number(timeout)) * 1000;
    const exitStatus = wait ? await waitForExit(session, `${agent}/exec-status`, pid, timeoutMs) : undefined;
    if (wait && !exitStatus)
      session.system.err(`it still runs after ${timeoutMs / 1000} s; ask with exec-status\n`);
    session.system.out(`${JSON.stringify(exitStatus ?? data, null, 3)}\n`);
    return exitCode.ok;
  },
};

/** Throws for binary data, because the API takes a string and the guest would receive other bytes. */
async function readInputText({ system }: Session): Promise<string> {
  const bytes = await system.readInput();
  if (isUtf8(bytes)) return bytes.toString();
  throw new LocalError('standard input is not UTF-8 text. Encode it with base64, and decode it in the guest');
}

/**
 * Polls until the program exits and returns its status. Returns undefined after `timeoutMs`, where 0 means no
 * timeout.
 */
async function waitForExit(session: Session, path: string, pid: string, timeoutMs: number): Promise<unknown> {
  const deadline = timeoutMs === 0 ? Number.POSITIVE_INFINITY : Date.now() + timeoutMs;
  for (let intervalMs = initialPollIntervalMs; ; intervalMs = Math.min(intervalMs * 1.5, maxPollIntervalMs)) {
    const { data } = await session.api.call('GET', path, { pid });
    if (isRecord(data) && data.exited === 1) return data;
    if (Date.now() >= deadline) return undefined;
    await session.system.sleep(intervalMs);
  }
}

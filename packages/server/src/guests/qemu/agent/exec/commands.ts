/** Runs commands in a VM. Streaming needs a POSIX shell; without one, as on Windows, the output arrives at the end. */
import { Readable } from 'node:stream';
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { waitUntil } from '../../../../util/wait-until.ts';
import type { GuestServices } from '../../../core/guest-services.ts';
import { type CommandRunner, type GuestCommand, notFoundExitCode } from '../../../exec/command.ts';
import { assertAgentConfigured } from '../agent.ts';
import { AgentError, type AgentSession } from '../agent-client.ts';
import { type ExecResponse, execResponse } from '../agent-commands.ts';
import { AgentRunner, exitCodeOf, isDisabled, polling } from './agent-runner.ts';
import { OutputSpool } from './output-spool.ts';
import {
  cleanUpScript,
  endInputScript,
  inputScript,
  killScript,
  prepareScript,
  runScript,
} from './scripts.ts';

const inputChunkBytes = 1024 ** 2;
const maxUnstreamedInputMib = 16;

const isNotExecutable = (error: unknown): error is AgentError =>
  error instanceof AgentError && error.command === 'guest-exec' && !isDisabled(error);

const decoded = (base64 = '') => Buffer.from(base64, 'base64');

/** The caller does not wait for this, because the agent may be the reason for giving up. */
function killInBackground(runner: AgentRunner, pid: number): Promise<unknown> {
  return runner
    .runScript(killScript, [String(pid)])
    .then(() => runner.waitForExit(pid, AbortSignal.timeout(60_000)))
    .catch(() => {});
}

async function wholeInput({ input, isInteractive }: GuestCommand): Promise<string | Buffer | undefined> {
  if (typeof input !== 'object') return input;
  if (isInteractive) return undefined;
  const chunks: Buffer[] = [];
  let length = 0;
  for await (const bytes of input) {
    chunks.push(bytes);
    length += bytes.length;
    if (length > maxUnstreamedInputMib * 1024 ** 2)
      throw new RyokanError(
        'unsupported',
        msg`[exec.inputTooLong] a VM without /bin/sh accepts at most ${maxUnstreamedInputMib} MiB of input. Send the data over the network`,
      );
  }
  return length > 0 ? Buffer.concat(chunks) : undefined;
}

async function runCaptured(runner: AgentRunner, command: GuestCommand): Promise<number> {
  const { argv, onOutput, signal } = command;
  let pid: number;
  try {
    pid = await runner.start(argv, { input: await wholeInput(command), signal });
  } catch (error) {
    if (!isNotExecutable(error)) throw error;
    await onOutput(Buffer.from(`${error.message}\n`), 'stderr');
    return notFoundExitCode;
  }
  const exit = await runner.waitForExit(pid, signal).catch((error: unknown) => {
    if (signal.aborted) void killInBackground(runner, pid);
    throw error;
  });
  await onOutput(decoded(exit['out-data']), 'stdout');
  await onOutput(decoded(exit['err-data']), 'stderr');
  if (!exit['out-truncated'] && !exit['err-truncated']) return exitCodeOf(exit);
  throw new RyokanError(
    'failed',
    msg`[exec.outputTruncated] the output is incomplete, because the guest agent keeps only 16 MiB. Write it to a file in the guest`,
  );
}

/** Resolves early if the command no longer reads. */
async function feedInput(
  runner: AgentRunner,
  folder: string,
  { input = '' }: GuestCommand,
  onRead: () => void,
) {
  // The stream joins the chunks that arrive during a request.
  const chunks = Readable.from(typeof input === 'string' ? [input] : input, {
    objectMode: false,
    highWaterMark: inputChunkBytes,
  });
  for await (const bytes of chunks) {
    if (exitCodeOf(await runner.runScript(inputScript, [folder], bytes)) !== 0) return;
    onRead();
  }
  await runner.runScript(endInputScript, [folder]);
  onRead();
}

async function runStreamed(runner: AgentRunner, folder: string, command: GuestCommand): Promise<number> {
  const { argv, onOutput, signal } = command;
  const spools = (['stdout', 'stderr'] as const).map(
    (name) => [name, new OutputSpool(`${folder}/${name}`)] as const,
  );
  const withAgent = <T>(work: (agent: AgentSession) => Promise<T>) => runner.withAgent(work, signal);
  const pid = await runner.start(['/bin/sh', '-c', runScript, 'sh', folder, ...argv], { capture: false });
  let status: ExecResponse = { exited: false };
  let inputFailure: { readonly error: unknown } | undefined;
  let hasNewInput = false;
  feedInput(runner, folder, command, () => (hasNewInput = true)).catch((error) => (inputFailure = { error }));
  /** Returns false if nothing has happened. The output is complete once a round after the exit finds no more. */
  const poll = async () => {
    if (inputFailure) throw inputFailure.error;
    let isActive = hasNewInput;
    hasNewInput = false;
    if (!status.exited) status = await withAgent((agent) => execResponse(agent, pid));
    for (const [name, spool] of spools) {
      const bytes = await withAgent((agent) => spool.read(agent));
      if (bytes.length > 0) await onOutput(bytes, name);
      isActive ||= bytes.length > 0;
    }
    return isActive ? 'active' : status.exited && 'done';
  };
  const cleanUp = () =>
    runner
      .withAgent(async (agent) => {
        for (const [, spool] of spools) await spool.close(agent);
      })
      .then(() => runner.runScript(cleanUpScript, [folder]))
      .catch(() => {});
  try {
    while ((await waitUntil(poll, { ...polling, signal })) !== 'done');
  } catch (error) {
    // After an error of the agent, the guest may have rebooted and reused the PID.
    const mustKill = !status.exited && !(error instanceof AgentError);
    void Promise.resolve(mustKill && killInBackground(runner, pid)).then(cleanUp);
    throw error;
  }
  await cleanUp();
  return exitCodeOf(status);
}

/** Returns undefined if the guest cannot stream. */
async function prepareFolder(runner: AgentRunner): Promise<string | undefined> {
  try {
    const exit = await runner.runScript(prepareScript, []);
    return exitCodeOf(exit) === 0 ? decoded(exit['out-data']).toString() : undefined;
  } catch (error) {
    if (isNotExecutable(error)) return undefined;
    throw error;
  }
}

async function run(services: GuestServices, vmid: number, given: GuestCommand): Promise<number> {
  const command = given.env?.length ? { ...given, argv: ['env', ...given.env, ...given.argv] } : given;
  const runner = new AgentRunner(services, vmid);
  try {
    const folder = command.isStreamed ? await prepareFolder(runner) : undefined;
    return await (folder ? runStreamed(runner, folder, command) : runCaptured(runner, command));
  } catch (cause) {
    if (!(cause instanceof AgentError && isDisabled(cause))) throw cause;
    throw new RyokanError(
      'unsupported',
      msg`[exec.agentRefuses] the guest agent of VM ${vmid} does not allow ${cause.command}. Allow it in the agent's settings in the guest, such as /etc/sysconfig/qemu-ga, or use SSH`,
      { cause },
    );
  }
}

export const vmCommands: CommandRunner = { assertReady: assertAgentConfigured, run };

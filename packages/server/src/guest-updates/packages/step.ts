/** Runs one step of a guest's package manager, detached from the connection, and follows it to its end. */
import { RyokanError, textOf } from '@ryokan/api/errors.ts';
import { defaultSilenceSeconds } from '@ryokan/api/methods/guests/guest-updates.ts';
import { msg, type Text } from '@ryokan/api/text.ts';
import type { GuestServices } from '../../guests/core/guest-services.ts';
import { type GuestRunResult, runInGuest } from '../../guests/exec/run.ts';
import { loadGuest } from '../../guests/guest.ts';
import type { TaskContext } from '../../tasks/task.ts';
import { deadline } from '../../util/deadline.ts';
import { randomId } from '../../util/random-id.ts';
import { waitUntil } from '../../util/wait-until.ts';
import {
  cleanUpScript,
  noManagerCode,
  noSourcesCode,
  pollScript,
  type Step,
  startScript,
  stepScript,
} from './scripts.ts';

export interface GuestWork {
  readonly services: GuestServices;
  readonly vmid: number;
  readonly task: Pick<TaskContext, 'signal' | 'log' | 'progress'>;
  /** The package manager counts as hung after this many seconds without output. */
  readonly silenceSeconds?: number | undefined;
}

const scriptTimeout = deadline(120_000, 'load');
/** Limits a step that keeps printing. */
const stepTimeout = deadline(12 * 3_600_000, 'fixed');
/** apt waits this long for the lock of another program, without printing. */
const querySilence = deadline(420_000, 'cpu');
/** An earlier upgrade may be hung, and a run waits for the check of every guest. */
const earlierUpgradeTimeout = deadline(15_000, 'fixed');
const maxReportBytes = 8 * 1024 ** 2;

export const runShell = (
  { services, vmid, task }: Omit<GuestWork, 'task'> & { readonly task: Pick<TaskContext, 'signal'> },
  script: string,
  args: readonly string[] = [],
): Promise<GuestRunResult> =>
  runInGuest(services, vmid, ['/bin/sh', '-c', script, 'sh', ...args], {
    timeout: scriptTimeout,
    signal: task.signal,
    maxOutputBytes: maxReportBytes,
  });

export const unsupportedSystem = (): RyokanError =>
  new RyokanError(
    'unsupported',
    msg`[patch.noManager] the guest has none of apt, dnf and apk. Update it with its own tools`,
  );

const notes: Readonly<Record<Step, Text>> = {
  check: msg`[patch.checking] refreshing the package lists`,
  list: msg`[patch.listing] listing the pending updates`,
  download: msg`[patch.downloading] downloading the packages`,
  upgrade: msg`[patch.installing] installing the packages`,
};

/** Returns the step's report. Rejects if the step fails, hangs or is lost. */
export async function runStep(work: GuestWork, step: Step): Promise<string> {
  const { vmid, task } = work;
  const name = randomId();
  const defaultMs = step === 'upgrade' ? defaultSilenceSeconds * 1000 : querySilence.ms();
  const silenceMs = work.silenceSeconds === undefined ? defaultMs : work.silenceSeconds * 1000;
  if (step !== 'list') task.log(notes[step]);
  task.progress(0, notes[step]);
  await startStep(work, name, step);
  const { code, report } = await followStep(work, name, step, silenceMs);
  // A folder that stays is removed by a later step.
  await runShell(work, cleanUpScript, [name]).catch(() => {});
  if (code === 0) return report;
  if (code === noManagerCode) throw unsupportedSystem();
  throw new RyokanError(
    'failed',
    code === noSourcesCode
      ? msg`[patch.noSources] the guest has no package sources. Add those of its distribution`
      : msg`[patch.stepFailed] the package manager has failed with exit code ${code} while ${notes[step]}. See its output with 'ryokan updates ${vmid} --log'`,
  );
}

async function startStep(work: GuestWork, name: string, step: Step): Promise<void> {
  const { services, vmid, task } = work;
  const args = [name, step, loadGuest(services, vmid).driver.type, stepScript];
  const earlierUpgrade = msg`[patch.waitsForEarlier] waiting for an earlier upgrade in the guest to end`;
  const start = async () => {
    const { code, stdout } = await runShell(work, startScript, args);
    if (code === 127) throw unsupportedSystem();
    if (code !== 0)
      throw new RyokanError(
        'failed',
        msg`[patch.notStarted] the package manager could not be started (exit code ${code}). Check that /run has free space in the guest, and that SELinux lets the guest agent run programs`,
      );
    if (stdout.startsWith('busy')) task.progress(0, earlierUpgrade);
    return !stdout.startsWith('busy');
  };
  if (
    await waitUntil(start, { intervalMs: 2000, timeoutMs: earlierUpgradeTimeout.ms(), signal: task.signal })
  )
    return;
  throw new RyokanError(
    'locked',
    msg`[patch.stillBusy] an earlier upgrade is still running in the guest. See its output with 'ryokan updates ${vmid} --log'. If it hangs, roll the guest back or restart it`,
  );
}

async function followStep(work: GuestWork, name: string, step: Step, silenceMs: number) {
  const { services, vmid, task } = work;
  let activity = { state: '', atMs: performance.now() };
  let outage: unknown;
  const poll = async () => {
    // The upgrade may have stopped the agent, or be replacing the shell.
    const result = await runShell(work, pollScript, [name]).catch((error: unknown) => {
      task.signal.throwIfAborted();
      outage = error;
    });
    const [, line = '', state, first, percent] =
      /^((\w+)(?: (\d{1,12}))?(?: (\d{1,3}))?)\n/.exec(result?.isTruncated ? '' : (result?.stdout ?? '')) ??
      [];
    if (state === 'ended' && result) return { code: Number(first ?? 1), report: result.stdout };
    if (result?.isTruncated)
      throw new RyokanError('failed', msg`[patch.reportTooLong] the guest's list of updates exceeds 8 MiB`);
    if (state === 'lost' || !loadGuest(services, vmid).isRunning())
      throw new RyokanError(
        'failed',
        msg`[patch.stepLost] the guest has stopped or restarted, or its package manager was killed, while ${notes[step]}`,
      );
    if (result) outage = undefined;
    if (state === 'running' && line !== activity.state) activity = { state: line, atMs: performance.now() };
    if (percent !== undefined) task.progress(Math.min(1, Number(percent) / 100), notes[step]);
    if (performance.now() - activity.atMs < silenceMs) return undefined;
    const seconds = Math.round(silenceMs / 1000);
    throw new RyokanError(
      'failed',
      outage
        ? msg`[patch.unreachable] the guest has not responded for ${seconds} s while ${notes[step]}: ${textOf(outage)}`
        : msg`[patch.silent] the package manager has printed nothing for ${seconds} s while ${notes[step]}, and may still be running. See its output with 'ryokan updates ${vmid} --log'`,
    );
  };
  const timeoutMs = stepTimeout.ms();
  const end = await waitUntil(poll, { intervalMs: 100, maxIntervalMs: 2000, timeoutMs, signal: task.signal });
  if (end) return end;
  throw new RyokanError(
    'failed',
    msg`[patch.endless] the package manager has not ended within ${timeoutMs / 3_600_000} hours. See its output with 'ryokan updates ${vmid} --log'`,
  );
}

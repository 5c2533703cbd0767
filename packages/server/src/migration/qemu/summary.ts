/**
 * Reports the throughput and the pause of a live migration. QEMU's own `downtime` ends with the last byte sent, but the
 * guest is paused until the target resumes it. Each node measures its part, so their clocks do not have to agree.
 */
import { taskLog } from '@ryokan/api/methods/node/tasks.ts';
import { msg, Text, textIn } from '@ryokan/api/text.ts';
import { type TargetTask, targetClient } from '../../transfer/target-task.ts';

export interface SentMemory {
  readonly bytes: number;
  readonly durationMs: number;
  /** When the guest was paused, in terms of `performance.now()`. Undefined if it was not running. */
  readonly pausedAtMs: number | undefined;
}

export const resumeDelayText = (delayMs: number): Text =>
  msg`[migration.resumed] resumed the guest ${Math.round(delayMs)} ms after the handover`;

/** Returns 0 if the target does not respond. */
export async function readResumeDelayMs(targetTask: TargetTask, upid: string): Promise<number> {
  const { target: node } = targetTask;
  const lines = await targetClient(targetTask)
    .getOnce(node, taskLog, { node, upid, limit: 0, texts: true })
    .catch(() => []);
  for (const line of lines) {
    const text = textIn(line, 't');
    if (text instanceof Text && text.id === resumeDelayText(0).id) return Number(text.values[0]);
  }
  return 0;
}

export function summaryText({ bytes, durationMs, pausedAtMs }: SentMemory, resumedAtMs: number): Text {
  const [mib, ms] = [Math.ceil(bytes / 1024 ** 2), Math.ceil(durationMs)];
  const rate = (bytes / 1024 ** 2 / (ms / 1000)).toFixed(1);
  return pausedAtMs === undefined
    ? msg`[migration.summaryOfPaused] sent ${mib} MiB of memory in ${ms} ms (${rate} MiB/s)`
    : msg`[migration.summary] sent ${mib} MiB of memory in ${ms} ms (${rate} MiB/s); the guest was paused for ${Math.round(resumedAtMs - pausedAtMs)} ms`;
}

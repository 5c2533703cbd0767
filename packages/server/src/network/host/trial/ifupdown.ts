/** Runs an ifupdown2 program for a trial, and logs its errors. */
import { setTimeout as sleep } from 'node:timers/promises';
import { ExecError, run } from '../../../host/process/exec.ts';
import { withoutHarmlessErrors } from '../../sdn/runtime/reload.ts';
import { ifupdownBusyExitCode } from '../syntax.ts';

/** Delay before ifupdown2 is called again while another instance is running. */
const busyDelayMs = 200;
const maxLines = 20;

export interface IfupdownResult {
  /** The error message, or '' if ifupdown2 exited with 0. */
  readonly failure: string;
  /** The `error:` lines that ifupdown2 printed in an SDN trial although it exited with 0. */
  readonly errors: string;
}

interface IfupdownOptions {
  readonly remainingMs: () => number;
  readonly isSdn: boolean;
  readonly log: (line: string) => Promise<void>;
}

export async function runIfupdown(
  program: string,
  args: readonly string[],
  { remainingMs, isSdn, log }: IfupdownOptions,
): Promise<IfupdownResult> {
  const linesOf = (stderr: string) =>
    (isSdn ? withoutHarmlessErrors(stderr) : stderr).split('\n').filter((line) => line !== '');
  while (remainingMs() > 0) {
    try {
      const { stderr } = await run(program, args, { timeout: Math.max(1, Math.round(remainingMs())) });
      const lines = isSdn ? linesOf(stderr).filter((line) => line.startsWith('error:')) : [];
      for (const line of lines.slice(0, maxLines)) await log(line);
      return { failure: '', errors: lines.slice(0, maxLines).join('\n') };
    } catch (error) {
      if (!(error instanceof ExecError)) throw error;
      if (error.code === ifupdownBusyExitCode) await sleep(busyDelayMs);
      else {
        const lines = linesOf(error.stderr);
        for (const line of lines.slice(0, maxLines)) await log(line);
        const failure = (isSdn ? lines.slice(-maxLines).join('\n') : lines.at(-1)) || error.message;
        return { failure, errors: '' };
      }
    }
  }
  return { failure: 'ifupdown2 took too long', errors: '' };
}

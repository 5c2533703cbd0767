/** What became of a change of a running guest, the same for all kinds of guests. */

import { RyokanError, textOf } from '@ryokan/api/errors.ts';
import { type AnyText, msg, Text } from '@ryokan/api/text.ts';

/** Why a change does not hold yet. */
export interface Waiting {
  readonly reason: AnyText;
  /** The value that holds now, where a part of the way was possible (memory, CPUs). */
  readonly reached?: string;
  /** It was tried and did not work, which the caller has to hear of. */
  readonly failed?: true;
}

/** The change holds now, or it waits for the next start. */
export type Outcome = 'done' | Waiting;

export const waits = (reason: AnyText, reached?: string): Waiting =>
  reached === undefined ? { reason } : { reason, reached };

export const failed = (error: unknown, reached?: string): Waiting => ({
  ...waits(textOf(error), reached),
  failed: true,
});

/** Does `step`; when it fails, does `back` and throws the step's error, with that of `back` where that failed too. */
export async function orBack<T>(step: () => Promise<T>, back: () => Promise<unknown>): Promise<T> {
  try {
    return await step();
  } catch (cause) {
    try {
      await back();
    } catch (second) {
      throw new RyokanError(
        'failed',
        msg(
          'guest.notRestored',
        )`${textOf(cause)}; the previous state could not be restored: ${textOf(second)}. Restart the guest to restore it`,
        { cause },
      );
    }
    throw cause;
  }
}

/** Why keys wait although they were tried: a text for each. */
export type Problems = Readonly<Record<string, AnyText>>;

/** Messages that are sentences of their own end with a period already. */
const withoutPeriod = (text: AnyText): AnyText => {
  const english = String(text).replace(/\.$/, '');
  return text instanceof Text ? new Text(text.id, english, text.values) : english;
};

/** A problem as the caller reads it. The beginning is what clients of Proxmox VE look for. */
export const hotplugProblem = (problem: AnyText): Text =>
  msg(
    'guest.hotplugProblem',
  )`hotplug problem - ${withoutPeriod(problem)}. The change is saved and applies after a restart of the guest`;

/** Those that failed; what simply waits is no problem. */
export const problemsOf = (waiting: Readonly<Record<string, Waiting>>): Problems =>
  Object.fromEntries(
    Object.entries(waiting)
      .filter(([, { failed }]) => failed)
      .map(([key, { reason }]) => [key, reason]),
  );

/** In a task, which goes on all the same. */
export function warnOf(problems: Problems, task: { readonly warn: (line: AnyText) => void }): void {
  for (const [key, problem] of Object.entries(problems))
    task.warn(msg('guest.ofOption')`${key}: ${hotplugProblem(problem)}`);
}

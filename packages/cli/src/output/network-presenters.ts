/** Text output of `ryokan network status`. */
import type { Presenter } from './presenters.ts';
import { isRecord } from './render.ts';
import { printable } from './width.ts';

const word = (value: unknown): string =>
  printable(value === undefined || value === null ? '' : String(value));
const listOf = (value: unknown): unknown[] => (Array.isArray(value) ? value : []);

/** Prints the pending changes, their validation problems and the state of the current trial. */
export const networkStatus: Presenter = (data) => {
  if (!isRecord(data)) return undefined;
  if (isRecord(data.reason)) return `${word(data.reason.text)}\n`;
  const changed = listOf(data.diff).map((line) => `  ${word(String(line).replace('\t', '    '))}\n`);
  const problems = listOf(data.problems)
    .filter(isRecord)
    .map(({ severity, text }) => `${severity === 'error' ? 'Error' : 'Warning'}: ${word(text)}\n`);
  const pending = changed.length === 0 ? ['No pending changes.\n'] : ['Pending changes:\n', ...changed];
  return [...pending, ...problems, ...trialLines(data.trial)].join('');
};

function trialLines(trial: unknown): string[] {
  if (!isRecord(trial)) return [];
  const last = listOf(trial.log).slice(-2).map(word).join('; ');
  if (/^(kept|reverted|failed)$/.test(word(trial.phase))) return [`Last change: ${last}\n`];
  const silent = listOf(trial.checks)
    .filter(isRecord)
    .filter(({ now }) => Number(now) === 0)
    .map(({ target }) => `  ${word(target)} does not respond\n`);
  return [`A change is on trial for another ${word(trial.remaining)} s: ${last}\n`, ...silent];
}

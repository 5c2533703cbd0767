/**
 * Reads the backup jobs in `vzdump.cron`, where Proxmox VE kept them before version 7.1 and still runs them from. Each is
 * a crontab line such as `30 2 * * 6 root vzdump 100 --storage nas`. A `#` before `vzdump` disables the job.
 */
import { createHash } from 'node:crypto';
import { backupOptions, isBackupFlag } from '@ryokan/api/schema/backup-options.ts';
import { Type } from '@ryokan/api/schema/types.ts';
import { type AnyText, msg } from '@ryokan/api/text.ts';
import { validate } from '@ryokan/api/validate.ts';
import { catalog } from '../../config-store/catalog/catalog.ts';
import { type LineProblem, normalizeBoolean } from '../../config-store/documents/file-text.ts';
import type { Section } from '../../config-store/documents/section-document.ts';
import { splitWords } from '../../util/text/split-words.ts';

export const vzdumpCron = catalog.cronJobs.path();

export interface CronJobs {
  /** The jobs in the form that they have in jobs.cfg. */
  readonly jobs: readonly Section[];
  /** The lines that are not run. */
  readonly problems: readonly LineProblem[];
}

export function parseVzdumpCron(text: string): CronJobs {
  const jobs = new Map<string, Section>();
  const problems: LineProblem[] = [];
  for (const [index, line] of text.split('\n').entries()) {
    if (/^\s*(?:#|$|\w+\s*=)/.test(line)) continue;
    const job = parseLine(line);
    if ('reason' in job) problems.push({ line: index + 1, reason: job.reason });
    else jobs.set(job.id, job);
  }
  return { jobs: [...jobs.values()], problems };
}

/** Returns the text without the line of a job. */
export const withoutCronJob = (text: string, id: string): string =>
  text
    .split('\n')
    .filter((line) => idOf(line) !== id)
    .join('\n');

/** The ID depends on the line alone, so a job keeps the time of its last run when other lines change. */
const idOf = (line: string): string =>
  `cron-${createHash('sha256').update(line.trim()).digest('hex').slice(0, 12)}`;

interface Problem {
  readonly reason: AnyText;
}

function parseLine(line: string): Section | Problem {
  const words = splitWords(line);
  if (!words) return { reason: msg`[backup.unclosedQuote] a quote is not closed` };
  const [user, program = '', ...args] = words.slice(5);
  const schedule = scheduleOf(words.slice(0, 5));
  if (schedule === undefined || user !== 'root' || !/(?:^|[/#])vzdump$/.test(program))
    return { reason: msg`[job.cronSyntax] write it as 'MINUTE HOUR * * WEEKDAY root vzdump OPTIONS'` };
  const { value, errors } = validate(schema, optionsIn(args));
  if (errors) {
    const [key = '', error = ''] = Object.entries(errors)[0] ?? [];
    return { reason: msg`[backup.invalidOption] ${key}: ${error}` };
  }
  const options = Object.entries({ schedule, enabled: !program.includes('#'), ...value });
  const lines = options.flatMap(([key, given]) =>
    [given].flat().map((item) => [key, String(typeof item === 'boolean' ? Number(item) : item)] as const),
  );
  return { type: 'vzdump', id: idOf(line), lines };
}

const schema = Type.Object(backupOptions);

function optionsIn(args: readonly string[]): Record<string, string | string[]> {
  const values = new Map<string, string[]>();
  const add = (key: string, value: string) => values.set(key, [...(values.get(key) ?? []), value]);
  const rest = [...args];
  for (let word = rest.shift(); word !== undefined; word = rest.shift()) {
    const [, key, attached] = /^--?([a-z][a-z-]*)(?:=(.*))?$/s.exec(word) ?? [];
    if (key === undefined) add('vmid', word);
    else if (!isBackupFlag(key)) add(key, attached ?? rest.shift() ?? '');
    else {
      const hasValue = attached === undefined && /^[01]$/.test(normalizeBoolean(rest[0] ?? ''));
      add(key, normalizeBoolean((hasValue ? rest.shift() : attached) ?? '1'));
    }
  }
  return Object.fromEntries(
    [...values].map(([key, all]) => [key, key === 'exclude-path' ? all : all.join(',')]),
  );
}

const weekdays = ['sun', 'mon', 'tue', 'wed', 'thu', 'fri', 'sat'];

/** Converts the five time fields of crontab(5) to a calendar event. Returns undefined if there is none like them. */
function scheduleOf([minute = '', hour = '', day = '', month = '', weekday = '']: readonly string[]):
  | string
  | undefined {
  const numbered = weekday
    .toLowerCase()
    .replace(/-sun/g, '-7')
    .replace(/[a-z]{3}/g, (name) => String(weekdays.includes(name) ? weekdays.indexOf(name) : name));
  const [minutes, hours] = [expand(minute, 0, 59), expand(hour, 0, 23)];
  const [days, months, dayNumbers] = [expand(day, 1, 31), expand(month, 1, 12), expand(numbered, 0, 7)];
  // If both kinds of days are restricted, cron runs on either, but a calendar event needs both.
  if (!minutes || !hours || !days || !months || !dayNumbers || (day !== '*' && weekday !== '*'))
    return undefined;
  const list = (field: string, values: readonly number[]) =>
    field === '*' ? '*' : values.map((value) => String(value).padStart(2, '0')).join(',');
  const names = new Set(dayNumbers.map((number) => weekdays[number % 7]));
  return [
    ...(weekday === '*' ? [] : [[...names].join(',')]),
    ...(day === '*' && month === '*' ? [] : [`${list(month, months)}-${list(day, days)}`]),
    `${list(hour, hours)}:${list(minute, minutes)}`,
  ].join(' ');
}

/** Returns the numbers of a field with lists, ranges and steps, or undefined if it is invalid. */
function expand(field: string, min: number, max: number): number[] | undefined {
  const numbers = new Set<number>();
  for (const part of field.split(',')) {
    const match = /^(?:\*|(\d+)(?:-(\d+))?)(?:\/([1-9]\d*))?$/.exec(part);
    if (!match) return undefined;
    const [first, last] = [Number(match[1] ?? min), Number(match[2] ?? match[1] ?? max)];
    if (first < min || last > max || first > last) return undefined;
    for (let value = first; value <= last; value += Number(match[3] ?? 1)) numbers.add(value);
  }
  return [...numbers];
}

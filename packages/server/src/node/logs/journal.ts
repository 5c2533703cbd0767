/** Reads the systemd journal through journalctl, which is ended as soon as a page is full. */
import { StringDecoder } from 'node:string_decoder';
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import escapeStringRegexp from 'escape-string-regexp';
import { readableMessage } from '../../host/log.ts';
import { ExecError, run } from '../../host/process/exec.ts';
import { type LogEntry, type LogFilter, type LogSource, loggingUnit } from './log-source.ts';

const fields = 'MESSAGE,PRIORITY,SYSLOG_IDENTIFIER,SYSLOG_PID,_COMM,_PID,_HOSTNAME';
const jsonArgs = ['--output=json', '--all', `--output-fields=${fields}`];
const maxMessageLength = 16 * 1024;
/** A node waits 30 s for a request that it has forwarded. */
const timeoutMs = 25_000;

/** `sourceArgs` selects a journal other than the machine's own. */
export function journalSource(sourceArgs: readonly string[] = []): LogSource {
  const eachLine = (args: readonly string[], onLine: (line: string) => boolean, signal: AbortSignal) =>
    runJournalctl([...sourceArgs, ...args], onLine, signal);
  return {
    read(filter, { direction, cursor }, onEntry, signal) {
      const { since = 0, until = Infinity } = filter;
      const args = [...jsonArgs, ...matchArgs(filter)];
      if (direction === 'older') args.push('--reverse');
      // journalctl rejects a cursor together with --since. Its --after-cursor drops the first match even if
      // that is not the entry at the cursor.
      args.push(...(cursor === undefined ? timeArgs(filter) : [`--cursor=${cursor}`]));
      const onLine = (line: string) => {
        const entry = parseEntry(line);
        if (entry.cursor === cursor) return true;
        const seconds = Math.floor(entry.time / 1e6);
        if (seconds < since) return direction === 'newer';
        return seconds > until ? direction === 'older' : !showsText(entry, filter.search) || onEntry(entry);
      };
      return eachLine(args, onLine, signal);
    },
    readText(filter, onLine, signal) {
      const args = ['--output=short', ...matchArgs(filter), ...timeArgs(filter)];
      const readAll = (line: string) => {
        onLine(line);
        return true;
      };
      return eachLine(args, readAll, signal);
    },
    index: {
      async count(signal) {
        let count = 0;
        const add = (line: string) => {
          count += Number(/^Entry objects: (\d+)$/i.exec(line)?.[1] ?? 0);
          return true;
        };
        await eachLine(['--header'], add, signal);
        return count;
      },
      readLast: (count, onEntry, signal) =>
        eachLine([...jsonArgs, `--lines=${count}`], (line) => onEntry(parseEntry(line)), signal),
    },
    async list(field, signal) {
      const values = new Set<string>();
      // The daemon's cluster messages name their unit in OBJECT_SYSTEMD_UNIT; see host/journal.ts.
      for (const name of field === 'units' ? ['_SYSTEMD_UNIT', 'OBJECT_SYSTEMD_UNIT'] : ['SYSLOG_IDENTIFIER'])
        await eachLine([`--field=${name}`], (line) => values.add(line).size < 10_000, signal);
      return [...values].sort();
    },
  };
}

function matchArgs({ priority, unit, identifiers = [], kernel, search }: LogFilter): string[] {
  return [
    ...(priority ? [`--priority=${priority}`] : []),
    ...(unit ? [`--unit=${loggingUnit(unit)}`] : []),
    ...identifiers.map((identifier) => `--identifier=${identifier}`),
    ...(search ? [`--grep=${searchPattern(search)}`, '--case-sensitive=false'] : []),
    // --dmesg would limit the output to the current boot.
    ...(kernel ? ['_TRANSPORT=kernel'] : []),
  ];
}

/**
 * The daemon's lines are stored as JSON, so the displayed `vmid=100` is `"vmid":100` in the journal. The pattern
 * selects those that contain all words of the search, and `showsText` decides.
 */
function searchPattern(search: string): string {
  const literal = escapeStringRegexp(search);
  const words = search.match(/[\p{L}\p{N}]+/gu) ?? [];
  if (words[0] === search) return literal;
  return `${literal}|^\\{"level":${words.map((word) => `(?=.*${word})`).join('')}`;
}

/** A truncated message may have its match in the part that was cut off. */
const showsText = ({ message }: LogEntry, search: string | undefined): boolean =>
  !search || message.length >= maxMessageLength || message.toLowerCase().includes(search.toLowerCase());

const timeArgs = ({ since, until }: LogFilter): string[] => [
  ...(since ? [`--since=@${since}`] : []),
  ...(until === undefined ? [] : [`--until=@${until}.999999`]),
];

/** Passes each line of output to `onLine`, until it returns false. */
async function runJournalctl(
  args: readonly string[],
  onLine: (line: string) => boolean,
  signal: AbortSignal,
): Promise<void> {
  if (signal.aborted) return;
  const stop = new AbortController();
  const abort = () => stop.abort();
  signal.addEventListener('abort', abort);
  const timer = setTimeout(abort, timeoutMs);
  const decoder = new StringDecoder('utf8');
  let rest = '';
  let isDone = false;
  const onData = async (bytes: Buffer) => {
    if (stop.signal.aborted) return;
    const lines = decoder.write(bytes).split('\n');
    lines[0] = rest + lines[0];
    rest = lines.pop() ?? '';
    isDone = !lines.every(onLine);
    if (isDone) abort();
  };
  try {
    // The exit code is also 1 if --grep has found nothing.
    const options = { onData, signal: stop.signal, okCodes: [0, 1] };
    const { code, stderr } = await run('journalctl', ['--no-pager', '--quiet', ...args], options);
    if (code !== 0 && stderr.trim() !== '') throw new ExecError('journalctl', code, stderr, 'failed');
  } catch (cause) {
    if (isDone) return;
    if (!(cause instanceof ExecError)) throw cause;
    const text = stop.signal.aborted
      ? msg`[logs.tooSlow] reading the system log took too long. Select a shorter time range or a unit`
      : msg`[logs.unreadable] failed to read the system log: ${cause.message}`;
    throw new RyokanError('failed', text, { cause });
  } finally {
    clearTimeout(timer);
    signal.removeEventListener('abort', abort);
  }
}

/** A field is a string, an array of bytes if it is not printable, or an array of these if it is repeated. */
function fieldText(value: unknown): string | undefined {
  if (!Array.isArray(value)) return typeof value === 'string' ? value : undefined;
  return typeof value[0] === 'number' ? Buffer.from(value).toString('utf8') : fieldText(value[0]);
}

export function parseEntry(line: string): LogEntry {
  const record = JSON.parse(line) as Record<string, unknown>;
  const field = (name: string) => fieldText(record[name]);
  const identifier = field('SYSLOG_IDENTIFIER') ?? field('_COMM') ?? 'unknown';
  const message = field('MESSAGE') ?? '';
  return {
    cursor: field('__CURSOR') ?? '',
    time: Number(field('__REALTIME_TIMESTAMP')),
    boot: field('_BOOT_ID') ?? '',
    host: field('_HOSTNAME') ?? '',
    identifier,
    pid: Number.parseInt(field('_PID') ?? field('SYSLOG_PID') ?? '', 10) || undefined,
    priority: Number(/^[0-7]$/.exec(field('PRIORITY') ?? '')?.[0] ?? 6),
    message: (identifier === 'ryokan' ? readableMessage(message) : message).slice(0, maxMessageLength),
  };
}

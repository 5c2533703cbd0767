/**
 * The daemon's log, written as one JSON line per event (pino), or as human-readable output on a terminal.
 * Never log secrets, tickets or request bodies.
 */
import { type Logger, pino } from 'pino';
import { isJournalStream, partUnits, sendToJournal, syslogPriority } from './journal.ts';
import { createLogWriter, type LogWriter } from './log-writer.ts';

export type { Logger };

let output: LogWriter | undefined;

function standardOutput(): LogWriter {
  output ??= createLogWriter(1);
  return output;
}

export function createLogger(name: string, level = process.env.RYOKAN_LOG_LEVEL ?? 'info'): Logger {
  const options = {
    name,
    level,
    base: undefined,
    timestamp: pino.stdTimeFunctions.isoTime,
    redact: ['password', 'ticket', '*.password', '*.ticket', 'cookie', '*.cookie'],
  };
  const isJournal = isJournalStream(1);
  const write = (text: string) => {
    const line = isJournal || text.includes('"part":') ? parseLogLine(text) : undefined;
    if (process.stdout.isTTY) process.stdout.write(readableLine(text));
    else if (isJournal && line) writeToJournal(text, line);
    else standardOutput().write(text);
    if (line?.part !== undefined) partWatcher?.(line);
  };
  return pino(options, { write });
}

export interface LogLine {
  readonly level: number;
  /** The part of the daemon that wrote the line, if it is one of `partUnits`. */
  readonly part?: string;
  /** The daemon of Proxmox VE under whose name other programs expect the line in the journal. */
  readonly syslogName?: string;
  readonly [field: string]: unknown;
}

/** Returns undefined for text that a logger has not written. */
export function parseLogLine(text: string): LogLine | undefined {
  try {
    return text.startsWith('{"level":') ? (JSON.parse(text) as LogLine) : undefined;
  } catch {
    return undefined;
  }
}

let partWatcher: ((line: LogLine) => void) | undefined;

/** Passes this process's lines that name a `part` to `onLine`. Returns a function that ends this. */
export function watchParts(onLine: (line: LogLine) => void): () => void {
  partWatcher = onLine;
  return () => {
    partWatcher = undefined;
  };
}

function writeToJournal(text: string, line: LogLine): void {
  const priority = syslogPriority(line.level);
  // journald takes the priority from this prefix and removes it.
  const writePlain = () => standardOutput().write(`<${priority}>${text}`);
  const units = line.syslogName ? [line.syslogName] : partUnits.get(line.part ?? '');
  if (!units) writePlain();
  else
    void sendToJournal(messageText(line), priority, units, line.syslogName).then(
      (isSent) => isSent || writePlain(),
    );
}

/** Prefixes for pino's log levels. Levels below warning have none. */
const levelPrefixes: Readonly<Record<number, string>> = { 40: 'warning: ', 50: 'error: ', 60: 'error: ' };

/**
 * Formats a JSON log line for a terminal. For example,
 * `{"time":"2026-01-02T10:11:12.000Z","msg":"no","vmid":1}` becomes `2026-01-02 10:11:12Z no (vmid=1)`.
 */
export function readableLine(text: string): string {
  const line = JSON.parse(text) as LogLine;
  const time = String(line.time).slice(0, 19).replace('T', ' ');
  return `${time}Z ${levelPrefixes[line.level] ?? ''}${messageText(line)}\n`;
}

/** Like `readableLine`, without the time and the level. Returns any other text unchanged. */
export function readableMessage(text: string): string {
  const line = parseLogLine(text);
  return line ? messageText(line) : text;
}

function messageText(line: LogLine): string {
  const {
    level: _level,
    time: _time,
    name: _name,
    part: _part,
    syslogName: _syslogName,
    msg,
    reason,
    err,
    ...rest
  } = line;
  const parts = [msg, reason, messageOf(err)].filter((part) => part !== undefined);
  const details = Object.entries(rest).map(([key, value]) => `${key}=${formatValue(value)}`);
  const stack = stackOf(err);
  return [
    parts.map(formatValue).join(': '),
    details.length > 0 ? ` (${details.join(', ')})` : '',
    stack === undefined ? '' : `\n${stack}`,
  ].join('');
}

/**
 * Formats a value as a single line without control characters, because some values come from untrusted
 * clients.
 */
const formatValue = (value: unknown) =>
  (typeof value === 'string' ? value : JSON.stringify(value)).replace(/\p{Cc}+/gu, ' ');

/** pino serializes errors as objects with `message` and `stack`. */
function messageOf(error: unknown): unknown {
  return typeof error === 'object' && error !== null && 'message' in error ? error.message : error;
}

function stackOf(error: unknown): string | undefined {
  const stack = typeof error === 'object' && error !== null && 'stack' in error ? error.stack : undefined;
  // Drop the first line, which repeats the message.
  return typeof stack === 'string' ? stack.split('\n').slice(1).join('\n') || undefined : undefined;
}

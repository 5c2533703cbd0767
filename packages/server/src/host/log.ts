/**
 * The daemon's log, written as one JSON line per event (pino), or as human-readable output on a terminal.
 * Never log secrets, tickets or request bodies.
 */
import { type Logger, pino } from 'pino';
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
  if (!process.stdout.isTTY) return pino(options, standardOutput());
  return pino(options, { write: (line) => void process.stdout.write(readableLine(line)) });
}

/** Prefixes for pino's log levels. Levels below warning have none. */
const levelPrefixes: Readonly<Record<number, string>> = { 40: 'warning: ', 50: 'error: ', 60: 'error: ' };

/**
 * Formats a JSON log line for a terminal. For example,
 * `{"time":"2026-01-02T10:11:12.000Z","msg":"no","vmid":1}` becomes `2026-01-02 10:11:12Z no (vmid=1)`.
 */
export function readableLine(line: string): string {
  const { level, time, name: _name, msg, reason, err, ...rest } = JSON.parse(line) as Record<string, unknown>;
  const parts = [msg, reason, messageOf(err)].filter((part) => part !== undefined);
  const text = parts.map(formatValue).join(': ');
  const details = Object.entries(rest).map(([key, value]) => `${key}=${formatValue(value)}`);
  const stack = stackOf(err);
  return [
    `${String(time).slice(0, 19).replace('T', ' ')}Z ${levelPrefixes[Number(level)] ?? ''}${text}`,
    details.length > 0 ? ` (${details.join(', ')})` : '',
    stack === undefined ? '' : `\n${stack}`,
    '\n',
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

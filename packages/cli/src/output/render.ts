/** Renders values and results as JSON, YAML, tables or `key: value` lines. */

import { readableSize } from '@ryokan/api/display/readable-size.ts';
import type { CommonOption } from '../command.ts';
import { UsageError } from '../errors.ts';
import type { ResultField, ResultShape } from '../manifest.ts';
import { type Column, table } from './table.ts';
import { printable } from './width.ts';

export type OutputFormat = 'text' | 'json' | 'json-pretty' | 'yaml';

export interface OutputOptions {
  readonly format: OutputFormat;
  readonly border: boolean;
  readonly header: boolean;
  readonly human: boolean;
  readonly quiet: boolean;
  readonly verbose: boolean;
  /** Maximum number of rows in a list. */
  readonly limit?: number;
  readonly unicode: boolean;
  /** Terminal width in columns. Undefined if stdout is not a terminal. */
  readonly width?: number;
}

const formats: readonly string[] = ['text', 'json', 'json-pretty', 'yaml'];

/**
 * Derives the output settings from the common options. `borderByDefault` controls whether tables have borders
 * unless `--noborder` is given.
 */
export function outputOptions(
  given: Partial<Record<CommonOption, string>>,
  terminal: { readonly unicode: boolean; readonly columns: number | undefined },
  borderByDefault: boolean,
): OutputOptions {
  const format = given['output-format'] ?? 'text';
  if (!formats.includes(format)) {
    throw new UsageError(`--output-format must be one of ${formats.join(', ')}, not '${format}'`);
  }
  if (given.limit !== undefined && !/^\d+$/.test(given.limit)) {
    throw new UsageError(`--limit must be a number of rows, not '${given.limit}'`);
  }
  return {
    format: format as OutputFormat,
    border: given.noborder === undefined ? borderByDefault : given.noborder !== '1',
    header: given.noheader !== '1',
    human: given['human-readable'] !== '0',
    quiet: given.quiet === '1',
    verbose: given.verbose === '1',
    ...(given.limit === undefined ? {} : { limit: Number(given.limit) }),
    unicode: terminal.unicode,
    ...(terminal.columns === undefined ? {} : { width: terminal.columns }),
  };
}

/** Default renderers for field names that have the same meaning throughout the API. */
const defaultRenderers: Readonly<Record<string, string>> = {
  uptime: 'duration',
  starttime: 'timestamp',
  endtime: 'timestamp',
  ctime: 'timestamp',
  cpu: 'fraction',
  size: 'bytes',
};

/** Formats a value for a table cell. Arrays and objects become single-line JSON. */
export function cell(value: unknown, field: ResultField | undefined, human: boolean): string {
  if (value === undefined || value === null) return '';
  if (typeof value === 'object') return JSON.stringify(value);
  if (typeof value === 'boolean') return value ? '1' : '0';
  if (human && typeof value === 'number')
    return number(value, field?.renderer ?? defaultRenderers[field?.name ?? '']);
  return String(value);
}

function number(value: number, renderer: string | undefined): string {
  switch (renderer) {
    case 'bytes':
      return readableSize(value);
    case 'timestamp':
      return value === 0 ? '' : timestamp(value);
    case 'duration':
      return duration(value);
    case 'fraction':
      return `${(value * 100).toFixed(2)}%`;
    default:
      return String(value);
  }
}

/** Formats seconds since the epoch as local time, such as `2026-01-31 09:05:00`. */
export function timestamp(seconds: number): string {
  const date = new Date(seconds * 1000);
  const padTwoDigits = (part: number) => String(part).padStart(2, '0');
  const day = `${date.getFullYear()}-${padTwoDigits(date.getMonth() + 1)}-${padTwoDigits(date.getDate())}`;
  return `${day} ${padTwoDigits(date.getHours())}:${padTwoDigits(date.getMinutes())}:${padTwoDigits(date.getSeconds())}`;
}

/** Formats a duration, such as `3d 4h 5m 6s`. Leading units that are zero are omitted. */
export function duration(seconds: number): string {
  const whole = Math.floor(seconds);
  const parts: [number, string][] = [
    [Math.floor(whole / 86400), 'd'],
    [Math.floor(whole / 3600) % 24, 'h'],
    [Math.floor(whole / 60) % 60, 'm'],
    [whole % 60, 's'],
  ];
  const first = parts.findIndex(([amount]) => amount > 0);
  return (first < 0 ? parts.slice(-1) : parts.slice(first))
    .map(([amount, unit]) => `${amount}${unit}`)
    .join(' ');
}

/** Serializes a result as JSON or YAML. Returns undefined if the format is `text`. */
export async function machineReadableText(data: unknown, format: OutputFormat): Promise<string | undefined> {
  if (format === 'json') return `${JSON.stringify(data ?? null)}\n`;
  if (format === 'json-pretty') return `${JSON.stringify(data ?? null, null, 2)}\n`;
  if (format === 'yaml') return `---\n${(await import('yaml')).stringify(data ?? null)}`;
  return undefined;
}

/** Renders a result as text according to its shape. `columns` selects and orders the columns of a list. */
export function resultText(
  data: unknown,
  shape: ResultShape,
  columns: readonly string[] | undefined,
  options: OutputOptions,
): string {
  if (data === null || data === undefined) return '';
  if (Array.isArray(data)) return listText(data, shape, columns, options);
  if (typeof data === 'object') return objectText(data as Record<string, unknown>, shape, options);
  const text = String(data);
  return text.endsWith('\n') ? printable(text) : `${printable(text)}\n`;
}

function listText(
  rows: readonly unknown[],
  shape: ResultShape,
  wanted: readonly string[] | undefined,
  options: OutputOptions,
): string {
  if (rows.length === 0) return '';
  if (!rows.every(isRecord))
    return rows.map((row) => `${printable(cell(row, undefined, options.human))}\n`).join('');
  const names = columnNames(rows, shape, wanted);
  const fields = names.map((name) => fieldOf(shape, name));
  const columns: Column[] = fields.map((field) => ({
    title: field.name,
    align: rows.some((row) => typeof row[field.name] === 'number') ? 'right' : 'left',
  }));
  const cells = rows.map((row) => fields.map((field) => cell(row[field.name], field, options.human)));
  return table(columns, cells, tableStyle(options));
}

export const tableStyle = (options: OutputOptions) => ({
  border: options.border,
  header: options.header,
  unicode: options.unicode,
  width: options.width,
});

export const isRecord = (value: unknown): value is Record<string, unknown> =>
  typeof value === 'object' && value !== null && !Array.isArray(value);

/** `texts` repeats the messages of a result in the form that the Web UI translates. */
const shownKeys = (row: Record<string, unknown>): string[] =>
  Object.keys(row).filter((key) => key !== 'texts');

const fieldOf = (shape: ResultShape, name: string): ResultField =>
  shape.fields?.find((field) => field.name === name) ?? { name };

/**
 * Returns `wanted` if given. Otherwise returns the declared columns that occur in at least one row, followed
 * by any undeclared columns.
 */
function columnNames(
  rows: readonly Record<string, unknown>[],
  shape: ResultShape,
  wanted: readonly string[] | undefined,
): string[] {
  if (wanted) return [...wanted];
  const present = new Set(rows.flatMap(shownKeys));
  const declared = (shape.fields ?? []).map((field) => field.name).filter((name) => present.has(name));
  const others = [...present].filter((name) => !declared.includes(name)).sort();
  return [...declared, ...others];
}

/** Renders an object as a key-value table, or as `key: value` lines if borders are off. */
function objectText(data: Record<string, unknown>, shape: ResultShape, options: OutputOptions): string {
  const names = shownKeys(data).sort();
  const rows = names.map((name) => [name, cell(data[name], fieldOf(shape, name), options.human)] as const);
  if (!options.border) return keyValueLines(rows);
  return table([{ title: 'key' }, { title: 'value' }], rows, tableStyle(options));
}

/** Formats `key: value` lines. Newlines in a value are encoded as %0A, as in config files. */
export function keyValueLines(rows: readonly (readonly [string, string])[]): string {
  return rows.map(([key, value]) => `${key}: ${printable(value.replaceAll('\n', '%0A'))}\n`).join('');
}

/** The helpers with which the message templates of Proxmox VE format sizes, times and tables. */
import { readableSize } from '@ryokan/api/display/readable-size.ts';
import { asText, member } from '../template-helpers.ts';

/** Output that differs between text and HTML templates. `html` is already escaped. */
export class Formatted {
  constructor(
    readonly text: string,
    readonly html: string,
  ) {}
}

export const escapeMarkup = (text: string): string =>
  text.replace(/[&<>"']/g, (char) => `&#${char.charCodeAt(0)};`);

function duration(seconds: number): string {
  const total = Math.round(seconds);
  const parts = [`${Math.floor(total / 3600)}h`, `${Math.floor(total / 60) % 60}m`, `${total % 60}s`];
  return parts.filter((part) => !part.startsWith('0')).join(' ') || '0s';
}

type Helper = (...values: unknown[]) => unknown;

const ofNumber =
  (format: (value: number) => string): Helper =>
  (value) =>
    typeof value === 'number' ? format(value) : asText(value);

const renderers = new Map<string, Helper>([
  ['human-bytes', ofNumber(readableSize)],
  ['duration', ofNumber(duration)],
  ['timestamp', ofNumber((seconds) => new Date(seconds * 1000).toLocaleString('sv-SE'))],
]);

/** Builds the value for the `table` helper. */
export const tableOf = (
  columns: readonly (readonly [id: string, label: string, renderer?: string])[],
  data: readonly object[],
) => ({
  schema: { columns: columns.map(([id, label, renderer]) => ({ id, label, renderer })) },
  data,
});

function table(value: unknown): Formatted {
  const list = (items: unknown): unknown[] => (Array.isArray(items) ? items : []);
  const columns = list(member(member(value, 'schema'), 'columns'));
  const cellOf = (row: unknown, column: unknown) => {
    const render: Helper = renderers.get(asText(member(column, 'renderer'))) ?? asText;
    return asText(render(member(row, asText(member(column, 'id')))));
  };
  const rows = [
    columns.map((column) => asText(member(column, 'label'))),
    ...list(member(value, 'data')).map((row) => columns.map((column) => cellOf(row, column))),
  ];
  const widths = columns.map((_, index) => Math.max(...rows.map((row) => row[index]?.length ?? 0)));
  const lines = rows.map((row) => row.map((cell, index) => cell.padEnd(widths[index] ?? 0)).join('    '));
  const markup = rows.map((row, index) => {
    const tag = index === 0 ? 'th' : 'td';
    return `<tr>${row.map((cell) => `<${tag}>${escapeMarkup(cell)}</${tag}>`).join('')}</tr>\n`;
  });
  return new Formatted(
    lines.map((line) => `${line.trimEnd()}\n`).join(''),
    `<table border="1" style="border-collapse: collapse">\n${markup.join('')}</table>\n`,
  );
}

function object(value: unknown): Formatted {
  if (value instanceof Formatted) return value;
  const text = JSON.stringify(value ?? null, null, 2);
  return new Formatted(text, `<pre>${escapeMarkup(text)}</pre>`);
}

export const formatHelpers: ReadonlyMap<string, Helper> = new Map<string, Helper>([
  ...renderers,
  ['table', table],
  ['object', object],
  [
    'relative-percentage',
    (part, total) => (Number(total) > 0 ? `${((100 * Number(part)) / Number(total)).toFixed(2)}%` : '-'),
  ],
]);

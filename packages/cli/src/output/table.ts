/** Renders text tables, either with borders or as columns separated by spaces. */
import { chunks, pad, printable, textWidth } from './width.ts';

export interface Column {
  readonly title: string;
  readonly align?: 'left' | 'right';
}

export interface TableStyle {
  /** Whether to draw borders around cells. */
  readonly border: boolean;
  readonly header: boolean;
  /** Whether to use box-drawing characters instead of `+-|`. */
  readonly unicode: boolean;
  /** Maximum table width in columns. Cells are wrapped to fit. Undefined means no limit. */
  readonly width?: number | undefined;
}

interface BorderChars {
  readonly horizontal: string;
  readonly vertical: string;
  readonly top: readonly [string, string, string];
  readonly middle: readonly [string, string, string];
  readonly bottom: readonly [string, string, string];
  /** Characters of the separator below the header. */
  readonly head: readonly [string, string, string];
  readonly headLine: string;
}

const unicodeLines: BorderChars = {
  horizontal: '─',
  vertical: '│',
  top: ['┌', '┬', '┐'],
  middle: ['├', '┼', '┤'],
  bottom: ['└', '┴', '┘'],
  head: ['╞', '╪', '╡'],
  headLine: '═',
};

const asciiLines: BorderChars = {
  horizontal: '-',
  vertical: '|',
  top: ['+', '+', '+'],
  middle: ['+', '+', '+'],
  bottom: ['+', '+', '+'],
  head: ['+', '+', '+'],
  headLine: '=',
};

const minColumnWidth = 8;

/** Renders a table. Every line ends with a newline. */
export function table(
  columns: readonly Column[],
  rows: readonly (readonly string[])[],
  style: TableStyle,
): string {
  const cells = rows.map((row) => columns.map((_, i) => cellLines(row[i] ?? '')));
  const titles = columns.map((column) => column.title);
  const widths = columns.map((_, i) =>
    Math.max(
      style.header ? textWidth(titles[i] as string) : 1,
      1,
      ...cells.map((row) => widest(row[i] ?? [])),
    ),
  );
  if (style.width !== undefined) shrink(widths, style.width, style.border);
  return style.border ? bordered(columns, cells, widths, style) : plain(columns, cells, widths, style);
}

const cellLines = (text: string): string[] => printable(text).split('\n');
const widest = (lines: readonly string[]): number => Math.max(0, ...lines.map(textWidth));

/** Narrows the widest columns until the table fits, but never below `minColumnWidth`. */
function shrink(widths: number[], limit: number, border: boolean): void {
  const between = border ? 3 * widths.length + 1 : 2 * (widths.length - 1);
  let excess = widths.reduce((sum, width) => sum + width, between) - limit;
  while (excess > 0) {
    const maxWidth = Math.max(...widths);
    if (maxWidth <= minColumnWidth) return;
    widths[widths.indexOf(maxWidth)] = maxWidth - 1;
    excess--;
  }
}

/** Splits a row into terminal lines, wrapping and padding each cell to its column width. */
function rowLines(
  columns: readonly Column[],
  row: readonly (readonly string[])[],
  widths: readonly number[],
): string[][] {
  const wrapped = row.map((lines, i) => lines.flatMap((line) => chunks(line, widths[i] as number)));
  const height = Math.max(1, ...wrapped.map((lines) => lines.length));
  return Array.from({ length: height }, (_, y) =>
    wrapped.map((lines, i) => pad(lines[y] ?? '', widths[i] as number, columns[i]?.align)),
  );
}

function bordered(
  columns: readonly Column[],
  cells: readonly (readonly (readonly string[])[])[],
  widths: readonly number[],
  style: TableStyle,
): string {
  const lines = style.unicode ? unicodeLines : asciiLines;
  const rule = ([left, cross, right]: readonly [string, string, string], line: string) =>
    `${left}${widths.map((width) => line.repeat(width + 2)).join(cross)}${right}\n`;
  const renderRow = (row: readonly (readonly string[])[]) =>
    rowLines(columns, row, widths)
      .map((parts) => `${lines.vertical} ${parts.join(` ${lines.vertical} `)} ${lines.vertical}\n`)
      .join('');
  let text = rule(lines.top, lines.horizontal);
  if (style.header) {
    text += renderRow(columns.map((column) => [column.title])) + rule(lines.head, lines.headLine);
  }
  text += cells.map(renderRow).join(rule(lines.middle, lines.horizontal));
  return text + rule(lines.bottom, lines.horizontal);
}

function plain(
  columns: readonly Column[],
  cells: readonly (readonly (readonly string[])[])[],
  widths: readonly number[],
  style: TableStyle,
): string {
  const renderRow = (row: readonly (readonly string[])[]) =>
    rowLines(columns, row, widths)
      .map((parts) => `${parts.join('  ').trimEnd()}\n`)
      .join('');
  const header = style.header ? renderRow(columns.map((column) => [column.title])) : '';
  return header + cells.map(renderRow).join('');
}

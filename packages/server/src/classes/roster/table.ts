/** Splits the text of a roster into rows and cells, and detects the separator. */
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { CsvError, parse } from 'csv-parse/sync';
import { findHeader, headingOf, headingsAt } from './header.ts';
import { cleanRows, type Row } from './row.ts';

const maxRows = 10_000;
const sampleRows = 50;
/** The first one wins a tie, because names contain commas more often than the other characters. */
const commonSeparators = ['\t', ';', '|', ','];
/** These also occur in names and titles, so only a header can prove them. */
const rareSeparators = [':', '，', '、', ' ', '\u3000'];

/** Returns the rows that are not blank. Throws if the text cannot be split. */
export function readTable(text: string): Row[] {
  // Excel hides this line, so it does not count as a row.
  const declaration = /^"?sep=(.)"?[,;\t ]*(?:\r\n|\r|\n|$)/i.exec(text);
  const body = withoutBlankEnd(text.slice(declaration?.[0].length ?? 0));
  const { records, isBroken } = split(body, declaration?.[1] ?? detectSeparator(body), maxRows + 1);
  assertRowCount(records.length);
  // An opening quote that is closed by a quote in a later row swallows the rows between them.
  const swallowing = records.findIndex((cells) => cells.some((cell) => /^"[^"\r\n]*[\r\n]/.test(cell)));
  if (!isBroken && swallowing < 0) return toRows(records);
  const row = (swallowing < 0 ? records.length : swallowing) + 1;
  throw new RyokanError(
    'parameter',
    msg`[roster.quote] row ${row}: a quotation mark has no matching one. Remove it, or add the other`,
    { context: { row } },
  );
}

export function assertRowCount(count: number): void {
  if (count > maxRows)
    throw new RyokanError(
      'parameter',
      msg`[roster.tooManyRows] the file has more than ${maxRows} rows. Keep only the rows of this class`,
    );
}

/** Excel saves formatted empty rows as separators, sometimes thousands of them. */
function withoutBlankEnd(text: string): string {
  let end = text.length;
  while (end > 0 && /[\s,;|]/.test(text.charAt(end - 1))) end--;
  return text.slice(0, end + text.slice(end).search(/[\r\n]|$/));
}

function split(text: string, delimiter: string, limit: number): { records: string[][]; isBroken: boolean } {
  const records: string[][] = [];
  try {
    parse(text, {
      // Spaces before a quoted cell are common in files that were typed by hand.
      ltrim: true,
      delimiter,
      record_delimiter: ['\r\n', '\n', '\r'],
      relax_column_count: true,
      relax_quotes: true,
      to: limit,
      on_record: (record: string[]) => {
        records.push(record);
        return record;
      },
    });
    return { records, isBroken: false };
  } catch (error) {
    if (!(error instanceof CsvError)) throw error;
    return { records, isBroken: true };
  }
}

const toRows = (records: readonly string[][]): Row[] =>
  cleanRows(records.map((cells, at) => ({ number: at + 1, cells })));

function detectSeparator(text: string): string {
  const sample = text.slice(0, 16_384);
  const rate = (separator: string) => ({
    separator,
    ...fitOf(toRows(split(sample, separator, sampleRows).records)),
  });
  const [best] = commonSeparators.map(rate).sort((a, b) => b.headings - a.headings || b.rows - a.rows);
  // A single heading such as 'User name' must not be split.
  const rare = rareSeparators
    .filter((separator) => (best?.headings ?? 0) < (separator.trim() ? 2 : 1))
    .map(rate)
    .find(({ headings }) => headings > 1);
  return (rare ?? best)?.separator ?? ',';
}

/** Counts the known headings, and the rows that have the width of the table. */
function fitOf(rows: readonly Row[]): { headings: number; rows: number } {
  const header = headingsAt(rows, findHeader(rows));
  const widths = rows.map(({ cells }) => cells.length);
  const rowsOfWidth = (width: number) => widths.filter((other) => other === width).length;
  if (header.length === 0)
    return { headings: 0, rows: Math.max(0, ...widths.filter((width) => width > 1).map(rowsOfWidth)) };
  return { headings: new Set(header.map(headingOf).filter(Boolean)).size, rows: rowsOfWidth(header.length) };
}

/** The rows of a roster, and the forms that their cells can have. */
import type { RosterField } from '@ryokan/api/display/roster-columns.ts';

export interface Row {
  /** Counted from 1, as in a spreadsheet: blank rows count, and line breaks inside a cell do not. */
  readonly number: number;
  readonly cells: readonly string[];
  /** Only a workbook can hide a row. */
  readonly isHidden?: boolean;
}

/** The index of the column that holds each field. */
export type Columns = ReadonlyMap<RosterField, number>;

/** Returns one line without full-width ASCII, invisible characters or the markers that keep a cell text in Excel. */
export function cleanCell(cell: string): string {
  return (
    cell
      // Normalization would replace the compatibility ideographs, which distinguish family names.
      .replace(/[^\uf900-\ufaff\u{2f800}-\u{2fa1f}]{1,256}/gu, (part) => part.normalize('NFKC'))
      .replace(/(?![\u200c\u200d])\p{Cf}/gu, '')
      .replace(/[\s\p{Cc}]+/gu, ' ')
      .trim()
      .replace(/^="(.*)"$/, '$1')
      .replace(/^'(?=[\d=+@-])/, '')
  );
}

/** Cleans the cells, and drops the rows that are then blank. */
export const cleanRows = (rows: readonly Row[]): Row[] =>
  rows.map((row) => ({ ...row, cells: row.cells.map(cleanCell) })).filter(({ cells }) => cells.some(Boolean));

/** Brightspace ends each row with a cell `#`, and keeps IDs text with a leading `#`. */
export function withoutTextMarks(rows: readonly Row[]): Row[] {
  const marksAll = rows.length > 1 && rows.slice(1).every(({ cells }) => /^#[a-z\d]/i.test(cells[0] ?? ''));
  return rows.map((row) =>
    marksAll || filledCells(row).at(-1) === '#'
      ? { ...row, cells: row.cells.map((cell) => cell.replace(/^#(?![A-Z/0]+[!?]$|N\/A$|#)/, '')) }
      : row,
  );
}

export const excerpt = (text: string): string => text.replace(/^(.{60}).+/su, '$1…');

export const rowText = (row: Row): string => excerpt(filledCells(row).join(', '));

/** Returns true if at least half of the items pass the test. */
export const mostly = <Item>(items: readonly Item[], test: (item: Item) => boolean): boolean =>
  items.length > 0 && items.filter(test).length * 2 >= items.length;

export const filledCells = ({ cells }: Row): string[] => cells.filter(Boolean);

/**
 * Splits `Ann Lee <ann@example.org>`. Any other cell is returned as `address`. Entra writes the address of a guest user
 * as `ann_example.org#EXT#@school.onmicrosoft.com`.
 */
export function splitMailbox(cell: string): { name?: string; address: string } {
  const [, name, address = cell] = /^([^<>@]*)<([^<>]+)>$/.exec(cell) ?? [];
  return {
    name: name?.trim().replace(/^"(.*)"$/, '$1'),
    address: address.replace(/^mailto:/i, '').replace(/^([^\s@]+)_([^\s@_]+)#EXT#@[\w.-]+$/i, '$1@$2'),
  };
}

export const looksLikeEmail = (cell: string): boolean =>
  /^[^\s@]+@[^\s@.]+\.[^\s@]+$/.test(splitMailbox(cell).address);

export const looksLikeNumber = (cell: string): boolean => /^[A-Za-z-]{0,4}\d[\w-]*$/.test(cell);

/** GUIDs, hashes and the 21 digits of a Google account, which no member knows. */
export const isInternalId = (cell: string): boolean => /^\{?[\da-f][\da-f-]{19,}\}?$/i.test(cell);

export const writesFamilyFirst = (name: string): boolean =>
  /[\p{sc=Han}\p{sc=Hiragana}\p{sc=Katakana}\p{sc=Hangul}]/u.test(name);

/** Short numbers count the rows or the seats. They change when a member joins, so they identify no one. */
export const isRowCounter = (values: readonly string[]): boolean =>
  values.every((value) => /^\d{0,3}\.?$/.test(value));

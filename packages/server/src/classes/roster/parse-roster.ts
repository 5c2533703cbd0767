/**
 * Reads the members of a class from a roster file. Each row that is not blank ends up as a member, as an ignored
 * row or as an error. Where the options are silent and the file is not clear, an error asks for the option.
 */

import type { RosterField } from '@ryokan/api/display/roster-columns.ts';
import { RyokanError } from '@ryokan/api/errors.ts';
import type { RosterOptions } from '@ryokan/api/schema/pools/roster.ts';
import { msg, Text } from '@ryokan/api/text.ts';
import { columnsOf, mapColumns } from './columns.ts';
import { findHeader, headingsAt } from './header.ts';
import { memberOf, type RosterMember } from './member.ts';
import {
  countTitleRows,
  doubtfulAmong,
  headerDoubt,
  headerWarning,
  hiddenRowsWarning,
  isRemark,
  listDoubt,
  severalDoubt,
  usualSource,
} from './non-members.ts';
import { type Columns, excerpt, filledCells, type Row, rowText, withoutTextMarks } from './row.ts';
import { readSheets, type Sheet } from './sheets.ts';

export type { RosterMember };

export const maxRosterBytes = 512 * 1024;
export const maxRosterMembers = 2000;

export interface RosterProblem {
  /** Undefined if the problem is about the whole file. */
  readonly row?: number;
  readonly message: Text;
  /** The row becomes a member if the user keeps it. */
  readonly isQuestion?: boolean;
}

/** How the file was read, and what else the user can choose. */
export interface RosterLayout {
  sheets: string[];
  sheet?: string;
  /** 0 if there is no header. */
  'header-row': number;
  columns: { column: number; heading: string; example: string }[];
  /** The column of each field, counted from 1. */
  fields: Partial<Record<RosterField, number>>;
  rows: { row: number; text: string }[];
}

export interface Roster {
  /** The rows without an error. */
  readonly members: readonly RosterMember[];
  readonly errors: readonly RosterProblem[];
  readonly warnings: readonly RosterProblem[];
  /** Titles, the header, totals and skipped rows. A preview shows them, so that no row is dropped unnoticed. */
  readonly ignored: readonly { readonly row: number; readonly text: string }[];
  /** Undefined if the file cannot be split into rows. */
  readonly layout?: RosterLayout;
}

/** Reports every problem of the file in `errors`. */
export async function parseRoster(bytes: Uint8Array, options: RosterOptions = {}): Promise<Roster> {
  if (bytes.length > maxRosterBytes)
    return refused(
      msg`[roster.tooLarge] The file is larger than ${maxRosterBytes / 1024} KiB. Keep only the rows and columns of this class, and save it with the file type 'CSV UTF-8'`,
    );
  try {
    return rosterOfSheets(await readSheets(bytes, options['roster-encoding']), options);
  } catch (error) {
    if (!(error instanceof RyokanError) || !error.text) throw error;
    return refused(error.text, Number(error.context.row) || undefined);
  }
}

const refused = (message: Text, row?: number): Roster => ({
  members: [],
  errors: [{ row, message }],
  warnings: [],
  ignored: [],
});

export function rosterOfSheets(sheets: readonly Sheet[], options: RosterOptions): Roster {
  const names = sheets.flatMap(({ name }) => name ?? []);
  const chosen = options['roster-sheet'];
  const [sheet, ...others] = sheets.filter(({ name }) => chosen === undefined || name === chosen);
  if (names.length > 0 && (!sheet || others.length > 0))
    return {
      ...refused(
        msg`[roster.chooseSheet] Choose the sheet that lists the members (--roster-sheet): ${names.join(', ')}`,
      ),
      layout: { sheets: names, 'header-row': 0, columns: [], fields: {}, rows: [] },
    };
  const { name, rows = [], warning } = sheet ?? sheets[0] ?? {};
  const roster = readSheet(withoutTextMarks(rows), options);
  const warnings = [...(warning ? [{ message: warning }] : []), ...roster.warnings];
  return { ...roster, warnings, layout: { ...roster.layout, sheets: names, sheet: name } };
}

/** Returns a test for the rows of a list such as `2,7-9`. */
function rowsIn(list: string | undefined): (row: Row) => boolean {
  const ranges = list?.split(',').map((range) => range.split('-').map(Number)) ?? [];
  return ({ number }) =>
    ranges.some(
      ([first = 0, last = first]) => number >= Math.min(first, last) && number <= Math.max(first, last),
    );
}

function readSheet(rows: readonly Row[], options: RosterOptions): Roster & { layout: RosterLayout } {
  const [isSkipped, isKept] = [rowsIn(options['skip-rows']), rowsIn(options['keep-rows'])];
  const headerRow = options['header-row'] ?? rows[findHeader(rows)]?.number ?? 0;
  const headerIndex = rows.findIndex(({ number }) => number === headerRow);
  const headings = headingsAt(rows, headerIndex);
  const start = headerIndex < 0 ? countTitleRows(rows) : headerIndex + 1;
  const headerText = headings.filter(Boolean).join();
  const isProposed = (row: Row, at: number) =>
    at >= start && !isRemark(row) && filledCells(row).join() !== headerText;
  const body = rows.filter(
    (row, at) => at !== headerIndex && !isSkipped(row) && (isKept(row) || isProposed(row, at)),
  );
  const columns = columnsOf(headings, body);
  const { fields, questions, warnings } = mapColumns(columns, body.length, options);
  const listed = (row: Row) => ({ row: row.number, text: rowText(row) });
  const used = new Set(body);
  const layout = {
    sheets: [],
    'header-row': headerRow,
    columns: columns.map(({ index, heading, values }) => ({
      column: index + 1,
      heading: excerpt(heading),
      example: excerpt(values[0] ?? ''),
    })),
    fields: Object.fromEntries([...fields].map(([field, index]) => [field, index + 1])),
    rows: rows.map(listed),
  };
  const shown = { layout, ignored: rows.filter((row) => !used.has(row)).map(listed) };
  const problem =
    headerRow > 0 && headerIndex < 0
      ? msg`[roster.noHeaderRow] Row ${headerRow} is blank, so it cannot be the header. Choose another row, or 0 for none`
      : (sizeProblem(body) ?? questions[0]);
  if (problem) return { ...refused(problem), ...shown };
  const read = readBody(body, { fields, headings, options, isKept });
  const mayLackHeader = headerRow === 0 && options['header-row'] === undefined;
  const isFirstUnconfirmed = read.members[0]?.row === body[0]?.number && !body.slice(0, 1).some(isKept);
  const notes = [
    ...warnings,
    mayLackHeader && isFirstUnconfirmed ? headerWarning(body) : undefined,
    hiddenRowsWarning(rows.filter((row) => !used.has(row) && !isSkipped(row))),
  ].flatMap((message) => (message ? { message } : []));
  return { ...read, ...shown, warnings: [...notes, ...read.warnings] };
}

function sizeProblem({ length }: readonly Row[]): Text | undefined {
  if (length === 0)
    return msg`[roster.empty] The file lists no members. Add a row with the name of each member`;
  if (length <= maxRosterMembers) return undefined;
  return msg`[roster.tooManyMembers] The file lists more than ${maxRosterMembers} members. Split it into several classes`;
}

interface Reading {
  readonly fields: Columns;
  /** Empty if there is no header. */
  readonly headings: readonly string[];
  readonly options: RosterOptions;
  isKept(row: Row): boolean;
}

function readBody(body: readonly Row[], { fields, headings, options, isKept }: Reading) {
  const read = body.map((row) => ({ row, result: memberOf(row, fields) }));
  const valid = read.flatMap(({ result }) => (result instanceof Text ? [] : result));
  const isDoubtful = doubtfulAmong(body, valid, fields, options);
  const mayLackHeader = headings.length === 0 && options['header-row'] === undefined;
  const doubtOf = (row: Row, result: RosterMember | Text): Text | undefined => {
    if (headings.length > 0 && row.cells.slice(headings.length).some(Boolean))
      return msg`[roster.extraCells] Row ${row.number} has more cells than the header. Put quotation marks around a value that contains the separator`;
    const asHeader = mayLackHeader && row === body[0] ? headerDoubt(body, fields) : undefined;
    if (asHeader || result instanceof Text) return asHeader;
    if (!isDoubtful(row, result))
      return (
        listDoubt(result) ??
        (headings.length === 0 && options['name-column'] === undefined ? severalDoubt(result) : undefined)
      );
    return msg`[roster.maybeNoMember] Row ${row.number} may not be a member: ${rowText(row)}. Skip it (--skip-rows), or keep it with the login '${result.login}' (--keep-rows)`;
  };
  const members = new Map<string, RosterMember>();
  const errors: RosterProblem[] = [];
  for (const { row, result } of read) {
    const outcome = (isKept(row) ? undefined : doubtOf(row, result)) ?? result;
    const earlier = outcome instanceof Text ? undefined : members.get(outcome.login);
    if (outcome instanceof Text)
      errors.push({ row: row.number, message: outcome, isQuestion: !(result instanceof Text) });
    else if (earlier) errors.push({ row: row.number, message: duplicateText(outcome, earlier) });
    else members.set(outcome.login, outcome);
  }
  const usual = usualSource(valid);
  const warnings = [...members.values()]
    .filter(({ loginSource }) => usual !== undefined && loginSource !== usual)
    .map(({ row, login }) => ({
      row,
      message: msg`[roster.otherSource] Row ${row} gets its login '${login}' from another column than most rows. Check that it is a member`,
    }));
  return { members: [...members.values()], errors, warnings };
}

/** A suffix would depend on the order of the rows, and could give one member the guests of the other. */
const duplicateText = ({ row, login }: RosterMember, earlier: RosterMember): Text =>
  msg`[roster.duplicate] Row ${row} has the same login '${login}' as row ${earlier.row}. Skip one of the rows (--skip-rows), or choose a column of logins that tells them apart (--login-column)`;

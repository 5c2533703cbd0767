/**
 * Reads the members of a class from a roster file. Each row that is not blank is the header, a member, a row that the
 * user has dropped, or an error. Where the options are silent and the file is not clear, an error asks for the option.
 */

import type { RosterField } from '@ryokan/api/display/roster-columns.ts';
import { RyokanError } from '@ryokan/api/errors.ts';
import type { RosterOptions } from '@ryokan/api/schema/pools/roster.ts';
import { msg, Text } from '@ryokan/api/text.ts';
import { columnsOf, mapColumns } from './columns.ts';
import { findHeader, headingsAt } from './header.ts';
import { memberOf, type RosterMember } from './member.ts';
import { questionsFor, type Table } from './questions.ts';
import { excerpt, type Row, rowText, withoutTextMarks } from './row.ts';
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
  /** The header, and the rows that the user has dropped: by skipping them, or by choosing a header below them. */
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
      ...refused(msg`[roster.chooseSheet] Choose the sheet that lists the members: ${names.join(', ')}`),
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
  const isHeaderChosen = options['header-row'] !== undefined;
  const isDropped = (row: Row) =>
    row.number === headerRow || isSkipped(row) || (isHeaderChosen && row.number < headerRow && !isKept(row));
  const remaining = rows.filter((row) => !isDropped(row));
  const body = remaining.filter((row) => row.number > headerRow || isKept(row));
  const columns = columnsOf(headings, body);
  const { fields, questions, warnings } = mapColumns(columns, body.length, options);
  const listed = (row: Row) => ({ row: row.number, text: rowText(row) });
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
  const shown = { layout, ignored: rows.filter(isDropped).map(listed) };
  const problem =
    headerRow > 0 && headerIndex < 0
      ? msg`[roster.noHeaderRow] Row ${headerRow} is blank, so it cannot be the header. Choose another row, or 0 for none`
      : (sizeProblem(body) ?? questions[0]);
  if (problem) return { ...refused(problem), ...shown };
  const read = readRows(remaining, { body, fields, headings, isHeaderChosen }, headerRow, isKept);
  return { ...read, ...shown, warnings: warnings.map((message) => ({ message })) };
}

function sizeProblem({ length }: readonly Row[]): Text | undefined {
  if (length === 0)
    return msg`[roster.empty] The file lists no members. Add a row with the name of each member`;
  if (length <= maxRosterMembers) return undefined;
  return msg`[roster.tooManyMembers] The file lists more than ${maxRosterMembers} members. Split it into several classes`;
}

/** Turns each row into either a member or an error. */
function readRows(rows: readonly Row[], table: Table, headerRow: number, isKept: (row: Row) => boolean) {
  const questionAbout = questionsFor(table);
  const members = new Map<string, RosterMember>();
  const errors: RosterProblem[] = [];
  for (const row of rows) {
    const member = memberOf(row, table.fields);
    const isValid = !(member instanceof Text);
    const question =
      row.number < headerRow
        ? msg`[roster.aboveHeader] Row ${row.number} is above the header in row ${headerRow}: ${rowText(row)}. Skip it if it is not a member`
        : questionAbout(row, member);
    const earlier = isValid && members.get(member.login);
    if (question && !isKept(row)) errors.push({ row: row.number, message: question, isQuestion: isValid });
    else if (!isValid) errors.push({ row: row.number, message: member });
    else if (earlier) errors.push({ row: row.number, message: duplicateText(member, earlier) });
    else members.set(member.login, member);
  }
  return { members: [...members.values()], errors };
}

/** A suffix would depend on the order of the rows, and could give one member the guests of the other. */
const duplicateText = ({ row, login }: RosterMember, earlier: RosterMember): Text =>
  msg`[roster.duplicate] Row ${row} has the same login '${login}' as row ${earlier.row}. Skip one of the rows, or choose a column of logins that tells them apart`;

/** Reads the members of a class from a file that a spreadsheet program has saved as text. */
import { RyokanError } from '@ryokan/api/errors.ts';
import type { RosterEncoding } from '@ryokan/api/schema/pools/class.ts';
import { msg, Text } from '@ryokan/api/text.ts';
import { decodeRoster } from './decode.ts';
import { findHeader, type Header, repeatedHeading } from './header.ts';
import { inferColumns } from './infer-columns.ts';
import { excerpt, memberOf, type RosterMember } from './member.ts';
import { filledCells, isRemark, isTitle, type Row } from './row.ts';
import { readTable } from './table.ts';

export type { RosterMember };

export const maxRosterBytes = 512 * 1024;
export const maxRosterMembers = 2000;

export interface RosterError {
  /** Undefined if the error is about the whole file. */
  readonly row?: number;
  readonly message: Text;
}

export interface Roster {
  /** The rows without an error. */
  readonly members: readonly RosterMember[];
  readonly errors: readonly RosterError[];
  /** Titles, the header and totals. A preview shows them, so that no row is dropped unnoticed. */
  readonly ignored: readonly { readonly row: number; readonly text: string }[];
}

/** Reports every problem of the file in `errors`. Without `encoding`, it is detected. */
export async function parseRoster(bytes: Uint8Array, encoding?: RosterEncoding): Promise<Roster> {
  if (bytes.length > maxRosterBytes)
    return refused(
      msg`[roster.tooLarge] The file is larger than ${maxRosterBytes / 1024} KiB. Keep only the rows and columns of this class, and save it with the file type 'CSV UTF-8'`,
    );
  try {
    return readMembers(readTable(await decodeRoster(bytes, encoding)));
  } catch (error) {
    if (!(error instanceof RyokanError) || !error.text) throw error;
    return refused(error.text, Number(error.context.row) || undefined);
  }
}

const refused = (message: Text, row?: number): Roster => ({
  members: [],
  errors: [{ row, message }],
  ignored: [],
});

function readMembers(rows: readonly Row[]): Roster {
  const header = findHeader(rows);
  const repeated = header && repeatedHeading(header);
  if (repeated) {
    const row = rows[header.end - 1]?.number ?? 1;
    return refused(
      msg`[roster.repeatedColumn] Row ${row} has the column '${repeated}' twice. Put each member in a separate row, and keep one such column`,
      row,
    );
  }
  const headerText = header?.cells.filter(Boolean).join();
  const body = rows
    .slice(header?.end ?? countTitleRows(rows))
    .filter((row) => !isRemark(row) && filledCells(row).join() !== headerText);
  if (body.length === 0)
    return refused(msg`[roster.empty] The file lists no members. Add a row with the name of each member`);
  if (body.length > maxRosterMembers)
    return refused(
      msg`[roster.tooManyMembers] The file lists more than ${maxRosterMembers} members. Split it into several classes`,
    );
  const used = new Set(body);
  const ignored = rows
    .filter((row) => !used.has(row))
    .map((row) => ({ row: row.number, text: excerpt(filledCells(row).join(', ')) }));
  return { ...readBody(body, header), ignored };
}

/** Without a header, a title is recognized by its words, or as a lone cell that a blank row sets apart. */
function countTitleRows(rows: readonly Row[]): number {
  const isTable = rows.filter((row) => filledCells(row).length > 1).length * 2 > rows.length;
  const first = rows.findIndex((row, at) => {
    const isSetApart = filledCells(row).length === 1 && rows[at + 1]?.number !== row.number + 1;
    return !isTitle(row) && !(isTable && isSetApart);
  });
  return first < 0 ? rows.length : first;
}

function readBody(body: readonly Row[], header: Header | undefined): Pick<Roster, 'members' | 'errors'> {
  const columns = header?.columns ?? inferColumns(body);
  const members = new Map<string, RosterMember>();
  const errors: RosterError[] = [];
  for (const row of body) {
    const result = row.cells.slice(header?.cells.length ?? Infinity).some(Boolean)
      ? msg`[roster.extraCells] Row ${row.number} has more cells than the header. Put quotation marks around a value that contains the separator`
      : memberOf(row, columns);
    if (result instanceof Text) {
      errors.push({ row: row.number, message: result });
      continue;
    }
    const earlier = members.get(result.login);
    if (earlier) errors.push({ row: row.number, message: duplicateText(result, earlier) });
    else members.set(result.login, result);
  }
  return { members: [...members.values()], errors };
}

/** A suffix would depend on the order of the rows, and could give one member the guests of the other. */
const duplicateText = ({ row, login }: RosterMember, earlier: RosterMember): Text =>
  msg`[roster.duplicate] Row ${row} has the same login '${login}' as row ${earlier.row}. Delete one of the rows, or give them different values in a column 'Login' or 'Student number'`;

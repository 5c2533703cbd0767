/** Recognizes the rows that are clearly not members, and questions those that may not be. */
import type { RosterField } from '@ryokan/api/display/roster-columns.ts';
import type { RosterOptions } from '@ryokan/api/schema/pools/roster.ts';
import { msg, type Text } from '@ryokan/api/text.ts';
import type { RosterMember } from './member.ts';
import {
  type Columns,
  excerpt,
  filledCells,
  isInternalId,
  isTitle,
  mostly,
  type Row,
  rowText,
} from './row.ts';

const comment = /^(?:#(?![A-Z/0]+[!?]?$)|※|```)/;
const total = /^(?:Total|TOTAL|Sum|合計|総計|小計|計|以上|人数)(?:$|[ :]*\d|:)/;
/** These words for a total are also names. Such a row is read like any other if it has a further word or a student number. */
const totalOrName = /^(?:Total|Sum|計)$/;
/** The rows that the grade books of Canvas and Moodle add. */
const gradeBookRow =
  /^(?:Points Possible|Manual Posting|Muted|Student, Test|(?:Overall|Group) average|(?:全|グループ)?平均)$/i;

/** Matches totals, comments, and the rows that an Excel filter hides. */
export function isRemark(row: Row): boolean {
  const [first = '', ...others] = filledCells(row);
  const isPerson = totalOrName.test(first) && others.some((cell) => /\p{L}|^\d{4,}$/u.test(cell));
  const isTotal = total.test(first) && !isPerson;
  return row.isHidden === true || isTotal || comment.test(first) || gradeBookRow.test(first);
}

/** Without a header, a title is recognized by its words, or as a lone cell that a blank row sets apart. */
export function countTitleRows(rows: readonly Row[]): number {
  const isTable = rows.filter((row) => filledCells(row).length > 1).length * 2 > rows.length;
  const first = rows.findIndex((row, at) => {
    const isSetApart = filledCells(row).length === 1 && rows[at + 1]?.number !== row.number + 1;
    return !isTitle(row) && !(isTable && isSetApart);
  });
  return first < 0 ? rows.length : first;
}

/** Questions a first row that lacks what all other rows have, as headings in an unknown language do. */
export function headerDoubt([first, ...others]: readonly Row[], fields: Columns): Text | undefined {
  if (!first || others.length === 0) return undefined;
  const differs = (index: number) => (trait: RegExp) =>
    first.cells[index] &&
    !trait.test(first.cells[index]) &&
    others.every(({ cells }) => trait.test(cells[index] ?? ''));
  const traitsOf = (field: RosterField) => [
    ...(others.length > 1 ? [/@/, /\d/, /[a-z] [a-z]/i] : []),
    ...(field === 'login' ? [/^[a-z][^A-Z ]*$/] : []),
  ];
  return [...fields].some(([field, index]) => traitsOf(field).some(differs(index)))
    ? msg`[roster.maybeHeader] Row ${first.number} differs from the other rows: ${rowText(first)}. Choose it as the header (--header-row), or keep it as a member (--keep-rows)`
    : undefined;
}

/** Single words can be headings, a login or the parts of a name, and nothing in the file tells which. */
export function headerWarning([first, second]: readonly Row[]): Text | undefined {
  return first && second && filledCells(first).every((cell) => /^\p{L}+$/u.test(cell))
    ? msg`[roster.firstIsMember] Row ${first.number} is read as a member: ${rowText(first)}. If it is a heading, choose it as the header (--header-row)`
    : undefined;
}

/** Questions a name that consists of words in lower case, as a line of logins does. */
export function severalDoubt({ row, name, login, loginSource }: RosterMember): Text | undefined {
  return loginSource === 'name' && /^[a-z][a-z\d ._-]*$/.test(name) && name.includes(' ')
    ? msg`[roster.maybeSeveral] Row ${row} may list several logins: ${name}. Put each in a separate row, or keep the row as one member with the login '${login}' (--keep-rows)`
    : undefined;
}

/** Questions a name with a separator that the file's columns do not use. */
export function listDoubt({ row, name, login, loginSource }: RosterMember): Text | undefined {
  return loginSource === 'name' && /[、;]/.test(name)
    ? msg`[roster.maybeList] Row ${row} may list several members: ${name}. Put each in a separate row, or keep the row as one member with the login '${login}' (--keep-rows)`
    : undefined;
}

export function hiddenRowsWarning(ignored: readonly Row[]): Text | undefined {
  const numbers = ignored.filter(({ isHidden }) => isHidden).map(({ number }) => number);
  return numbers.length > 0
    ? msg`[roster.hiddenRows] These rows are hidden in the workbook, and are skipped: ${excerpt(numbers.join(', '))}. Keep those that are members (--keep-rows)`
    : undefined;
}

/** Returns the field that gives most of the members their login. */
export function usualSource(members: readonly RosterMember[]): RosterMember['loginSource'] | undefined {
  const sources = members.map(({ loginSource }) => loginSource);
  return (['login', 'number', 'email', 'name'] as const).find((source) =>
    mostly(sources, (other) => other === source),
  );
}

/** Returns a test for the members that differ from the others as a total, a note or a test account would. */
export function doubtfulAmong(
  rows: readonly Row[],
  members: readonly RosterMember[],
  fields: Columns,
  options: RosterOptions,
): (row: Row, member: RosterMember) => boolean {
  const hasBothParts = ({ cells }: Row) =>
    (['family', 'given'] as const).every((field) => cells[fields.get(field) ?? -1]);
  const hasDigit = ({ number = '' }: RosterMember) => /\d/.test(number);
  const [usual, splitsNames, numbersHaveDigits] = [
    usualSource(members),
    mostly(rows, hasBothParts),
    mostly(members, hasDigit),
  ];
  const namesLackDigits = mostly(members, ({ name }) => /^\D+$/.test(name));
  const isTable = mostly(rows, (row) => filledCells(row).length > 1);
  const titlesAreRare = !mostly(rows, isTitle);
  return (row, member) => {
    const { login, loginSource } = member;
    if (titlesAreRare && isTitle(row)) return true;
    // A footer fills one cell. A member may have only a student number too, but that has no space.
    const [first = '', ...others] = filledCells(row);
    if (isTable && others.length === 0 && first.includes(' ') && loginSource !== 'name') return true;
    // A footer has a date or a count where members have a name.
    if (namesLackDigits && /\d/.test(member.name)) return true;
    if (loginSource === 'name')
      return usual === 'login' || usual === 'number' || (splitsNames && !hasBothParts(row));
    if (loginSource === 'number' && numbersHaveDigits && !hasDigit(member)) return true;
    return isInternalId(login) && options[`${loginSource}-column`] === undefined;
  };
}

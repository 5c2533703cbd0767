/**
 * Finds the rows that the user must skip or keep explicitly. A question depends on the position and the form of a row,
 * never on a word in it, because any word can be a name. Nothing here removes a row.
 */
import { type RosterField, rosterFields } from '@ryokan/api/display/roster-columns.ts';
import { msg, Text } from '@ryokan/api/text.ts';
import type { RosterMember } from './member.ts';
import { type Columns, filledCells, isInternalId, looksLikeEmail, mostly, type Row, rowText } from './row.ts';

export interface Table {
  /** The rows below the header that the user has not skipped. */
  readonly body: readonly Row[];
  readonly fields: Columns;
  /** Empty if there is no header. */
  readonly headings: readonly string[];
  /** The user has said which row is the header, or that there is none. */
  readonly isHeaderChosen: boolean;
}

/** Returns a function that gives the question about a row, if there is one. `member` is the result of `memberOf`. */
export function questionsFor({ body, fields, headings, isHeaderChosen }: Table) {
  const cell = ({ cells }: Row, field: RosterField) => cells[fields.get(field) ?? -1] ?? '';
  const source = rosterFields.find((field) => fields.has(field)) ?? 'name';
  const nameOf = (row: Row) => (['name', 'family', 'given'] as const).map((field) => cell(row, field));
  const hasNoId = !['login', 'number', 'email'].includes(source);
  /** The forms of totals, notes and test accounts. Each is questioned unless most rows have it. */
  const unusualForms = [
    (row: Row) => filledCells(row).length === 1 && (hasNoId || cell(row, source).includes(' ')),
    (row: Row) => nameOf(row).join('') === '',
    (row: Row) => /\d/.test(nameOf(row).join('')),
    (row: Row) => hasNoId && /[^\d\p{L}\p{M} .,'’"()・-]/u.test(nameOf(row).join('')),
    (row: Row) => hasNoId && !nameOf(row).filter(Boolean).join(' ').includes(' '),
    (row: Row) => hasNoId && fields.has('family') && !(cell(row, 'family') && cell(row, 'given')),
    (row: Row) => /^\d{1,3}(?:\.\d+)?$/.test(cell(row, source)),
    (row: Row) => source === 'number' && !/\d/.test(cell(row, source)),
    (row: Row) => source === 'login' && /^[A-Z][a-z]+$/.test(cell(row, source)),
    (row: Row) => isInternalId(cell(row, source)),
  ].filter((hasForm) => mostly(body, (row) => !hasForm(row)));
  const repeatsHeading = (row: Row) =>
    cell(row, source) !== '' && cell(row, source) === headings[fields.get(source) ?? -1];
  const listsSeveral = ({ name, loginSource }: RosterMember) =>
    loginSource === 'name' &&
    (/[、;]|,.*,|\S \S+, \S+ \S/.test(name) ||
      (headings.length === 0 && /^[a-z\d._-]+ [a-z\d ._-]+$/.test(name)));

  return (row: Row, member: RosterMember | Text): Text | undefined => {
    const [number, text] = [row.number, rowText(row)];
    if (headings.length === 0 && !isHeaderChosen && row === body[0] && !row.cells.some(looksLikeEmail))
      return msg`[roster.maybeHeader] Row ${number} may be a title or a header: ${text}. Skip it, choose the header row, or keep it as a member`;
    if (row.isHidden)
      return msg`[roster.hiddenRow] Row ${number} is hidden in the workbook: ${text}. Skip it, or keep it as a member`;
    if (headings.length > 0 && row.cells.slice(headings.length).some(Boolean))
      return msg`[roster.extraCells] Row ${number} has more cells than the header. Put quotation marks around a value that contains the separator`;
    if (member instanceof Text) return undefined;
    const { login } = member;
    if (!hasNoId && member.loginSource !== source)
      return msg`[roster.noLogin] Row ${number} has no value in the column that gives the logins: ${text}. Skip it, choose other columns, or keep it with the login '${login}'`;
    if (listsSeveral(member))
      return msg`[roster.maybeList] Row ${number} may list several members: ${member.name}. Put each in a separate row, or keep the row as one member with the login '${login}'`;
    if (repeatsHeading(row) || unusualForms.some((hasForm) => hasForm(row)))
      return msg`[roster.maybeNoMember] Row ${number} may not be a member: ${text}. Skip it, or keep it with the login '${login}'`;
    return undefined;
  };
}

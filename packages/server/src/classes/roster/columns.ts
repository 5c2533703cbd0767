/** Decides which column holds each field: the one that the user has chosen, or else the one that clearly does. */
import { columnLetter, type RosterField, rosterFields } from '@ryokan/api/display/roster-columns.ts';
import { noColumn, type RosterOptions } from '@ryokan/api/schema/pools/roster.ts';
import { msg, type Text } from '@ryokan/api/text.ts';
import { type Heading, headingOf } from './header.ts';
import {
  type Columns,
  cleanCell,
  isInternalId,
  isRowCounter,
  looksLikeEmail,
  looksLikeNumber,
  mostly,
  type Row,
} from './row.ts';

export interface Column {
  /** Counted from 0. */
  readonly index: number;
  readonly heading: string;
  /** The filled cells below the header. */
  readonly values: readonly string[];
}

export interface Mapping {
  readonly fields: Columns;
  /** What the user has to decide before any row can be read. */
  readonly questions: readonly Text[];
  readonly warnings: readonly Text[];
}

type Candidates = Partial<Record<RosterField, readonly Column[]>>;

/** The fields that identify a member, in the order in which they give her the login. */
const identifiers = ['login', 'number', 'email'] as const;
const maxColumns = 256;

/** Returns the columns that have a heading or a value. */
export function columnsOf(headings: readonly string[], body: readonly Row[]): Column[] {
  const width = Math.max(headings.length, ...body.map(({ cells }) => cells.length));
  return Array.from({ length: Math.min(width, maxColumns) }, (_, index) => ({
    index,
    heading: headings[index] ?? '',
    values: body.flatMap(({ cells }) => cells[index] || []),
  })).filter(({ heading, values }) => heading !== '' || values.length > 0);
}

export function mapColumns(columns: readonly Column[], rowCount: number, options: RosterOptions): Mapping {
  const fields = new Map<RosterField, number>();
  const questions: Text[] = [];
  for (const field of rosterFields) {
    const choice = options[`${field}-column`];
    if (choice === undefined || choice === noColumn) continue;
    const column = findColumn(columns, choice);
    if (column) fields.set(field, column.index);
    else
      questions.push(
        msg`[roster.noColumn] The file has no column '${choice}'. Choose one of these: ${listOf(columns)}`,
      );
  }
  const chosen = new Set(fields.values());
  const hasHeader = columns.some(({ heading }) => heading !== '');
  const candidates = hasHeader ? candidatesByHeading(columns) : candidatesByValue(columns, rowCount);
  const hasFullNames = fields.has('name');
  for (const field of rosterFields) {
    const isNamePart = field === 'family' || field === 'given';
    if (options[`${field}-column`] !== undefined || (isNamePart && hasFullNames)) continue;
    const found = (candidates[field] ?? []).filter(({ index }) => field === 'email' || !chosen.has(index));
    const [first] = found;
    if (!first) continue;
    // The choice matters only for the field that gives the logins.
    const givesLogins = !identifiers.some((other) => fields.has(other) && isBefore(other, field));
    if (!givesLogins || questions.length > 0 || found.every((other) => namesSameMembers(first, other)))
      fields.set(field, first.index);
    else
      questions.push(
        msg`[roster.severalColumns] The logins could come from several columns: ${listOf(found)}. Choose the column of each field. If a row lists several members, put each in a separate row`,
      );
  }
  if (fields.size === 0 && questions.length === 0)
    questions.push(
      msg`[roster.unknownColumns] It is not clear which column has the members. Choose the column of the login or of another field: ${listOf(columns)}`,
    );
  return { fields, questions, warnings: questions.length > 0 ? [] : unusedColumns(columns, fields) };
}

const isBefore = (a: RosterField, b: RosterField) => rosterFields.indexOf(a) < rosterFields.indexOf(b);

const listOf = (columns: readonly Column[]): string =>
  columns
    .slice(0, 12)
    .map(
      ({ index, heading, values }) => `${columnLetter(index + 1)} (${(heading || values[0])?.slice(0, 40)})`,
    )
    .join(', ');

/** A heading comes before a letter, because `ID` is both. */
function findColumn(columns: readonly Column[], choice: string): Column | undefined {
  const wanted = cleanCell(choice).toUpperCase();
  if (/^\d+$/.test(wanted)) return columns.find(({ index }) => index + 1 === Number(wanted));
  return (
    columns.find(({ heading }) => heading.toUpperCase() === wanted) ??
    columns.find(({ index }) => columnLetter(index + 1) === wanted)
  );
}

function namesSameMembers(a: Column, b: Column): boolean {
  const logins = ({ values }: Column) => values.map((value) => value.replace(/@.*/, '').toLowerCase()).join();
  return logins(a) === logins(b);
}

function candidatesByHeading(columns: readonly Column[]): Candidates {
  const usable = columns.filter(({ values }) => values.length > 0 && !mostly(values, isInternalId));
  const withHeading = (wanted: Heading) => usable.filter(({ heading }) => headingOf(heading) === wanted);
  const firstOf = (...lists: Column[][]) => lists.find((list) => list.length > 0) ?? [];
  const [family, given] = [withHeading('family'), withHeading('given')];
  const ids = withHeading('id');
  const others = {
    login: firstOf(withHeading('login'), withHeading('userId')),
    email: withHeading('email'),
    name: firstOf(withHeading('name'), family.length + given.length > 0 ? [] : withHeading('reading')),
    family,
    given,
  };
  // In a file that has nothing else, even short numbers are the members.
  const hasNothingElse = Object.values(others).flat().length === 0;
  const studentIds = ids.filter(({ values }) => hasNothingElse || !isRowCounter(values));
  return { ...others, number: firstOf(withHeading('number'), studentIds) };
}

const looksLikeLogin = (cell: string): boolean => /^[a-z][a-z\d._-]*(?:@[\w-]+)?$|^[A-Za-z]+\d+$/.test(cell);
const looksLikeName = (cell: string): boolean => /^[^\d@]+$/.test(cell) && /\p{L}/u.test(cell);
const isKana = (cell: string): boolean => /^[\p{scx=Hiragana}\p{scx=Katakana} ]+$/u.test(cell);

function fieldOfValues({ values }: Column, rowCount: number): RosterField | undefined {
  // A column with one value for all, such as the department, does not describe a member.
  if ((values.length > 2 && new Set(values).size === 1) || mostly(values, isInternalId)) return undefined;
  if (mostly(values, looksLikeEmail)) return 'email';
  if (mostly(values, looksLikeNumber)) return isRowCounter(values) ? undefined : 'number';
  if (mostly(values, looksLikeLogin)) return 'login';
  return mostly(values, looksLikeName) && values.length * 2 >= rowCount ? 'name' : undefined;
}

function candidatesByValue(columns: readonly Column[], rowCount: number): Candidates {
  const of = (field: RosterField) => columns.filter((column) => fieldOfValues(column, rowCount) === field);
  const spelled = of('name').filter(({ values }) => !values.every(isKana));
  const names = spelled.length > 0 ? spelled : of('name');
  const found = { login: of('login'), number: of('number'), email: of('email') };
  // Several columns of words can be the parts of a name in either order, or several members.
  return names.length > 1 && Object.values(found).flat().length > 0 ? found : { ...found, name: names };
}

/** Names the columns that may hold further members, or better logins than the used columns give. */
function unusedColumns(columns: readonly Column[], fields: Columns): Text[] {
  const used = new Set(fields.values());
  const usedHeadings = columns.filter(({ index }) => used.has(index)).map(({ heading }) => heading);
  const identifies = (values: readonly string[]) =>
    new Set(values).size === values.length &&
    !mostly(values, isInternalId) &&
    mostly(values, (value) => looksLikeEmail(value) || looksLikeNumber(value) || looksLikeLogin(value));
  const namesOthers = (heading: string, values: readonly string[]) =>
    !headingOf(heading) &&
    values.length > 1 &&
    new Set(values).size === values.length &&
    values.every((value) => looksLikeName(value) && value.includes(' ') && !isKana(value));
  const unused = columns.filter(
    ({ index, heading, values }) =>
      !used.has(index) &&
      !isRowCounter(values) &&
      (heading === '' ||
        usedHeadings.includes(heading) ||
        namesOthers(heading, values) ||
        (!fields.has('login') && identifies(values))),
  );
  return unused.length === 0
    ? []
    : [
        msg`[roster.unusedColumns] These columns are not used: ${listOf(unused)}. Check that they have no logins or further members`,
      ];
}

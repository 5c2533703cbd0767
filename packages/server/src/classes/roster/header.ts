/** Proposes the header of a roster by the headings that it knows, mostly in English and Japanese. */
import type { RosterField } from '@ryokan/api/display/roster-columns.ts';
import { filledCells, isTitle, looksLikeEmail, looksLikeNumber, type Row } from './row.ts';

/**
 * `id` is a student number or a row counter. `userId` is a login or an internal number. `reading` is the name in
 * kana or Latin letters.
 */
export type Heading = RosterField | 'id' | 'userId' | 'reading';

const headings: readonly (readonly [Heading, RegExp])[] = [
  ['userId', /^(?:(?:user|account|ユーザー?|アカウント|利用者)id|uid|user|account)$/],
  [
    'login',
    /^(?:(?:sis)?log[io]n(?:name|id)?|(?:user|account|userprincipal)name|ログイン(?:名|id)?|(?:ユーザー?(?:プリンシパル)?|アカウント|利用者)名?)$/,
  ],
  [
    'number',
    /^(?:(?:student|member|employee|staff|matriculation|registration|roll|id)(?:id|no|number|code)(?:number)?|(?:学籍|学生証?|生徒|受講[者生]|社員|職員|会員)(?:番号|no|id|コード)|学番|sisuserid|orgdefinedid)$/,
  ],
  ['id', /^(?:id|no|nr|number|番号|出席番号)$/],
  [
    'email',
    /^(?:student|school|学生|学内|大学)?(?:e?mail(?:address|アドレス)?|(?:e|電子)?メール(?:アドレス)?|メアド)\d?$/,
  ],
  ['family', /^(?:(?:last|family|sur|nach|familien)name|(?:氏名|名前)?姓|氏|[名苗]字)$/],
  ['given', /^(?:(?:first|given|fore|vor)names?|(?:氏名|名前)?名)$/],
  [
    'name',
    /^(?:(?:full|display|student|member|participant)?s?names?|student|member|participant|(?:学生|生徒|受講[者生]|履修者|参加者|社員|漢字)(?:氏?名)?|氏名(?:漢字)?|お?名前|姓名|表示名|フルネーム)$/,
  ],
  [
    'reading',
    /^(?:氏名|名前)?(?:フリガナ|ふりがな|カナ|かな|よみ(?:がな)?|ローマ字|英字|furigana|kana|romaji)(?:氏名)?$/,
  ],
];

const searchedRows = 20;

export function headingOf(cell: string): Heading | undefined {
  if (cell.length > 60) return undefined;
  // The parts cover notes and translations, as in 'Name (required)' and '氏名 / Name'.
  for (const part of [cell, ...cell.split(/[/([]|(?<=\P{ASCII}) (?=[A-Za-z])/u)]) {
    const key = part.toLowerCase().replace(/[^\p{L}\p{N}]/gu, '');
    const found = headings.find(([, pattern]) => pattern.test(key));
    if (found) return found[0];
  }
  return undefined;
}

const countHeadings = ({ cells }: Row): number =>
  cells.some(looksLikeEmail) ? 0 : new Set(cells.map(headingOf).filter(Boolean)).size;

/** Returns the index of the last row of the header, or -1 if there is none. */
export function findHeader(rows: readonly Row[]): number {
  const [best] = rows
    .slice(0, searchedRows)
    .map((row, at) => ({ row, at, count: countHeadings(row) }))
    .filter(({ row, at, count }) => count > 1 || (count === 1 && startsTable(row, rows.slice(0, at))))
    .sort((a, b) => b.count - a.count);
  if (!best) return -1;
  // Merged cells spread a header over two rows, such as 氏名 above 姓 and 名.
  const next = rows[best.at + 1];
  const hasSecondRow = next && countHeadings(next) > 1 && filledCells(next).every(headingOf);
  return best.at + (hasSecondRow ? 1 : 0);
}

/** Returns the cells of a header row, in which a cell that is merged with the one above is empty. */
export const headingsAt = (rows: readonly Row[], at: number): string[] =>
  rows[at]?.cells.map((cell, column) => {
    const above = rows[at - 1]?.cells[column] ?? '';
    return cell || (headingOf(above) ? above : '');
  }) ?? [];

/** A single known word can also be a member, such as the login 'student'. */
function startsTable(row: Row, above: readonly Row[]): boolean {
  if (row.cells.some((cell) => looksLikeNumber(cell) && !headingOf(cell))) return false;
  const previous = above.at(-1);
  if (!previous || previous.number < row.number - 1 || above.every(isTitle)) return true;
  return (
    filledCells(previous).length < filledCells(row).length || /\P{ASCII}|^[Nn]ame$/u.test(row.cells.join(''))
  );
}

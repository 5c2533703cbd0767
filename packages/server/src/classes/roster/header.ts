/** Proposes the header of a roster by the headings that it knows, mostly in English and Japanese. */
import type { RosterField } from '@ryokan/api/display/roster-columns.ts';
import { filledCells, looksLikeEmail, type Row } from './row.ts';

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

/** These headings are also values in a member's row, such as a role or the name Kana, so they do not prove a header. */
const alsoValues =
  /^(?:student|member|participant|user|account|no|kana|かな|カナ|学生|生徒|受講[者生]|履修者|参加者|利用者|社員)$/;

/** The parts cover notes and translations, as in 'Name (required)' and '氏名 / Name'. */
const keysOf = (cell: string): string[] =>
  (cell.length > 60 ? [] : [cell, ...cell.split(/[/([]|(?<=\P{ASCII}) (?=[A-Za-z])/u)]).map((part) =>
    part.toLowerCase().replace(/[^\p{L}\p{N}]/gu, ''),
  );

const headingAmong = (keys: readonly string[]): Heading | undefined =>
  keys.map((key) => headings.find(([, pattern]) => pattern.test(key))?.[0]).find(Boolean);

export const headingOf = (cell: string): Heading | undefined => headingAmong(keysOf(cell));

const provesHeader = (cell: string) => headingAmong(keysOf(cell).filter((key) => !alsoValues.test(key)));

const countHeadings = ({ cells }: Row): number =>
  cells.some(looksLikeEmail) || !cells.some(provesHeader)
    ? 0
    : new Set(cells.map(headingOf).filter(Boolean)).size;

/** Returns the index of the last row of the header, or -1 if there is none. Below the first row, one heading is not enough. */
export function findHeader(rows: readonly Row[]): number {
  const [best] = rows
    .slice(0, searchedRows)
    .map((row, at) => ({ at, count: countHeadings(row) }))
    .filter(({ at, count }) => count > (at === 0 ? 0 : 1))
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

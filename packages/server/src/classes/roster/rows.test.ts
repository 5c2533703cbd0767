/** The invariant of the reader, on generated sheets: only the user drops a row. */
import { seededRandom } from '@ryokan/api/testing/random.fixture.ts';
import { expect, test } from 'vitest';
import { rosterOfSheets } from './parse-roster.ts';

const random = seededRandom(52_117);
const pick = <Item>(items: readonly Item[]) => items[Math.floor(random() * items.length)] as Item;

const headers = [
  ['Login', 'Name'],
  ['Student', 'ID', 'SIS Login ID'],
  ['Last name', 'First name', 'Email address'],
  ['学籍番号', '氏名'],
  ['Name'],
  ['Wer', 'Kennung'],
];
const words = ['Sum', 'Total', '計', '合計', '以上', 'Points Possible', 'Overall average', '1年A組 名簿'];
const oddCells = ['', '', '3', '# note', '※', '#N/A', 'student', ...words, ...headers.flat()];

function generate() {
  const header = pick(headers);
  const cellOf = (heading: string, at: number) => {
    if (/mail/.test(heading)) return `s${at}@example.org`;
    if (/Login|Kennung/.test(heading)) return `s${at}`;
    return /ID|番号/.test(heading)
      ? String(7000 + at)
      : `${pick(['Ann', 'Sum', '計'])} ${'abcdefghijklm'[at]}`;
  };
  const lines = Array.from({ length: 1 + Math.floor(random() * 12) }, (_, at) => {
    const oddShare = pick([0, 0, 0.5, 1]);
    return header.map((heading) => (random() < oddShare ? pick(oddCells) : cellOf(heading, at)));
  });
  if (random() < 0.8) lines.splice(pick([0, 0, 1, 2]), 0, header);
  const rows = lines
    .map((cells, at) => ({ number: at + 1, cells, isHidden: random() < 0.05 }))
    .filter(({ cells }) => cells.some(Boolean));
  const some = () => rows.map(({ number }) => number).filter(() => random() < 0.1);
  return { rows, skipped: some(), kept: some(), header: pick([undefined, undefined, 0, 1, 2]) };
}

test('makes each row a member, a problem or a row that the user has dropped', () => {
  let readable = 0;
  for (let round = 0; round < 3000; round++) {
    const sheet = generate();
    const { rows, skipped, kept, header } = sheet;
    const { members, errors, ignored, layout } = rosterOfSheets([{ rows }], {
      'header-row': header,
      'skip-rows': skipped.join() || undefined,
      'keep-rows': kept.join() || undefined,
    });
    const [all, label] = [rows.map(({ number }) => number), JSON.stringify(sheet)];
    const isDropped = (row: number) =>
      skipped.includes(row) || row === layout?.['header-row'] || (row < (header ?? 0) && !kept.includes(row));
    expect(
      ignored.map(({ row }) => row),
      label,
    ).toEqual(all.filter(isDropped));
    // A problem of the whole file blocks all rows.
    if (errors.some(({ row }) => row === undefined)) {
      expect(members, label).toEqual([]);
      continue;
    }
    readable++;
    const accounted = [...members, ...errors, ...ignored].map(({ row = 0 }) => row);
    expect(
      accounted.sort((a, b) => a - b),
      label,
    ).toEqual(all);
    const source = (['login', 'number', 'email'] as const).find((field) => layout?.fields[field]) ?? 'name';
    const strays = members.filter(({ row, loginSource }) => loginSource !== source && !kept.includes(row));
    expect(strays, label).toEqual([]);
  }
  expect(readable).toBeGreaterThan(1500);
});

import type { RosterOptions } from '@ryokan/api/schema/pools/roster.ts';
import { writeXlsx } from 'hucre';
import { describe, expect, it } from 'vitest';
import { parseRoster, type Roster, rosterOfSheets } from './parse-roster.ts';
import { readWorkbook } from './workbook.ts';

const read = (file: string, options?: RosterOptions) => parseRoster(Buffer.from(file), options);

/** The logins, followed by the errors with `!` and the warnings with `?`. */
function summary({ members, errors, warnings }: Roster): string {
  const named = (mark: string, problems: Roster['errors']) =>
    problems.map(({ row = '', message }) => `${mark}${message.id.replace('roster.', '')}${row}`);
  return [...members.map(({ login }) => login), ...named('!', errors), ...named('?', warnings)].join(' ');
}

const guid = '00000000-0000-4000-8000-0000000000a';

describe('the proposal for a roster', () => {
  it.each([
    ['Entra', `id,userPrincipalName,displayName\n${guid}1,s1@example.org,A B\n${guid}2,s2@example.org,A B`],
    ['Entra without logins', `id,mail,displayName\n${guid}1,s1@example.org,A B\n${guid}2,s2@example.org,A B`],
    [
      'Microsoft 365',
      '表示名,名,姓,ユーザー プリンシパル名\n林 一,一,林,s1@example.org\n林 一,一,林,s2@example.org',
    ],
    ['a file with two IDs', 'user_id,login_id,full_name\n5001,s1,A B\n5002,s2,C D'],
    ['Brightspace', 'OrgDefinedId,Username,End-of-Line Indicator\n#7001,#S1,#\n,#s2,#'],
    ['Brightspace without its last column', 'OrgDefinedId,Username\n#7001,#s1\n#7002,#s2'],
    ['two columns that agree', 'Username,Login\ns1,S1@example.org\ns2,s2@example.org'],
  ])('finds the logins in %s', async (_title, file) => expect(summary(await read(file))).toBe('s1 s2'));

  it('accepts an apostrophe in an address', async () =>
    expect(summary(await read("Email\no'neil@example.org"))).toBe('oneil'));

  it.each<[string, string, RosterOptions, string]>([
    [
      'a@example.org, b@example.org, c@example.org',
      '!severalColumns',
      { 'email-column': 'B' },
      'b ?unusedColumns',
    ],
    [
      'Student,ID,SIS User ID,SIS Login ID,Section,Quiz (7)\n,,,,,Manual Posting\n    Points Possible,,,,,10\n' +
        `"B, A",5001,7001,s1,A,9\n"D, C",5002,7002,s2,A,\n"Student, Test",5003,,${'3f'.repeat(20)},A,`,
      's1 s2 !noMember2 !noLogin3 !maybeNoMember6',
      { 'skip-rows': '2-3,6' },
      's1 s2',
    ],
    [
      'Last name,First name,Email address,Grade\nB,A,s1@example.org,9\nOverall average,,,8',
      's1 !noLogin3',
      { 'skip-rows': '3' },
      's1',
    ],
    ['Login\ns1\n#s3\ns2\nTotal', 's1 s2 !login3 !maybeNoMember5', { 'skip-rows': '3,5' }, 's1 s2'],
    ['Name,Student ID\nAnn Lee,1001\nSum,1', '1001 !maybeNoMember3', { 'skip-rows': '3' }, '1001'],
    ['login\nann\nlogin\nbo', 'ann bo !maybeNoMember3', { 'keep-rows': '3' }, 'ann login bo'],
    ['Linux 101\nLogin,Name\nann,Ann', 'ann !aboveHeader1', { 'header-row': 2 }, 'ann'],
    [
      'ann,Ann Lee,student\nbo,Bo Kim,student\ncy,Cy Ito,student',
      'bo cy !maybeHeader1 ?unusedColumns',
      { 'header-row': 0 },
      'ann bo cy ?unusedColumns',
    ],
    ['Kana\nAnn', 'ann !maybeHeader1', { 'keep-rows': '1' }, 'kana ann'],
    [
      'Ann Lee; Bo Kim; Cy Ito',
      '!severalColumns',
      { 'name-column': '1', 'header-row': 0 },
      'ann.lee ?unusedColumns',
    ],
    ['Name\nAnn Lee, Bo Kim', '!maybeList2', { 'skip-rows': '2' }, '!empty'],
    ['a@example.org\nb@example.org,c@example.org', '!severalColumns', { 'skip-rows': '2' }, 'a'],
    ['a@example.org b@example.org', '!unknownColumns', { 'email-column': 'A', 'header-row': 0 }, '!email1'],
    ['Username,Login\nann,s1\nbo,s2', '!severalColumns', { 'login-column': 'login' }, 's1 s2'],
    [`Login\n${guid}1`, '!unknownColumns', { 'login-column': 'A' }, `${guid}1`],
    ['Login,Name\n,Max points\ns1,A\ns2,B', 's1 s2 !noLogin2', { 'skip-rows': '2' }, 's1 s2'],
    ['Login,Name\n,Ann\ns1,A\ns2,B', 's1 s2 !noLogin2', { 'keep-rows': '2' }, 'ann s1 s2'],
    ['Student ID\n7001\n7002\nMedian', '7001 7002 !maybeNoMember4', { 'skip-rows': '3-4' }, '7001'],
    ['姓,名\n林,一\n森,二\n最高点,', 'A B !maybeNoMember4', { 'skip-rows': '2-4' }, '!empty'],
    [
      'Matrikel\n7001\n7002',
      '7001 7002 !maybeHeader1',
      { 'header-row': 1, 'number-column': 'A' },
      '7001 7002',
    ],
    ['ann\ns1\ns2', 's1 s2 !maybeHeader1', { 'keep-rows': '1' }, 'ann s1 s2'],
    ['Name,Kennung\nAnn,s1\nBo,s2', 'ann bo ?unusedColumns', { 'login-column': 'Kennung' }, 's1 s2'],
    ['Login,Email\nann,s1@example.org', 'ann', { 'login-column': 'none' }, 's1 ?unusedColumns'],
    ['NetID\nalee\nbkim', 'alee bkim !maybeHeader1', { 'header-row': 1, 'login-column': 'A' }, 'alee bkim'],
    ['Benutzer\nalee', 'alee !maybeHeader1', { 'skip-rows': '1', 'header-row': 0 }, 'alee'],
    ['netid\nalee', 'alee !maybeHeader1', { 'header-row': 0 }, 'netid alee'],
    ['氏名\n山田太郎、鈴木一郎', '!maybeList2', { 'keep-rows': '2' }, 'u4b93bv4'],
    [
      'ID,Name\n10001,Ann\n10002,Bo\nSeite 1/1,',
      '10001 10002 !maybeNoMember4',
      { 'skip-rows': '4' },
      '10001 10002',
    ],
    [
      'Name,Email\nA B,a@example.org\nSection B\nC D,c@example.org',
      'a c !noLogin3',
      { 'skip-rows': '3' },
      'a c',
    ],
    [
      'Name\nGroup 1\nAnn Lee\nBo Kim',
      'ann.lee bo.kim !maybeNoMember2',
      { 'skip-rows': '2' },
      'ann.lee bo.kim',
    ],
    [
      'Lee, Ann\nKim, Bo',
      '!severalColumns',
      { 'header-row': 0, 'family-column': 'A', 'given-column': 'B' },
      'ann.lee bo.kim',
    ],
    ['Name,Partner\nA B,C D\nE F,G H', 'a.b e.f ?unusedColumns', { 'name-column': 'B' }, 'c.d g.h'],
    ['alee bkim cito', '!maybeHeader1', { 'header-row': 0 }, '!maybeList1'],
    ['Login,Name\nalee,Ann\nPrinted,2027-01-08', 'alee !maybeNoMember3', { 'skip-rows': '3' }, 'alee'],
    ['SamAccountName,Name,mail\nalee,Ann,a@example.org', 'a ?unusedColumns', { 'login-column': 'A' }, 'alee'],
    [
      'Nachname;Matrikelnummer;E-Mail\nLee;2701;a@example.org',
      'a ?unusedColumns',
      { 'number-column': 'B' },
      '2701',
    ],
    ['Login\nann', 'ann', { 'login-column': 'Z' }, '!noColumn'],
    ['Login\nann', 'ann', { 'header-row': 5 }, '!noHeaderRow'],
    ['student\nann', 'ann !maybeHeader1', { 'header-row': 0 }, 'student ann'],
    ['Name\nSum\nAnn', 'sum ann', { 'skip-rows': '2' }, 'ann'],
  ])('reads %j as %j, and with %j as %j', async (file, proposed, options, chosen) => {
    expect(summary(await read(file)).replace(/^u\w{7} u\w{7}/, 'A B')).toBe(proposed);
    expect(summary(await read(file, options))).toBe(chosen);
  });
});

describe('a workbook', () => {
  const rows = [
    ['Student ID', 'Name'],
    [123, '山田 太郎'],
    [],
    [124, 'Filtered'],
    [2e17, 'Bo'],
    ['#N/A', 'Cy'],
  ];
  const first = {
    name: '1組',
    rows,
    cells: new Map([['1,0', { value: 123, style: { numFmt: '00000' } }]]),
    rowDefs: new Map([[3, { hidden: true }]]),
  };

  it('gives the numbers as they are displayed, and asks about hidden rows', async () => {
    const sheets = await readWorkbook(
      await writeXlsx({ sheets: [first, { name: 'Old', rows, hidden: true }] }),
    );
    const roster = rosterOfSheets(sheets, {});
    expect(summary(roster)).toBe('00123 !hiddenRow4 !rounded5 !errorValue6');
    expect(roster.ignored.map(({ row }) => row)).toEqual([1]);
  });

  it('asks for the sheet if there are several', async () => {
    const sheets = await readWorkbook(
      await writeXlsx({ sheets: [first, { name: '2組', rows: [['Login'], ['ann']] }] }),
    );
    expect(summary(rosterOfSheets(sheets, {}))).toBe('!chooseSheet');
    expect(summary(rosterOfSheets(sheets, { 'roster-sheet': '2組' }))).toBe('ann');
  });
});

import { type RosterEncoding, type RosterOptions, rosterEncodings } from '@ryokan/api/schema/pools/roster.ts';
import { seededRandom } from '@ryokan/api/testing/random.fixture.ts';
import { describe, expect, it } from 'vitest';
import { maxRosterBytes, maxRosterMembers, parseRoster } from './parse-roster.ts';

const read = (file: string | Uint8Array, encoding?: RosterEncoding, options?: RosterOptions) =>
  parseRoster(typeof file === 'string' ? Buffer.from(file) : file, {
    'roster-encoding': encoding,
    ...options,
  });
const errorsOf = async (file: string | Uint8Array, encoding?: RosterEncoding) =>
  (await read(file, encoding)).errors.map(({ row, message }) => [row, message.id]);

async function membersOf(...args: Parameters<typeof read>): Promise<string[]> {
  const { members, errors } = await read(...args);
  expect(errors.map(({ message }) => message.text)).toEqual([]);
  return members.map(({ login, name }) => `${login}=${name}`);
}

/** Node.js has no encoder for Shift JIS, so this table inverts the decoder. */
const shiftJisCodes = new Map<string, number[]>();
const decoder = new TextDecoder('shift_jis');
for (let lead = 0x81; lead <= 0xfc; lead++)
  for (const code of [[lead], ...Array.from({ length: 189 }, (_, at) => [lead, 0x40 + at])])
    shiftJisCodes.set(decoder.decode(Uint8Array.from(code)), code);
const shiftJis = (text: string) =>
  Uint8Array.from([...text].flatMap((character) => shiftJisCodes.get(character) ?? character.charCodeAt(0)));

describe('parseRoster', () => {
  it.each(['Sum,Wing', 'Total,Tom', '計,明華'])(
    'keeps the member %s, whose name is also a word for a total',
    async (name) => {
      const file = `Last name,First name,Student ID\nLee,Ann,1001\n${name},1002\nRay,Bob,1003\n`;
      const { members, errors } = await read(Buffer.from(file));
      expect([errors, members.map(({ login }) => login)]).toEqual([[], ['1001', '1002', '1003']]);
    },
  );

  it('reads a Japanese roster with a title, split names and full-width digits', async () => {
    const file = shiftJis(
      '2027年度 情報演習①,,,,,\r\n,,,,,\r\nNo.,学籍番号,姓,名,フリガナ,メールアドレス\r\n' +
        '1,００１２３,髙橋,太郎,ﾀｶﾊｼ ﾀﾛｳ,ｔａｒｏ＠example.jp\r\n,,,,,\r\n2,00124,山﨑,能子,ﾔﾏｻﾞｷ ﾖｼｺ,\r\n合計,2,,,,\r\n',
    );
    const { members, errors, ignored } = await read(file, undefined, { 'skip-rows': '1,7' });
    expect([errors, ignored.map(({ row }) => row)]).toEqual([[], [1, 3, 7]]);
    expect(members).toEqual([
      {
        row: 4,
        login: '00123',
        loginSource: 'number',
        number: '00123',
        name: '髙橋 太郎',
        email: 'taro@example.jp',
      },
      { row: 6, login: '00124', loginSource: 'number', number: '00124', name: '山﨑 能子' },
    ]);
  });

  it.each([
    ['Last name,First name\nO’Neil,Zoë', ['zoe.oneil=Zoë O’Neil']],
    ['Nachname;Vorname\nLee;Ann', ['ann.lee=Ann Lee']],
    ['Name;Vorname\nLee;Ann', ['ann.lee=Ann Lee']],
    ['Name,Surname\nAnn,Lee', ['ann.lee=Ann Lee']],
    ['Name\nLee, Ann\nKim, Bo', ['lee.ann=Lee, Ann', 'kim.bo=Kim, Bo']],
    ['Name, Email\n"Lee, Ann", "Ann+x@example.org"', ['ann.x=Lee, Ann']],
    ['Name,Email\n"Ann ""Jo"", Lee",a@example.org', ['a=Ann "Jo", Lee']],
    ['Student ID,Username,Name\n1001,Ann@pve,Ann', ['ann=Ann']],
    ['氏名（カナ）,氏名（漢字）,学籍番号 / Student ID\nヤマダ,山田,AB１２ー3', ['ab12-3=山田']],
    ['番号,氏名\n1,Ann\n2,Bo', ['ann=Ann', 'bo=Bo']],
    ['番号,氏名\n="0001",Ann\n\'0002,Bo', ['0001=Ann', '0002=Bo']],
    ['ID,Name\n1001.0,Ann', ['1001=Ann']],
    ['login:name\nann:Ann Lee', ['ann=Ann Lee']],
    ['Name\nÄnne Groß\nŁukasz Sørensen', ['anne.gross=Änne Groß', 'lukasz.sorensen=Łukasz Sørensen']],
    ['userPrincipalName\na_lee_example.org#EXT#@school.onmicrosoft.com', ['a_lee=']],
    ['Email\nann_example.org#EXT#@school.onmicrosoft.com', ['ann=']],
    ['Ann Lee <ann@example.org>\n"Kim, Bo" <bo@example.org>', ['ann=Ann Lee', 'bo=Kim, Bo']],
    ['Name\nAnn Lee <ann@example.org>', ['ann=Ann Lee']],
    ['login,name\nann,\ufa19田', ['ann=\ufa19田']],
  ])('reads %j', async (file, members) => expect(await membersOf(file)).toEqual(members));

  it('reads a header whose merged cells span two rows', async () => {
    const file = '学籍番号,氏名,\n,姓,名\n0012,山田,太郎';
    expect(await membersOf(file, undefined, { 'skip-rows': '1' })).toEqual(['0012=山田 太郎']);
  });

  it('distinguishes Windows-1252 from Shift JIS', async () => {
    expect(await membersOf(Buffer.from('Name\nRenée Müller\nAnn O\x92Neil', 'latin1'))).toEqual([
      'renee.muller=Renée Müller',
      'ann.oneil=Ann O’Neil',
    ]);
    expect(await membersOf(Buffer.from('Name\nRenée Müller', 'latin1'))).toEqual([
      'renee.muller=Renée Müller',
    ]);
    expect(await membersOf(shiftJis('氏名\n山田 太郎'))).toEqual(['uzj37ct3=山田 太郎']);
  });

  it('asks for the encoding of a file that is too short to detect it, and then uses it', async () => {
    const file = shiftJis('ann,林\nbo,ﾔﾏﾀﾞ ﾀﾛｳ');
    expect(await errorsOf(file)).toEqual([[undefined, 'roster.encoding']]);
    expect(await membersOf(file, 'shift_jis', { 'header-row': 0 })).toEqual(['ann=林', 'bo=ヤマダ タロウ']);
    expect(await errorsOf(file, 'utf-8')).toEqual([[undefined, 'roster.encoding']]);
  });

  it('asks for the encoding of a Windows-1250 file, and names the guess for a Western one', async () => {
    const file = Buffer.from('Login;Name\ns1;\xa3ukasz Wi\x9cniewski\ns2;Pawe\xb3 D\xb9browski', 'latin1');
    expect(await errorsOf(file)).toEqual([[undefined, 'roster.whichEncoding']]);
    expect(await membersOf(file, 'windows-1250')).toEqual(['s1=Łukasz Wiśniewski', 's2=Paweł Dąbrowski']);
    const { warnings } = await read(Buffer.from('Name\nRenée Müller', 'latin1'));
    expect(warnings.map(({ message }) => message.text)).toEqual([expect.stringContaining("'Renée'")]);
  });

  it.each(['Óscar Peña', 'Íñigo Núñez', 'Ángel Ibáñez', 'José Muñoz', 'María García'])(
    'shows the spelling of %s in a warning or a question',
    async (name) => {
      for (const start of ['', 'login;name\ns1;']) {
        const { members, errors, warnings } = await read(Buffer.from(start + name, 'latin1'), undefined, {
          'header-row': start ? 1 : 0,
        });
        expect(members.map((member) => member.name)).toEqual(errors.length > 0 ? [] : [name]);
        const [problem] = [...errors, ...warnings];
        expect(problem?.message.text).toMatch(new RegExp(`1252.* '(${name.replace(' ', '|')})'`));
      }
    },
  );

  it('names the guess of Shift JIS unless a heading proves it', async () => {
    const warningsOf = async (text: string) =>
      (await read(shiftJis(text))).warnings.map(({ message }) => message.text);
    expect(await warningsOf('氏名\n山田 太郎\n佐藤 花子')).toEqual([]);
    expect(await warningsOf('Name\n山田 太郎\n佐藤 花子')).toEqual([
      expect.stringContaining("Shift JIS. If '山田'"),
    ]);
  });

  it.each(rosterEncodings.filter((name) => !name.startsWith('utf-16')))('can decode %s', async (encoding) =>
    expect(await membersOf('Login\nann', encoding)).toEqual(['ann=']),
  );

  it('derives the same login from a Japanese name however the file spells and orders it', async () => {
    for (const file of ['氏名\n山田太郎', '氏名\n佐藤 花子\n山田　太郎', '名,姓\n太郎,山田'])
      expect((await read(file)).members.at(-1)?.login).toBe('uzj37ct3');
  });

  it('names the spreadsheet row of each error and keeps the other members', async () => {
    const file = [
      'sep=;',
      'Student number;Name;Email;Notes',
      '1001;Ann;;"two\nlines"',
      '',
      '1001;Bo',
      '2.03E+11;Cy',
      '1004;?田',
      '1005;Di;di@',
      '#N/A;Ed',
      ';;;absent',
      '学生;Flo',
      '1009;Lee; Gus;;x',
      `1010;${'x'.repeat(101)}`,
      '1011;Hal',
    ].join('\n');
    const ids = 'duplicate rounded lostCharacters email errorValue noMember login extraCells longName'.split(
      ' ',
    );
    expect(await errorsOf(file)).toEqual(ids.map((id, at) => [at + 4, `roster.${id}`]));
    for (const { row, message } of (await read(file)).errors)
      expect(message.text).toMatch(new RegExp(`^Row ${row}\\b`));
    expect((await read(file)).members.map(({ row }) => row)).toEqual([2, 13]);
  });

  it.each([
    ['an .xls file', Buffer.from('d0cf11e0a1b11ae1', 'hex'), undefined, 'workbook'],
    ['an image', Buffer.from('89504e470d0a1a0a0000000d49484452', 'hex'), undefined, 'encoding'],
    ['EUC-JP', Buffer.from('bbe1ccbe0abbb3c5c420c2c0cfba0abab4c6a320b2d6bbd2', 'hex'), undefined, 'encoding'],
    ['an empty file', '', undefined, 'empty'],
    ['a header alone', 'Name,Email\n,\n', undefined, 'empty'],
    ['an unclosed quote', 'Name,Email\nAnn,\n"Bo,\nCy,', 3, 'quote'],
    ['two stray quotes', 'Name,Email\n"Ann,\nBo,\n"Cy,', 2, 'quote'],
    ['two lists side by side', 'No,氏名,No,氏名\n1,山田,2,佐藤', undefined, 'severalColumns'],
    ['namesakes', '氏名\n山田 太郎\n山田 太郎', 3, 'duplicate'],
    ['too many bytes', new Uint8Array(maxRosterBytes + 1), undefined, 'tooLarge'],
    ['too many members', 'ann\n'.repeat(maxRosterMembers + 1), undefined, 'tooManyMembers'],
    ['too many rows', `${'\n'.repeat(20_000)}ann`, undefined, 'tooManyRows'],
  ])('refuses %s', async (_title, file, row, id) =>
    expect(await errorsOf(file)).toEqual([[row, `roster.${id}`]]),
  );

  it('ignores any number of empty rows at the end', async () => {
    expect(await membersOf(`Name,Email\nAnn,\n${',\r\n'.repeat(50_000)}`)).toEqual(['ann=Ann']);
  });
});

describe('parseRoster with generated files', () => {
  const random = seededRandom(89_211);
  const pick = <Item>(items: readonly Item[]) => items[Math.floor(random() * items.length)] as Item;
  const encoders = [
    (text: string) => Buffer.from(text),
    (text: string) => Buffer.from(`\ufeff${text}`),
    (text: string) => Buffer.from(`\ufeff${text}`, 'utf16le'),
    (text: string) => Buffer.from(text, 'utf16le'),
    (text: string) => Buffer.from(`\ufeff${text}`, 'utf16le').swap16(),
    shiftJis,
  ];

  function generate() {
    const [separator, newline, quotesAll] = [
      pick([',', ';', '\t', '|']),
      pick(['\r\n', '\n', '\r']),
      random() < 0.3,
    ];
    const rows = pick([[], [['1年A組 名簿']], [['Linux, spring; room 4'], []]]).slice();
    rows.push([pick(['学籍番号', 'Student ID']), pick(['氏　名', 'Full name']), pick(['備考', 'Notes'])]);
    const titles = rows.length > 1 ? { 'skip-rows': '1' } : {};
    const members = Array.from({ length: 1 + Math.floor(random() * 8) }, (_, at) => {
      if (random() < 0.2) rows.push(pick([[], ['', '', '']]));
      const name = pick(['山田 太郎', 'ソ 表子', '髙﨑 ポー', 'Lee, Ann', 'Bo "B" Kim', 'A. B-C']);
      rows.push([`00${at}7`, name.replace(' ', pick([' ', '　', '\n'])), pick(['', '再履修\r\n"要, 確認"'])]);
      return { row: rows.length, login: `00${at}7`, name };
    });
    const quote = (cell: string) =>
      quotesAll || cell.includes(separator) || /["\n]/.test(cell) ? `"${cell.replaceAll('"', '""')}"` : cell;
    const lines = rows.map((cells) => cells.map(quote).join(separator));
    if (random() < 0.2) lines.unshift(`sep=${separator}`);
    return { members, titles, text: lines.join(newline) + pick(['', newline]) };
  }

  it('reads the same members in every encoding and layout', async () => {
    for (let round = 0; round < 100; round++) {
      const { members, titles, text } = generate();
      expect(await read(pick(encoders)(text), undefined, titles), JSON.stringify(text)).toMatchObject({
        members,
        errors: [],
      });
    }
  });

  it('returns valid, unique logins or errors for damaged files', async () => {
    for (let round = 0; round < 120; round++) {
      const bytes = pick(encoders)(generate().text);
      for (let count = 0; count < 3; count++)
        bytes[Math.floor(random() * bytes.length)] = pick([0x22, 0x0a, 0x2c, Math.floor(random() * 256)]);
      const { members, errors } = await read(bytes);
      expect(members.length + errors.length).toBeGreaterThan(0);
      expect(new Set(members.map(({ login }) => login)).size).toBe(members.length);
      for (const { login, name } of members)
        expect(`${login} ${name}`).toMatch(/^[a-z\d][a-z\d._-]{0,39} \P{Cc}*$/u);
    }
  });
});

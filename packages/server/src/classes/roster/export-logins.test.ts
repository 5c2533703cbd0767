import { parse } from 'csv-parse/sync';
import { describe, expect, it } from 'vitest';
import { exportLogins } from './export-logins.ts';
import { parseRoster } from './parse-roster.ts';

describe('exportLogins', () => {
  it('writes a byte order mark, CRLF and only the columns that have values', () => {
    expect(exportLogins([{ login: 'ann', name: '山田 "A", 花子', password: 'secret' }], 'ja')).toBe(
      '\ufeff"氏名","ログイン名","パスワード"\r\n"山田 ""A"", 花子","ann","secret"\r\n',
    );
  });

  it.each([
    ['name', '=1+1', "'=1+1"],
    ['name', '\t@SUM(A1)', "' @SUM(A1)"],
    ['name', '＝1', "'＝1"],
    ['name', 'Ann;=1\n-2', "Ann;'=1 -2"],
    ['number', '00123', '\t00123'],
    ['number', '12E3', '\t12E3'],
    ['number', 'mar1', '\tmar1'],
    ['password', '-abc', '\t-abc'],
  ])('keeps the %s %j text', (key, value, cell) => {
    const [, cells] = parse(exportLogins([{ login: 'ann', name: '', [key]: value }], 'en'), { bom: true });
    expect(cells).toContain(cell);
  });

  it.each(['en', 'ja'] as const)('writes a file in %s that can be imported again', async (language) => {
    const members = [
      { login: '00123', number: '00123', name: '山田 太郎', email: 'taro@example.jp' },
      { login: 'ann', name: '=Ann' },
    ];
    const rows = members.map((member) => ({ ...member, password: 'secret', address: 'https://example.jp' }));
    expect(await parseRoster(Buffer.from(exportLogins(rows, language)))).toMatchObject({
      members,
      errors: [],
    });
  });
});

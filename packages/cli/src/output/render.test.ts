import { readableSize } from '@ryokan/api/display/readable-size.ts';
import { describe, expect, it } from 'vitest';
import { cell, duration, outputOptions, resultText, timestamp } from './render.ts';
import { table } from './table.ts';
import { chunks, printable, textWidth, wrap } from './width.ts';

const style = { border: true, header: true, unicode: true };
const plain = { ...style, border: false };
const options = (given = {}, border = true) =>
  outputOptions(given, { unicode: true, columns: undefined }, border);

describe('text width', () => {
  it('counts wide characters as two columns and combining characters as zero', () => {
    expect(textWidth('旅館')).toBe(4);
    expect(textWidth('ｶﾅ')).toBe(2);
    expect(textWidth('ＡＢ')).toBe(4);
    expect(textWidth('한글')).toBe(4);
    expect(textWidth('e\u0301')).toBe(1);
    expect(textWidth('😀')).toBe(2);
    expect(textWidth('Grüße')).toBe(5);
  });

  it('splits and wraps text by display width', () => {
    expect(chunks('旅館管理', 5)).toEqual(['旅館', '管理']);
    expect(wrap('one two three', 7)).toEqual(['one two', 'three']);
    expect(wrap('a\n\nb', 7)).toEqual(['a', '', 'b']);
    expect(wrap('abcdefghij', 4)).toEqual(['abcd', 'efgh', 'ij']);
  });

  it('neutralizes terminal escape sequences and control characters', () => {
    expect(printable('a\x1b[2Jb\u009bc\rd\te\n')).toBe('a^[[2Jb\ufffdc^Md\te\n');
  });
});

describe('tables', () => {
  it('aligns columns that contain East Asian characters', () => {
    const text = table(
      [{ title: 'name' }, { title: 'n', align: 'right' }],
      [
        ['旅館', '1'],
        ['web', '20'],
      ],
      style,
    );
    expect(text).toBe(
      [
        '┌──────┬────┐',
        '│ name │  n │',
        '╞══════╪════╡',
        '│ 旅館 │  1 │',
        '├──────┼────┤',
        '│ web  │ 20 │',
        '└──────┴────┘',
        '',
      ].join('\n'),
    );
  });

  it('draws ASCII borders without Unicode support and can omit the header', () => {
    const text = table([{ title: 'a' }], [['x']], { ...style, unicode: false, header: false });
    expect(text).toBe('+---+\n| x |\n+---+\n');
  });

  it('separates borderless columns with spaces and trims trailing whitespace', () => {
    const text = table(
      [{ title: 'ID' }, { title: 'NAME' }],
      [
        ['1', 'a'],
        ['100', ''],
      ],
      plain,
    );
    expect(text).toBe('ID   NAME\n1    a\n100\n');
  });

  it('wraps the widest column to fit the terminal width', () => {
    const text = table([{ title: 'a' }, { title: 'b' }], [['x'.repeat(30), 'y']], { ...style, width: 24 });
    expect(Math.max(...text.split('\n').map(textWidth))).toBe(24);
    expect(text.match(/x/g)).toHaveLength(30);
  });
});

describe('value formatting', () => {
  it('formats sizes, durations, timestamps and percentages', () => {
    expect(readableSize(1536)).toBe('1.50 KiB');
    expect(readableSize(17)).toBe('17 B');
    expect(readableSize(2 ** 40)).toBe('1.00 TiB');
    expect(duration(0)).toBe('0s');
    expect(duration(3600)).toBe('1h 0m 0s');
    expect(duration(90061)).toBe('1d 1h 1m 1s');
    expect(timestamp(new Date(2026, 0, 31, 9, 5, 0).getTime() / 1000)).toBe('2026-01-31 09:05:00');
    expect(cell(0.256, { name: 'cpu' }, true)).toBe('25.60%');
    expect(cell(1024, { name: 'x', renderer: 'bytes' }, true)).toBe('1.00 KiB');
    expect(cell(1024, { name: 'x', renderer: 'bytes' }, false)).toBe('1024');
    expect(cell({ a: [1] }, undefined, true)).toBe('{"a":[1]}');
    expect(cell(null, undefined, true)).toBe('');
  });
});

describe('result rendering', () => {
  const shape = { kind: 'list', fields: [{ name: 'b' }, { name: 'a' }, { name: 'unused' }] } as const;

  it('prints the declared columns that have values, followed by undeclared ones', () => {
    const text = resultText([{ a: 1, z: 2 }, { b: 'x' }], shape, undefined, options({ noborder: '1' }));
    expect(text).toBe('b  a  z\n   1  2\nx\n');
  });

  it('prints an object as key-value lines or as a table', () => {
    const object = { kind: 'object' } as const;
    expect(resultText({ b: 'x\ny', a: 1 }, object, undefined, options({}, false))).toBe('a: 1\nb: x%0Ay\n');
    expect(resultText({ a: 1 }, object, undefined, options())).toContain('│ a   │ 1     │');
  });

  it('omits the translatable copies of messages from text output', () => {
    const row = { a: 'off', texts: { a: { id: 'system.off', text: 'off', values: [] } } };
    expect(resultText(row, { kind: 'object' }, undefined, options({}, false))).toBe('a: off\n');
    expect(resultText([row], shape, undefined, options({ noborder: '1' }))).toBe('a\noff\n');
  });

  it('prints nothing for null or an empty list', () => {
    expect(resultText(null, { kind: 'none' }, undefined, options())).toBe('');
    expect(resultText([], shape, undefined, options())).toBe('');
  });

  it('rejects an unknown output format and a non-numeric limit', () => {
    expect(() => options({ 'output-format': 'xml' })).toThrow('must be one of text, json, json-pretty, yaml');
    expect(() => options({ limit: 'x' })).toThrow('--limit');
  });
});

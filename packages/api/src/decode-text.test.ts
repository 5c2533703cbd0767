import { describe, expect, it } from 'vitest';
import { decodeText } from './decode-text.ts';

const text = '<a>Büro 本番</a>\r\n';
const utf16le = Buffer.from(text, 'utf16le');
const utf16be = Buffer.from(utf16le).swap16();

describe('decodeText', () => {
  it.each([
    ['UTF-8', Buffer.from(text)],
    ['UTF-8 with a byte order mark', Buffer.from(`\ufeff${text}`)],
    ['UTF-16, little-endian, with a mark', Buffer.concat([Buffer.from([0xff, 0xfe]), utf16le])],
    ['UTF-16, big-endian, with a mark', Buffer.concat([Buffer.from([0xfe, 0xff]), utf16be])],
  ])('decodes %s', (_what, bytes) => {
    expect(decodeText(bytes)).toBe(text);
  });

  it('uses the given encoding, unless the file has a byte order mark', () => {
    expect(decodeText(Buffer.from('O\x92Neil', 'latin1'), 'windows-1252')).toBe('O’Neil');
    expect(decodeText(Buffer.from('97d1', 'hex'), 'shift_jis')).toBe('林');
    expect(decodeText(Buffer.from('\ufeff林'), 'shift_jis')).toBe('林');
  });

  it('replaces invalid bytes with U+FFFD and accepts empty input', () => {
    expect(decodeText(Buffer.from('Büro', 'latin1'))).toBe('B\ufffdro');
    expect(decodeText(new Uint8Array())).toBe('');
  });
});

/** Detects the encoding of a roster file, which spreadsheet programs do not record in most cases. */
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';

export type RosterEncoding = 'utf-8' | 'shift_jis' | 'utf-16le' | 'utf-16be' | 'windows-1252';

/** ZIP (.xlsx, .ods, .numbers) and OLE (.xls, and encrypted .xlsx). */
const workbookSignatures = ['504b0304', 'd0cf11e0'];

/** Throws if the file is not text in a supported encoding. */
export function decodeRoster(bytes: Uint8Array): { text: string; encoding: RosterEncoding } {
  if (workbookSignatures.includes(Buffer.from(bytes.subarray(0, 4)).toString('hex'))) throw workbookError();
  for (const encoding of candidateEncodings(bytes)) {
    const text = decodeStrictly(bytes, encoding);
    if (text === undefined || !isPlausible(text, encoding)) continue;
    if (/^\s*<(?:\?xml|!doctype|html|table)/i.test(text)) throw workbookError();
    return { text, encoding };
  }
  throw new RyokanError(
    'parameter',
    msg`[roster.encoding] the file is not text in UTF-8, Shift JIS, UTF-16 or Windows-1252. In Excel, choose File > Save As and the file type 'CSV UTF-8'`,
  );
}

const workbookError = (): RyokanError =>
  new RyokanError(
    'parameter',
    msg`[roster.workbook] the file is a workbook, not a CSV file. In Excel, choose File > Save As and the file type 'CSV UTF-8'`,
  );

function candidateEncodings(bytes: Uint8Array): RosterEncoding[] {
  const start = Buffer.from(bytes.subarray(0, 3)).toString('hex');
  if (start === 'efbbbf') return ['utf-8'];
  if (start.startsWith('fffe')) return ['utf-16le'];
  if (start.startsWith('feff')) return ['utf-16be'];
  // A Japanese title has no NUL bytes in UTF-16, but every separator, digit and line break has one.
  const nuls = { even: 0, odd: 0 };
  for (const [at, byte] of bytes.entries()) if (byte === 0) nuls[at % 2 ? 'odd' : 'even']++;
  const isUtf16 = Math.abs(nuls.odd - nuls.even) > Math.max(1, bytes.length / 32);
  if (isUtf16) return [nuls.odd > nuls.even ? 'utf-16le' : 'utf-16be'];
  return ['utf-8', 'shift_jis', 'windows-1252'];
}

function decodeStrictly(bytes: Uint8Array, encoding: RosterEncoding): string | undefined {
  try {
    // Without `stream`, some Node.js releases decode Windows-1252 as Latin-1.
    const decoder = new TextDecoder(encoding, { fatal: true });
    return decoder.decode(bytes, { stream: true }) + decoder.decode();
  } catch {
    return undefined;
  }
}

/** Most byte sequences are valid in the legacy encodings, so the result must also look like words. */
function isPlausible(text: string, encoding: RosterEncoding): boolean {
  if ((text.match(/[^\P{Cc}\t\r\n]/gu)?.length ?? 0) > 2 + text.length / 10) return false;
  if (encoding.startsWith('utf')) return true;
  const words = text.split(/[\s!-@|]+/).filter((word) => /\P{ASCII}/u.test(word));
  const garbled = encoding === 'shift_jis' ? garbledJapanese : garbledWestern;
  return words.filter((word) => garbled.test(word)).length <= words.length / 3;
}

/** 'Renée' read as Shift JIS has a kanji between Latin letters. Chinese and Korean turn into half-width kana. */
const garbledJapanese =
  /^[A-Za-z]*(?:[\p{sc=Han}\p{Co}][A-Za-z]*[a-z]|[A-Za-z][\p{sc=Han}\p{Co}])$|[a-z]\p{sc=Han}[a-z]|[ｦ-ﾟ][a-z\p{sc=Han}]|\p{sc=Han}[ｦ-ﾟ]|[｡-､]|(?<![ｳｶ-ﾄﾊ-ﾎ])[ﾞﾟ]/u;
const garbledWestern = /\P{ASCII}{3}|[^\p{ASCII}\p{sc=Latin}‘’“”–—´°]|ƒ/u;

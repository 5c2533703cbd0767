/** Turns a roster file into text. Spreadsheet programs do not record the encoding of a CSV file in most cases. */
import { decodeText } from '@ryokan/api/decode-text.ts';
import { RyokanError } from '@ryokan/api/errors.ts';
import type { RosterEncoding } from '@ryokan/api/schema/pools/roster.ts';
import { msg, type Text } from '@ryokan/api/text.ts';
import { headingOf } from './header.ts';
import { excerpt } from './row.ts';

/** The encodings that jschardet may choose from, by the names that it reports. */
const encodingsByName: Readonly<Record<string, RosterEncoding>> = {
  ascii: 'utf-8',
  'utf-8': 'utf-8',
  'UTF-8-SIG': 'utf-8',
  'UTF-16': 'utf-16le',
  'utf-16-le': 'utf-16le',
  'utf-16-be': 'utf-16be',
  CP932: 'shift_jis',
  'Windows-1252': 'windows-1252',
};

/** Any bytes are valid in Windows-1252, but Western words do not look like this. */
const garbledWestern = /\P{ASCII}{4}|(?<![A-Za-z])\P{ASCII}{2}(?![a-z])|[ƒ\x80-\x9f]/u;

/** Code pages whose words also look Western in Windows-1252. */
const latinCodePages = ['Windows-1252', 'Windows-1250', 'Windows-1254', 'Windows-1257'];

/** Throws if the file is not text in the chosen encoding, or else in the detected one. */
export async function decodeRoster(
  bytes: Uint8Array,
  chosen?: RosterEncoding,
): Promise<{ text: string; warning?: Text }> {
  const encoding = chosen ?? (await detectEncoding(bytes));
  const text = decodeText(bytes, encoding);
  const isGuessed = !chosen && (encoding === 'windows-1252' || encoding === 'shift_jis');
  const western = isGuessed ? decodeText(bytes, 'windows-1252') : '';
  const looksWestern = isGuessed && !garbledWestern.test(western);
  const isGarbled = chosen ? /[\0\ufffd]/.test(text) : encoding === 'windows-1252' && !looksWestern;
  if (!encoding || isGarbled)
    throw new RyokanError(
      'parameter',
      msg`[roster.encoding] the file cannot be read as text. Choose its encoding, or in Excel, choose File > Save As and the file type 'CSV UTF-8'`,
    );
  if (!isGuessed) return { text };
  const words = wordsOf(text).filter((word) => /\P{ASCII}/u.test(word));
  // Only the right encoding gives a Japanese heading.
  if (words.some(headingOf)) return { text };
  if (looksWestern) {
    const rival = encoding === 'shift_jis' ? encoding : await detectAmong(bytes, latinCodePages);
    assertSameReading(western, decodeText(bytes, rival), rival?.toLowerCase() ?? 'utf-8');
  }
  const [example] = words;
  if (!example) return { text };
  const name = encoding === 'shift_jis' ? 'Shift JIS' : 'Windows-1252';
  return {
    text,
    warning: msg`[roster.guessedEncoding] The file is read as ${name}. If '${excerpt(example)}' or another name is misspelled, choose the encoding`,
  };
}

const wordsOf = (text: string): string[] => text.split(/[\s,;|"]/);

/** Shows the user a word in both encodings, because the bytes do not tell which is right. */
function assertSameReading(western: string, other: string, otherEncoding: string): void {
  if (western === other) return;
  const [first, second] = [wordsOf(western), wordsOf(other)];
  const at = first.findIndex((word, index) => word !== second[index]);
  throw new RyokanError(
    'parameter',
    msg`[roster.whichEncoding] the encoding of the file is not clear: windows-1252 gives '${excerpt(first[at] ?? '')}', and ${otherEncoding} gives '${excerpt(second[at] ?? '')}'. Choose the encoding`,
  );
}

/** Returns undefined for binary data. */
async function detectEncoding(bytes: Uint8Array): Promise<RosterEncoding | undefined> {
  return encodingsByName[(await detectAmong(bytes, Object.keys(encodingsByName))) ?? ''];
}

async function detectAmong(bytes: Uint8Array, detectEncodings: string[]): Promise<string | undefined> {
  // The library's language models take 50 MB.
  const { detect } = await import('jschardet');
  return detect(bytes, { detectEncodings }).encoding ?? undefined;
}

/** Reads TOML or JSON as editors save it, and names the cause if that fails. Never quotes the file's content. */
import { decodeText, withoutByteOrderMark } from '@ryokan/api/decode-text.ts';
import { parse, TomlError } from 'smol-toml';
import { problem, type Result, refuse, resultOf } from './problem.ts';

const fail = (en: string, ja: string) => refuse(problem('', en, ja));

/** Characters that word processors and input methods insert, with what was meant. */
const lookalikes: readonly (readonly [RegExp, string, string])[] = [
  [
    /^`{3}/,
    'a Markdown code fence; remove it',
    'Markdown のコードブロックの記号があります。削除してください',
  ],
  [
    /[\u2018\u2019\u201c-\u201e]/,
    'typographic quotes; use " instead',
    '曲がった引用符があります。" に置き換えてください',
  ],
  [
    /[\u00a0\u200b\u202f\u3000\ufeff]/,
    'a full-width, non-breaking or invisible space; use an ordinary space',
    '全角スペースなどの特殊な空白があります。半角スペースに置き換えてください',
  ],
  [
    /[\uff01-\uff5e]/,
    'full-width characters; type them as ASCII',
    '全角の英数字や記号があります。半角で入力してください',
  ],
  [
    /\ufffd/,
    'bytes that are not UTF-8; save the file as UTF-8',
    'UTF-8 ではない文字があります。ファイルを UTF-8 で保存してください',
  ],
  [
    /"[^"]*\\[^"\\]/,
    'a backslash in double quotes; write it twice',
    '二重引用符の中にバックスラッシュがあります。2 つ重ねてください',
  ],
];

export function parseDocument(bytes: Uint8Array): Result<unknown> {
  const text = withoutByteOrderMark(decodeText(bytes)).replace(/\r+\n|\r/g, '\n');
  const start = text.trimStart();
  if (start === '') return fail('The file is empty.', 'ファイルが空です。');
  if (start.startsWith('{\\rtf') || start.startsWith('<') || text.includes('\0'))
    return fail(
      'The file is not plain text, but a web page, rich text or binary data. Save it as plain text in UTF-8.',
      'ファイルがテキストではなく、Web ページ、リッチテキスト、またはバイナリです。UTF-8 のテキストとして保存してください。',
    );
  const isJson = start.startsWith('{');
  try {
    return resultOf(isJson ? JSON.parse(text) : parse(text));
  } catch (error) {
    if (error instanceof TomlError) {
      const reason = error.message.split('\n')[0]?.replace('Invalid TOML document: ', '');
      return syntaxError('TOML', text, error.line, ` (${reason})`);
    }
    if (!(error instanceof SyntaxError)) throw error;
    const position = /at position (\d+)/.exec(error.message)?.[1];
    return syntaxError(
      'JSON',
      text,
      position ? text.slice(0, Number(position)).split('\n').length : undefined,
    );
  }
}

function syntaxError(format: string, text: string, line: number | undefined, reason = ''): Result<never> {
  const suspect = line === undefined ? text : (text.split('\n')[line - 1] ?? '');
  const [en, ja] = line === undefined ? ['The file', 'ファイル'] : [`Line ${line}`, `${line} 行目`];
  const cause = lookalikes.find(([pattern]) => pattern.test(suspect));
  return fail(
    `${en} is not valid ${format}${reason}.${cause ? ` It has ${cause[1]}.` : ''}`,
    `${ja}が ${format} として正しくありません${reason}。${cause ? `${cause[2]}。` : ''}`,
  );
}

/** Measures, pads and wraps text in terminal columns. */
import { charWidth } from '@ryokan/api/display/char-width.ts';

const plainAscii = /^[\x20-\x7e]*$/;

export function textWidth(text: string): number {
  if (plainAscii.test(text)) return text.length;
  let width = 0;
  for (const char of text) width += charWidth(char);
  return width;
}

/** Pads `text` with spaces to `width` columns. */
export function pad(text: string, width: number, align: 'left' | 'right' = 'left'): string {
  const padding = ' '.repeat(Math.max(0, width - textWidth(text)));
  return align === 'left' ? text + padding : padding + text;
}

/** Splits `text` into pieces of at most `width` columns. Each piece has at least one character. */
export function chunks(text: string, width: number): string[] {
  if (textWidth(text) <= width) return [text];
  const pieces: string[] = [];
  let piece = '';
  let used = 0;
  for (const char of text) {
    const charColumns = charWidth(char);
    if (used + charColumns > width && piece !== '') {
      pieces.push(piece);
      piece = '';
      used = 0;
    }
    piece += char;
    used += charColumns;
  }
  pieces.push(piece);
  return pieces;
}

/** Wraps text at spaces and splits words that are longer than a line. Existing line breaks are preserved. */
export function wrap(text: string, width: number): string[] {
  return text.split('\n').flatMap((paragraph) => wrapParagraph(paragraph, Math.max(1, width)));
}

function wrapParagraph(paragraph: string, width: number): string[] {
  const lines: string[] = [];
  let line = '';
  for (const word of paragraph.split(/ +/)) {
    const joined = line === '' ? word : `${line} ${word}`;
    if (textWidth(joined) <= width) {
      line = joined;
      continue;
    }
    if (line !== '') lines.push(line);
    const pieces = chunks(word, width);
    lines.push(...pieces.slice(0, -1));
    line = pieces[pieces.length - 1] as string;
  }
  lines.push(line);
  return lines;
}

/**
 * Replaces control characters with caret notation (`^[`), so that names and log lines cannot inject terminal
 * escape sequences.
 */
export function printable(text: string): string {
  if (plainAscii.test(text)) return text;
  return text.replace(/[^\P{Cc}\t\n]/gu, (char) => {
    const code = char.charCodeAt(0);
    return code < 128 ? `^${String.fromCharCode(code ^ 64)}` : '\ufffd';
  });
}

/**
 * Measures the display width of text in terminal columns. East Asian wide and fullwidth characters take two
 * columns (Unicode TR11).
 */

const wide =
  /[\u1100-\u115f\u2329\u232a\u2e80-\u303e\u3041-\ua4cf\ua960-\ua97f\uac00-\ud7a3\uf900-\ufaff\ufe10-\ufe19\ufe30-\ufe6f\uff00-\uff60\uffe0-\uffe6\u{16fe0}-\u{18dff}\u{1aff0}-\u{1b2ff}\u{1f200}-\u{1f2ff}\u{20000}-\u{3fffd}]|\p{Emoji_Presentation}/u;
/** Zero-width characters: combining marks, joiners and variation selectors. */
const zero = /[\p{Mn}\p{Me}\p{Cf}\u1160-\u11ff]/u;
const plainAscii = /^[\x20-\x7e]*$/;

/** Returns the width of one character in terminal columns. */
export function charWidth(char: string): number {
  if (zero.test(char)) return 0;
  return wide.test(char) ? 2 : 1;
}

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

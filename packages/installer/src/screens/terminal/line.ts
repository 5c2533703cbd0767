/** Styled lines of text, measured in terminal columns. */
import { charWidth } from '@ryokan/api/display/char-width.ts';

export type Style = 'plain' | 'strong' | 'bar' | 'focus' | 'hint' | 'error' | 'warning' | 'good';

export interface Span {
  readonly text: string;
  readonly style: Style;
}

export type Line = readonly Span[];

/** Replaces control characters. A disk label or a DHCP server must not be able to move the cursor. */
export const printable = (text: string): string => text.replace(/\p{Cc}/gu, ' ');

export const span = (text: string, style: Style = 'plain'): Span => ({ text: printable(text), style });

export function widthOf(text: string): number {
  let width = 0;
  for (const char of text) width += charWidth(char);
  return width;
}

export const lineWidth = (line: Line): number => line.reduce((sum, { text }) => sum + widthOf(text), 0);

/** Returns the longest prefix that fits. */
export function clip(text: string, width: number): string {
  let result = '';
  let used = 0;
  for (const char of text) {
    used += charWidth(char);
    if (used > width) break;
    result += char;
  }
  return result;
}

/** Pads or shortens a string to exactly `width` columns. */
export function fit(text: string, width: number): string {
  const shown = widthOf(text) > width ? `${clip(text, width - 3)}...` : text;
  return shown + ' '.repeat(Math.max(0, width - widthOf(shown)));
}

/** A Latin word, or one wide character, together with the punctuation that must not start or end a line. */
const unbreakable = /[「(]?(?:[\u30a1-\u30ff]+|[\u2e80-\uffff]|[^ \u2e80-\uffff]+)[、。」),.:]* */g;

/** Breaks a text into lines. A word that is longer than a line is split. */
export function wrap(text: string, width: number): string[] {
  return text.split('\n').flatMap((paragraph) => {
    const lines: string[] = [];
    let line = '';
    for (const word of printable(paragraph).match(unbreakable) ?? []) {
      if (line !== '' && widthOf(line + word.trimEnd()) > width) {
        lines.push(line.trimEnd());
        line = '';
      }
      line += word;
      while (widthOf(line.trimEnd()) > width) {
        const head = clip(line, width);
        lines.push(head);
        line = line.slice(head.length);
      }
    }
    return [...lines, line.trimEnd()];
  });
}

export const paragraph = (text: string, width: number, style: Style = 'plain'): Line[] =>
  wrap(text, width).map((line) => [span(line, style)]);

/** Wraps a text after a prefix, and indents the following lines to match. */
export const hanging = (prefix: Span, text: string, width: number, style: Style = 'plain'): Line[] => {
  const indent = widthOf(prefix.text);
  return wrap(text, width - indent).map((line, index) => [
    index === 0 ? prefix : span(' '.repeat(indent)),
    span(line, style),
  ]);
};

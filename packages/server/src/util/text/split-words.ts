/**
 * Splits command lines into words. Quotes group words as in a shell, but nothing is expanded. The package shlex would
 * change stored commands: it interprets `$'…'`, keeps the backslash of `"\$"` and drops that of an unquoted `\d`.
 */

interface Syntax {
  readonly separator: RegExp;
  /** The characters that a backslash escapes outside quotes. Before any other, the backslash is kept. */
  readonly escapable: RegExp;
  readonly escapableInDoubleQuotes: RegExp;
}

const shell: Syntax = { separator: /\s/, escapable: /./s, escapableInDoubleQuotes: /["\\$`]/ };
const container: Syntax = { separator: /[ \t]/, escapable: /[ "'\\]/, escapableInDoubleQuotes: /["\\]/ };

/** Follows the rules of a shell. Returns undefined for an unterminated quote or escape. */
export function splitWords(text: string): string[] | undefined {
  const { words, isComplete } = split(text, shell);
  return isComplete ? words : undefined;
}

/** Splits the command of a container, in which most backslashes are literal and a quote may stay open. */
export const splitContainerCommand = (line: string): string[] => split(line, container).words;

function split(line: string, syntax: Syntax): { words: string[]; isComplete: boolean } {
  const words: string[] = [];
  let word: string | undefined;
  let quote = '';
  let endsInEscape = false;
  for (let i = 0; i < line.length; i++) {
    const char = line.charAt(i);
    if (quote === '' && syntax.separator.test(char)) {
      if (word !== undefined) words.push(word);
      word = undefined;
      continue;
    }
    word ??= '';
    endsInEscape = char === '\\' && i === line.length - 1;
    const escapable = quote === '' ? syntax.escapable : syntax.escapableInDoubleQuotes;
    if (char === '\\' && quote !== "'" && escapable.test(line.charAt(i + 1))) word += line.charAt(++i);
    else if (char === quote) quote = '';
    else if (quote === '' && /["']/.test(char)) quote = char;
    else word += char;
  }
  return { words: word === undefined ? words : [...words, word], isComplete: quote === '' && !endsInEscape };
}

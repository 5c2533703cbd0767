/**
 * Checks the messages that have an ID (packages/api/src/text.ts) against their Japanese translations in the
 * Web UI, and the style of errors.
 */
import { readFileSync } from 'node:fs';
import { relative } from 'node:path';
import { messages as english } from '../../packages/web/src/i18n/en/messages.ts';
import { messages as japanese } from '../../packages/web/src/i18n/ja/messages.ts';
import { filesBelow } from '../build/build.ts';
import { inProject, projectRoot } from '../checkout.ts';
import { styleProblems } from './error-style.ts';
import { isTestCode } from './imports.ts';

export interface SourceMessage {
  readonly id: string;
  /** English text, with `{0}`, `{1}`, … as placeholders for the values. */
  readonly text: string;
  /** Source code of the interpolated expressions. */
  readonly values: readonly string[];
  readonly path: string;
}

const inSource = (extract: (source: string, path: string) => SourceMessage[]): SourceMessage[] =>
  filesBelow(inProject('packages'), { tests: false })
    .filter(
      (path) => /\.tsx?$/.test(path) && !path.includes('/node_modules/') && !path.endsWith('api/src/text.ts'),
    )
    .flatMap((path) => extract(readFileSync(path, 'utf8'), relative(projectRoot, path)));

/** Returns all messages in the product's source code. */
export const messagesInSource = (): SourceMessage[] => inSource(messagesIn);

/**
 * Returns a report of problems, or undefined if every message ID has a single English text and a Japanese
 * translation, and every error has the common style.
 */
export async function checkMessages(): Promise<string | undefined> {
  const errors = inSource((source, path) =>
    path.startsWith('packages/web/') || isTestCode(path) ? [] : errorsIn(source, path),
  );
  const problems = [...problemsOf(messagesInSource(), english, japanese), ...styleProblems(errors, japanese)];
  return problems.length === 0 ? undefined : problems.join('\n');
}

/** Returns the messages in a source file, in order. A message that lacks its ID gets an empty one, which is invalid. */
export function messagesIn(source: string, path: string): SourceMessage[] {
  const found: SourceMessage[] = [];
  for (const match of source.matchAll(/(?<![\w`])msg`(?:\[([^\]`$]*)\] )?/g)) {
    const { text, values } = templateAt(source, match.index + match[0].length);
    found.push({ id: match[1] ?? '', text, values, path });
  }
  return found;
}

/**
 * Returns the literals in the arguments of errors that a source file creates or throws. A message that reaches
 * its error through a variable or function is not found.
 */
export function errorsIn(source: string, path: string): SourceMessage[] {
  const found: SourceMessage[] = [];
  const token =
    /\/\/.*|(\+\s*)?(?:(?:msg)?`(?:\[([\w.]+)\] )?|'((?:\\.|[^'\\\n])*)'|"((?:\\.|[^"\\\n])*)")|[()]/g;
  for (const call of source.matchAll(/\b(?:throw (?:new )?\w+|new \w*(?:Error|Problem))\(/g)) {
    token.lastIndex = call.index + call[0].length;
    for (let depth = 1; depth > 0;) {
      const match = token.exec(source);
      if (!match) break;
      const [whole, continues, id = '', single, double] = match;
      if (whole === '(' || whole === ')') depth += whole === '(' ? 1 : -1;
      else if (!whole.startsWith('//')) {
        const quoted = single ?? double;
        const { text, values, end } =
          quoted === undefined
            ? templateAt(source, token.lastIndex)
            : { text: quoted, values: [], end: token.lastIndex };
        token.lastIndex = end;
        found.push({ id, text: continues ? `…${text}` : text, values, path });
      }
    }
  }
  return found;
}

/** Parses the template literal whose content begins at `start`, just after the opening backtick. */
function templateAt(source: string, start: number): Pick<SourceMessage, 'text' | 'values'> & { end: number } {
  let text = '';
  const values: string[] = [];
  let at = start;
  for (; at < source.length && source[at] !== '`'; at++) {
    if (source[at] === '\\') text += `\\${source[++at]}`;
    else if (source.startsWith('${', at)) {
      const begin = at + 2;
      text += `{${values.length}}`;
      at = endOfValue(source, begin);
      values.push(source.slice(begin, at));
    } else text += source[at];
  }
  return { text, values, end: at + 1 };
}

/**
 * Returns the position of the brace that closes an interpolation, skipping braces in nested strings and
 * templates.
 */
function endOfValue(source: string, start: number): number {
  let depth = 0;
  for (let at = start; at < source.length; at++) {
    const char = source[at] as string;
    if (char === "'" || char === '"' || char === '`') {
      for (at++; at < source.length && source[at] !== char; at++) {
        if (source[at] === '\\') at++;
        else if (char === '`' && source.startsWith('${', at)) at = endOfValue(source, at + 2);
      }
    } else if (char === '{') depth++;
    else if (char === '}' && depth-- === 0) return at;
  }
  return source.length;
}

type Catalogue = Readonly<Record<string, string>>;

const placeholders = (text: string) => new Set([...text.matchAll(/\{(\d+)\}/g)].map((match) => match[1]));

export function problemsOf(
  found: readonly SourceMessage[],
  english: Catalogue,
  japanese: Catalogue,
): string[] {
  const problems: string[] = [];
  const known = new Map<string, SourceMessage>();
  for (const message of found) {
    if (message.values.some((value) => value.includes('messageOf(')))
      problems.push(`${message.path}: '${message.id}' has an error's English words in it; use textOf()`);
    const first = known.get(message.id);
    if (!/^[a-z][A-Za-z0-9]*\.[a-z][A-Za-z0-9]*$/.test(message.id))
      problems.push(`${message.path}: '${message.id}' is not of the form area.whatIsWrong`);
    if (first && first.text !== message.text)
      problems.push(
        `${message.path}: '${message.id}' has another text in ${first.path}; use one text or two IDs`,
      );
    known.set(message.id, first ?? message);
  }
  for (const [id, { text, path }] of known) {
    const translated = japanese[id];
    if (translated === undefined) problems.push(`${path}: '${id}' has no Japanese text: ${text}`);
  }
  for (const [id, text] of [...Object.entries(japanese), ...Object.entries(english)]) {
    const original = known.get(id);
    if (!original) problems.push(`'${id}' is translated, but no message has this ID`);
    else if (![...placeholders(text)].every((placeholder) => placeholders(original.text).has(placeholder)))
      problems.push(`'${id}' has a value that the message lacks: ${text}`);
  }
  return problems;
}

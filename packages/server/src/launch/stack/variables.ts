/** Reads `.env`: keeps the variables of `--env` when the user's own file replaces it, and keeps its values out of errors. */
import { stagingFolder, variablesHeading } from '@ryokan/api/schema/images/stack.ts';
import { errorSummary, type Stack, tryScript } from '../../guests/stack/commands.ts';

const nameOf = (line: string): string => /^\s*(?:export\s+)?([\w.-]+)\s*=/.exec(line)?.[1] ?? '';

/** Returns the last line for each variable. */
const byName = (text: string) => new Map(text.split(/\r?\n/).map((line) => [nameOf(line), line]));

function split(text: string): { file: string; added: string } {
  const [file = '', ...added] = text.split(variablesHeading);
  return { file, added: added.join('') };
}

/** A variable of `--env` stays until it is set again, with `--env` or by a changed line of the user's file. */
export function withAddedVariables(presentText: string, sentText: string): string {
  const [present, sent] = [split(presentText), split(sentText)];
  const file = sentText.startsWith(variablesHeading) ? present.file : sent.file;
  const [before, after, renewed] = [byName(present.file), byName(file), byName(sent.added)];
  const isReplaced = (name: string) =>
    name !== '' && (renewed.has(name) || (after.has(name) && after.get(name) !== before.get(name)));
  const kept = present.added.split('\n').filter((line) => !isReplaced(nameOf(line)));
  const lines = [...kept, ...sent.added.split('\n')].filter((line) => line.trim() !== '');
  if (lines.length === 0) return file;
  return `${file.replace(/[^\n]$/, '$&\n')}${variablesHeading}\n${lines.join('\n')}\n`;
}

/** Consumes a quoted value as a whole, because one of its lines can look like an assignment. */
const assignment =
  /^[ \t]*(?:export[ \t]+)?([\w.-]+)[ \t]*[=:][ \t]*(?:"((?:\\[\s\S]|[^"\\])*)"|'((?:\\'|[^'])*)'|(.*))/gm;

const valuesOf = (text: string) =>
  new Map(
    text
      .replaceAll('\r\n', '\n')
      .matchAll(assignment)
      .map(([, name = '', double, single, plain = '']) => [
        name,
        double ?? single ?? plain.replace(/ #.*/, '').trim(),
      ]),
  );

/** Returns the names of the variables that `sentText` changes or removes, except those that it sets with `--env`. */
export function replacedVariables(presentText: string, sentText: string): string[] {
  const next = valuesOf(withAddedVariables(presentText, sentText));
  const explicit = valuesOf(split(sentText).added);
  return [...valuesOf(presentText)].flatMap(([name, value]) =>
    next.get(name) === value || explicit.has(name) ? [] : name,
  );
}

/** A shorter value would match ordinary words and numbers. */
const minHiddenLength = 4;

/** Replaces each value of the given `.env` files with the name of its variable, as in `${PASSWORD}`. */
export function withoutValues(text: string, envTexts: readonly string[]): string {
  const names = new Map(
    envTexts
      .flatMap((env) => [...valuesOf(env)])
      .flatMap(([name, value]) => value.split('\n').map((line) => [line, name] as const))
      .filter(([line]) => line.length >= minHiddenLength),
  );
  const values = [...names.keys()]
    .filter((value) => text.includes(value))
    .sort((a, b) => b.length - a.length);
  if (values.length === 0) return text;
  return text.replace(
    new RegExp(values.map(RegExp.escape).join('|'), 'g'),
    (value) => `\${${names.get(value)}}`,
  );
}

/** Summarizes an error of Compose, which quotes interpolated values. Auditors read the task log, but may not read `.env`. */
export async function composeError(stack: Stack, stderr: string): Promise<string> {
  const script = `for file in .env ${stagingFolder}/*/.env; do [ ! -f "$file" ] || cat "$file"; printf '\\0'; done`;
  const { stdout } = await tryScript(stack, script);
  return errorSummary(withoutValues(stderr.slice(-65_536), stdout.split('\0')));
}

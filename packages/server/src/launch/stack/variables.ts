/** The variables of a project. Those of `--env` are kept when the user's own `.env` replaces the one in the guest. */

import { variablesHeading } from '@ryokan/api/schema/images/stack.ts';
import { msg, type Text } from '@ryokan/api/text.ts';

export const missingVariablesText = (names: readonly string[]): Text =>
  msg`[stack.requiredVariable] the project requires a value for ${names.join(', ')}. Add it to .env`;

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

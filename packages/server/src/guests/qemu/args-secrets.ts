/** Keeps the values of `args`, which is secret, out of QEMU's messages before they reach a task log or a finding. */
import { mask } from '@ryokan/api/secrets/secrets.ts';
import { splitWords } from '../../util/text/split-words.ts';

/** Shorter values, such as `on` or `1`, would match all over a message. */
const minValueLength = 4;

/** QEMU quotes whole arguments, their options, or single values. The first word of a list, such as `secret`, is a type. */
function valuesOf(argument: string): string[] {
  if (argument.startsWith('-')) return [];
  const options = argument.split(',');
  return options.flatMap((option, index) =>
    index === 0 && options.length > 1 && /^[\w-]+$/.test(option)
      ? []
      : option.slice(option.indexOf('=') + 1).split(/["'{}\s]+/),
  );
}

export function withoutArgsValues(text: string, args: string | undefined): string {
  return (splitWords(args ?? '') ?? [])
    .flatMap(valuesOf)
    .filter((value) => value.length >= minValueLength)
    .sort((a, b) => b.length - a.length)
    .reduce((masked, value) => masked.replaceAll(value, mask), text);
}

/** Resolves abbreviated command words, and suggests commands for mistyped ones. */
import { nearest } from '@ryokan/api/nearest.ts';
import { expandCommandWords } from '../command-prefix.ts';
import { commandGroups, localCommands } from '../commands/local-commands.ts';
import { pveshCommands } from '../commands/pvesh-help.ts';
import { UsageError } from '../errors.ts';
import type { CliManifest } from '../manifest.ts';
import type { System } from '../system.ts';
import { programCommands } from './program-commands.ts';

export const commandNames = ({ commands }: CliManifest): string[] => [
  ...commands,
  ...[...localCommands, ...pveshCommands].map(({ spec }) => spec.words),
];

/** Only the commands that Proxmox VE has can be abbreviated. */
export function expandAbbreviations(
  manifest: CliManifest,
  group: string,
  words: readonly string[],
): readonly string[] {
  if (group === 'ryokan') return words;
  return expandCommandWords([group, ...words], commandNames(manifest), manifest.aliases).slice(1);
}

/** Words that other tools use for the everyday commands. Their spelling is too different for `nearest`. */
const synonyms = new Map([
  ['ls', 'list'],
  ['ps', 'list'],
  ['rm', 'remove'],
  ['delete', 'remove'],
  ['destroy', 'remove'],
  ['reboot', 'restart'],
  ['shutdown', 'stop'],
  ['create', 'launch'],
  ['shell', 'ssh'],
]);

export function unknownCommand(system: System, group: string, words: readonly string[]): UsageError {
  const manifest = system.manifest();
  const names = new Set([
    ...commandNames(manifest),
    ...manifest.aliases,
    ...commandGroups(manifest).map((name) => `ryokan ${name}`),
    ...programCommands(system).map(({ name }) => name),
    `${group} help`,
  ]);
  const below = (prefix: string) => [...names].filter((name) => name.startsWith(`${prefix} `)).sort();
  let known = group;
  for (const word of words.filter((typed) => !typed.startsWith('-'))) {
    if (below(`${known} ${word}`).length === 0) {
      const choices = new Set(below(known).flatMap((name) => name.slice(known.length + 1).split(' ', 1)));
      const synonym = synonyms.get(word);
      const meant = synonym && choices.has(synonym) ? [synonym] : nearest(word, [...choices]);
      const hints = meant.map((choice) => `'${known} ${choice}'`);
      const hint =
        hints.length > 0 ? `did you mean ${hints.join(' or ')}?` : `'${known} help' lists the commands`;
      return new UsageError(`unknown command '${known} ${word}'; ${hint}`);
    }
    known += ` ${word}`;
  }
  return new UsageError(`'${known}' needs one more word:\n  ${below(known).join('\n  ')}`);
}

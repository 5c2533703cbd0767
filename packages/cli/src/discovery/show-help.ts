/** Recognizes the ways to ask for help, and prints the help of a group or command. */
import { parseArguments } from '../arguments.ts';
import type { CommandSpec } from '../command.ts';
import { allCommands } from '../commands/all-commands.ts';
import { commandGroups } from '../commands/local-commands.ts';
import { exitCode } from '../errors.ts';
import { commandHelp, commonHelp, type DescribedCommand, groupHelp, synopsis } from '../help.ts';
import type { CliManifest } from '../manifest.ts';
import type { System } from '../system.ts';
import { commandNames, expandAbbreviations, unknownCommand } from './command-names.ts';

export const isHelp = (word: string): boolean => ['help', '--help', '-help', '-h', '-?'].includes(word);

/**
 * Returns the other words if one asks for help before a command is complete, as in `qm h start` or `qm disk --help`.
 * After that, `help` is an argument. Abbreviations of commands must already be expanded.
 */
export function helpTopic(
  manifest: CliManifest,
  group: string,
  words: readonly string[],
): string[] | undefined {
  if (isHelp(words[0] ?? '')) return words.slice(1);
  const at = words.findIndex((word, i) => isHelp(word) || (i === 0 && /^h(el?)?$/.test(word)));
  if (at < 0) return undefined;
  const before = [group, ...words.slice(0, at), ''].join(' ');
  const isComplete = [...commandNames(manifest), ...manifest.aliases].some((name) =>
    before.startsWith(`${name} `),
  );
  return isComplete ? undefined : words.filter((_, i) => i !== at);
}

const helpSpec: CommandSpec = {
  words: 'help',
  args: ['extra-args'],
  params: { 'extra-args': { type: 'array' } },
  required: [],
  implied: [],
};

/**
 * Prints help. If the user requested it, writes to stdout and returns 0. If it is shown because the command
 * is incomplete, writes to stderr and returns 2.
 */
export function showHelp(system: System, group: string, argv: readonly string[], requested: boolean): number {
  const { params, options } = parseArguments(helpSpec, argv);
  const write = requested ? system.out : system.err;
  write(helpOf(system, group, [params['extra-args'] ?? []].flat(), options.verbose));
  return requested ? exitCode.ok : exitCode.usage;
}

function helpOf(
  system: System,
  group: string,
  typed: readonly string[],
  verbose: string | undefined,
): string {
  const { columns } = system;
  const [first = '', ...rest] = typed;
  const groups = commandGroups(system.manifest());
  if (first === 'options') return commonHelp(columns);
  if (first === 'help') return `USAGE: ${group} help [<COMMAND>] [--verbose <boolean>]\n`;
  if (group === 'ryokan' && groups.includes(first)) return helpOf(system, first, rest, verbose);
  const commands = allCommands(system.manifest(), system.help());
  if (typed.length === 0 && verbose !== '1') return overview(group, groups, commands, columns);
  const words = expandAbbreviations(system.manifest(), group, typed);
  const name = [group, ...words].join(' ').replace(/^qm (?:guest cmd|agent)\b(?: \d+)?/, 'qm agent');
  const exact = commands.find(({ spec, aliases }) => spec.words === name || aliases.includes(name));
  const shown = exact ? [exact] : commands.filter(({ spec }) => spec.words.startsWith(`${name} `));
  if (shown.length === 0) throw unknownCommand(system, group, words);
  return verbose === '1' || (exact && verbose !== '0')
    ? shown.map((command) => commandHelp(command, columns)).join('\n')
    : shown.map(({ spec }) => `${synopsis(spec)}\n`).join('');
}

function overview(
  group: string,
  groups: readonly string[],
  commands: readonly DescribedCommand[],
  columns: number | undefined,
): string {
  const single = commands.find((command) => command.spec.words === group);
  if (single) return commandHelp(single, columns);
  const text = groupHelp(group, commands, columns);
  const others = groups.filter((otherGroup) => otherGroup !== 'ryokan');
  return group === 'ryokan'
    ? `${text}\nMore commands: ${others.join(', ')}. You can also run them as 'ryokan qm ...'.\n`
    : text;
}

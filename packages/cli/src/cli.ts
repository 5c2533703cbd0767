/** Dispatches a command line to the matching command and returns its exit code. */

import { normalizeFlags } from '@ryokan/api/command-line/flags.ts';
import { nearest } from '@ryokan/api/nearest.ts';
import { assertRequiredParams, type ParsedArguments, parseArguments } from './arguments.ts';
import { type CommandSpec, commandOf } from './command.ts';
import { expandCommandWords } from './command-prefix.ts';
import { allCommands } from './commands/all-commands.ts';
import { commandGroups, localCommands } from './commands/local-commands.ts';
import { assertLocalPath, isPveshVerb, parsePvesh, runLs, runPvesh } from './commands/pvesh.ts';
import { pveshCommands, pveshUsage } from './commands/pvesh-help.ts';
import { complete } from './completion.ts';
import { errorText, exitCode, exitCodeOf, UsageError } from './errors.ts';
import { commandHelp, commonHelp, type DescribedCommand, groupHelp, synopsis } from './help.ts';
import { type LocalCommand, specOf } from './local-command.ts';
import type { CliManifest, CliMethod } from './manifest.ts';
import { outputOptions } from './output/render.ts';
import { runMethod } from './run-method.ts';
import { dataDirOf, Session } from './session.ts';
import { isUtf8, type System } from './system.ts';

/** Command groups whose tables have no borders, as in Proxmox VE. */
const borderlessGroups = new Set(['qm', 'pct', 'pvesm', 'pveversion']);

/** Runs a command line and returns the exit code. `argv[0]` is the command name. */
export async function runCli(argv: readonly string[], system: System): Promise<number> {
  try {
    return await dispatch(argv, system);
  } catch (error) {
    printError(error, system);
    return exitCodeOf(error);
  }
}

function printError(error: unknown, system: System): void {
  system.err(errorText(error));
  if (error instanceof UsageError) system.err(usageHint(error, system));
}

async function dispatch(argv: readonly string[], system: System): Promise<number> {
  const manifest = system.manifest();
  const groups = commandGroups(manifest);
  const [name = 'ryokan', ...rest] = argv;
  if (!groups.includes(name)) return dispatch(['ryokan', ...argv], system);
  if (rest[0] === '--complete') {
    system.out(await complete(system, name, rest.slice(1)));
    return exitCode.ok;
  }
  const { words, globals } = splitGlobals(rest);
  const first = words[0];
  if (name === 'ryokan' && first !== undefined && first !== 'ryokan' && groups.includes(first)) {
    return dispatch([first, ...globals, ...words.slice(1)], system);
  }
  if (name === 'ryokan' && first === '--version') {
    system.out(`ryokan ${manifest.version}\n`);
    return exitCode.ok;
  }
  if (isHelp(first) || (first === undefined && !isCommand(manifest, name))) {
    return showHelp(system, name, words.slice(1), first !== undefined);
  }
  if (name === 'pvesh') return pvesh(system, normalizeFlags(words, ['noproxy']), globals);
  const expanded = name === 'ryokan' ? words : expandAbbreviations(manifest, name, words);
  const found = findCommand(manifest, name, normalizeAgentCommand(name, expanded));
  return runCommand(system, name, found, [...found.rest, ...globals]).catch((error: unknown) => {
    if (found.local?.errorExitCode === undefined) throw error;
    printError(error, system);
    return found.local.errorExitCode;
  });
}

const isHelp = (word: string | undefined): boolean =>
  word === 'help' || word === '--help' || word === '-h' || word === '-?';

const isCommand = (manifest: CliManifest, name: string): boolean =>
  localCommands.some((command) => command.spec.words === name) ||
  manifest.methods.some((method) => method.command === name);

function expandAbbreviations({ methods }: CliManifest, group: string, words: readonly string[]): string[] {
  const commands = [
    ...methods.flatMap(({ command }) => command ?? []),
    ...[...localCommands, ...pveshCommands].map(({ spec }) => spec.words),
  ];
  const aliases = methods.flatMap((method) => method.aliases ?? []);
  return expandCommandWords([group, ...words], commands, aliases).slice(1);
}

/** Splits off a leading `--data DIR` option that precedes the subcommand. */
function splitGlobals(words: readonly string[]): { words: readonly string[]; globals: readonly string[] } {
  const [first, second] = words;
  if (first?.startsWith('--data=')) return { words: words.slice(1), globals: [first] };
  if (first === '--data' && second !== undefined)
    return { words: words.slice(2), globals: [`--data=${second}`] };
  return { words, globals: [] };
}

/** Rewrites `qm agent 100 ping` and `qm guest cmd 100 ping` to `qm agent ping 100`. */
function normalizeAgentCommand(group: string, words: readonly string[]): readonly string[] {
  if (group !== 'qm') return words;
  const rest =
    words[0] === 'guest' && words[1] === 'cmd' ? words.slice(2) : words[0] === 'agent' ? words.slice(1) : [];
  const [vmid, command, ...more] = rest;
  return vmid !== undefined && command !== undefined && /^\d+$/.test(vmid)
    ? ['agent', command, vmid, ...more]
    : words;
}

interface ResolvedCommand {
  readonly spec: CommandSpec;
  readonly rest: readonly string[];
  readonly local?: LocalCommand;
  readonly method?: CliMethod;
}

/**
 * Returns the longest command name that is a prefix of `words`. Throws `UsageError` with suggestions if there
 * is none.
 */
function findCommand(manifest: CliManifest, group: string, words: readonly string[]): ResolvedCommand {
  for (let count = words.length; count >= 0; count--) {
    const name = [group, ...words.slice(0, count)].join(' ');
    const rest = words.slice(count);
    const local = localCommands.find((candidate) => candidate.spec.words === name);
    if (local) return { spec: specOf(manifest, local), rest, local };
    const method = manifest.methods.find(
      (candidate) => candidate.command === name || candidate.aliases?.includes(name),
    );
    if (method) return { spec: commandOf(manifest, method), rest, method };
  }
  throw unknownCommand(manifest, group, words);
}

function unknownCommand(manifest: CliManifest, group: string, words: readonly string[]): UsageError {
  const names = commandNames(manifest, group);
  const typed = words.filter((word) => !word.startsWith('-'));
  const subcommands = names.filter((name) => name.startsWith(`${group} ${typed.join(' ')} `));
  if (subcommands.length > 0)
    return new UsageError(
      `'${group} ${typed.join(' ')}' needs one more word:\n  ${subcommands.join('\n  ')}`,
    );
  const suggestions = [
    ...new Set(
      typed.slice(0, 3).flatMap((_, i) => nearest([group, ...typed.slice(0, i + 1)].join(' '), names)),
    ),
  ];
  const hint =
    suggestions.length > 0
      ? `; did you mean ${suggestions
          .slice(0, 3)
          .map((suggestion) => `'${suggestion}'`)
          .join(' or ')}?`
      : '';
  return new UsageError(`unknown command '${[group, typed[0] ?? ''].join(' ').trim()}'${hint}`);
}

function commandNames(manifest: CliManifest, group: string): string[] {
  const all = [
    ...manifest.methods.flatMap((method) =>
      method.command ? [method.command, ...(method.aliases ?? [])] : [],
    ),
    ...localCommands.map((command) => command.spec.words),
  ];
  return [...new Set(all.filter((name) => name.split(' ')[0] === group))].sort();
}

async function runCommand(
  system: System,
  group: string,
  found: ResolvedCommand,
  argv: readonly string[],
): Promise<number> {
  const parsed = parseArguments(found.spec, argv);
  if (parsed.options.help === '1') return showHelp(system, group, found.spec.words.split(' ').slice(1), true);
  const session = openSession(system, parsed, !borderlessGroups.has(group) && found.local?.plain !== true);
  if (found.method) return runMethod(session, found.method, parsed);
  if (!found.local) throw new Error(`command '${found.spec.words}' has nothing to run`);
  assertRequiredParams(found.spec, parsed);
  return found.local.run(session, parsed);
}

function openSession(system: System, parsed: ParsedArguments, border: boolean): Session {
  const terminal = { unicode: isUtf8(system.env), columns: system.columns };
  // `vzdump` has `quiet` as a parameter of its own.
  const quiet = parsed.params.quiet === '1' ? { quiet: '1' } : {};
  const output = outputOptions({ ...parsed.options, ...quiet }, terminal, border);
  return new Session(system, dataDirOf(system, parsed.options.data), output, parsed.options);
}

async function pvesh(system: System, words: readonly string[], globals: readonly string[]): Promise<number> {
  const [verb = '', path, ...rest] = expandAbbreviations(
    system.manifest(),
    'pvesh',
    words.filter((word) => word !== '--noproxy'),
  );
  const argv = [...rest, ...globals];
  if (path !== undefined && isHelp(path)) return showHelp(system, 'pvesh', [verb], true);
  const command = pveshCommands.find((candidate) => candidate.spec.words === `pvesh ${verb}`);
  if (!command) {
    const suggestions = nearest(
      verb,
      pveshCommands.map((candidate) => candidate.spec.words.slice('pvesh '.length)),
    );
    throw new UsageError(
      `unknown command 'pvesh ${verb}'${suggestions.length > 0 ? `; did you mean '${suggestions[0]}'?` : ''}`,
    );
  }
  if (path === undefined) throw new UsageError('missing: <api_path>', command.spec.words);
  const manifest = { manifest: system.manifest() };
  if (isPveshVerb(verb)) {
    const parsed = parsePvesh(manifest, verb, path, argv);
    if (parsed.options.help === '1') {
      system.out(pveshUsage(manifest, system.help(), path, { verb, verbose: true, columns: system.columns }));
      return exitCode.ok;
    }
    const session = openSession(system, parsed, true);
    if (words.includes('--noproxy')) assertLocalPath(session, path);
    return runPvesh(session, verb, path, parsed);
  }
  const parsed = parseArguments(command.spec, [path, ...argv]);
  if (parsed.options.help === '1') return showHelp(system, 'pvesh', [verb], true);
  if (verb === 'ls') return runLs(openSession(system, parsed, true), path);
  const verbose = parsed.options.verbose === '1';
  system.out(pveshUsage(manifest, system.help(), path, { verbose, columns: system.columns }));
  return exitCode.ok;
}

/**
 * Prints help. If the user requested it, writes to stdout and returns 0. If it is shown because the command
 * is incomplete, writes to stderr and returns 2.
 */
function showHelp(system: System, group: string, words: readonly string[], requested: boolean): number {
  const write = requested ? system.out : system.err;
  const commands = allCommands(system.manifest(), system.help());
  const groups = commandGroups(system.manifest());
  if (words[0] === 'options') write(commonHelp(system.columns));
  else if (group === 'ryokan' && groups.includes(words[0] ?? '')) {
    return showHelp(system, words[0] as string, words.slice(1), requested);
  } else if (words.length === 0) write(overview(group, groups, commands, system.columns));
  else {
    const name = [group, ...words].join(' ');
    const command = commands.find(
      (candidate) => candidate.spec.words === name || candidate.aliases.includes(name),
    );
    const subcommands = commands.filter((candidate) => candidate.spec.words.startsWith(`${name} `));
    if (command) write(commandHelp(command, system.columns));
    else if (subcommands.length > 0)
      write(`${subcommands.map((subcommand) => synopsis(subcommand.spec)).join('\n')}\n`);
    else throw unknownCommand(system.manifest(), group, words);
  }
  return requested ? exitCode.ok : exitCode.usage;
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

/** Returns the synopsis of the command that caused the usage error. */
function usageHint(error: UsageError, system: System): string {
  if (error.command === undefined) return '';
  const commands = allCommands(system.manifest(), system.help());
  const command = commands.find((candidate) => candidate.spec.words === error.command);
  if (!command) return '';
  const group = error.command.split(' ')[0] ?? '';
  const words = error.command.split(' ').slice(1).join(' ');
  return `USAGE: ${synopsis(command.spec)}\n       '${group} help${words ? ` ${words}` : ''}' shows what it takes.\n`;
}

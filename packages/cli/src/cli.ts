/** Dispatches a command line to the matching command and returns its exit code. */

import { normalizeFlags } from '@ryokan/api/command-line/flags.ts';
import { assertRequiredParams, type ParsedArguments, parseArguments } from './arguments.ts';
import { acceptsGuestName, type CommandSpec, commandOf } from './command.ts';
import { allCommands } from './commands/all-commands.ts';
import { vmidHint } from './commands/everyday/vmid-hint.ts';
import { commandGroups, localCommands } from './commands/local-commands.ts';
import { assertLocalPath, isPveshVerb, parsePvesh, runLs, runPvesh } from './commands/pvesh.ts';
import { pveshCommands, pveshUsage } from './commands/pvesh-help.ts';
import { complete } from './completion.ts';
import { commandNames, expandAbbreviations, unknownCommand } from './discovery/command-names.ts';
import { helpTopic, isHelp, showHelp } from './discovery/show-help.ts';
import { ApiError, errorText, exitCode, exitCodeOf, UsageError } from './errors.ts';
import { synopsis } from './help.ts';
import { type LocalCommand, specOf } from './local-command.ts';
import type { CliMethod } from './manifest.ts';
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
  if (first === undefined && !commandNames(manifest).includes(name)) return showHelp(system, name, [], false);
  if (name === 'pvesh') return pvesh(system, normalizeFlags(words, ['noproxy']), globals);
  const expanded = normalizeAgentCommand(name, expandAbbreviations(manifest, name, words));
  const topic = helpTopic(manifest, name, expanded);
  if (topic) return showHelp(system, name, topic, true);
  const found = findCommand(system, name, expanded);
  return runCommand(system, name, found, [...found.rest, ...globals]).catch((error: unknown) => {
    if (found.local?.errorExitCode === undefined) throw error;
    printError(error, system);
    return found.local.errorExitCode;
  });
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
  return vmid !== undefined && command !== undefined && !isHelp(command) && /^\d+$/.test(vmid)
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
function findCommand(system: System, group: string, words: readonly string[]): ResolvedCommand {
  const manifest = system.manifest();
  for (let count = words.length; count >= 0; count--) {
    const name = [group, ...words.slice(0, count)].join(' ');
    const rest = words.slice(count);
    const local = localCommands.find((candidate) => candidate.spec.words === name);
    if (local) return { spec: specOf(manifest, local), rest, local };
    if (!manifest.commands.includes(name) && !manifest.aliases.includes(name)) continue;
    const method = manifest.methods.find(
      (candidate) => candidate.command === name || candidate.aliases?.includes(name),
    );
    if (method) return { spec: commandOf(manifest, method), rest, method };
  }
  throw unknownCommand(system, group, words);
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
  try {
    if (found.method) return await runMethod(session, found.method, parsed);
    if (!found.local) throw new Error(`command '${found.spec.words}' has nothing to run`);
    assertRequiredParams(found.spec, parsed);
    return await found.local.run(session, parsed);
  } catch (error) {
    if (error instanceof Error && !acceptsGuestName(found.spec))
      error.message = `${error.message.trimEnd()}${await vmidHint(session, parsed)}`;
    throw withDisplayNameHint(error, found.spec, parsed);
  }
}

/** Points to `--display-name` if the API has refused a guest name with characters outside ASCII. */
function withDisplayNameHint(error: unknown, spec: CommandSpec, { params }: ParsedArguments): unknown {
  if (!(error instanceof ApiError) || !('display-name' in spec.params)) return error;
  const { status, message, errors } = error;
  const key = ['name', 'hostname'].find((name) => name in errors && /\P{ASCII}/u.test(String(params[name])));
  if (key === undefined) return error;
  const hint = 'Use a host name such as web-1 here, and --display-name for a name in any language';
  return new ApiError(status, message, { ...errors, [key]: `${errors[key]?.trimEnd()}\n${hint}` });
}

function openSession(system: System, parsed: ParsedArguments, border: boolean): Session {
  const terminal = { unicode: isUtf8(system.env), columns: system.columns };
  // `vzdump` has `quiet` as a parameter of its own.
  const quiet = parsed.params.quiet === '1' ? { quiet: '1' } : {};
  const output = outputOptions({ ...parsed.options, ...quiet }, terminal, border);
  return new Session(system, dataDirOf(system, parsed.options.data), output, parsed.options);
}

async function pvesh(system: System, words: readonly string[], globals: readonly string[]): Promise<number> {
  const expanded = expandAbbreviations(
    system.manifest(),
    'pvesh',
    words.filter((word) => word !== '--noproxy'),
  );
  const topic = helpTopic(system.manifest(), 'pvesh', expanded);
  if (topic)
    return showHelp(
      system,
      'pvesh',
      topic.filter((word) => !word.startsWith('/')),
      true,
    );
  const [verb = '', path, ...rest] = expanded;
  const argv = [...rest, ...globals];
  if (path !== undefined && isHelp(path)) return showHelp(system, 'pvesh', [verb], true);
  const command = pveshCommands.find((candidate) => candidate.spec.words === `pvesh ${verb}`);
  if (!command) throw unknownCommand(system, 'pvesh', [verb]);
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
  const only = parsed.params.command?.toString();
  if (only !== undefined && !isPveshVerb(only))
    throw new UsageError('--command must be get, create, set or delete', command.spec.words);
  const returns = parsed.params.returns === '1';
  system.out(
    pveshUsage(manifest, system.help(), path, { verb: only, returns, verbose, columns: system.columns }),
  );
  return exitCode.ok;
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

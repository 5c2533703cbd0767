/** Types for command tables, and the help text that is generated from a table. */

export interface HelpEntry {
  /**
   * The command line without the program name. It may contain line breaks, which start a continuation line.
   */
  readonly usage: string;
  readonly description: string;
  /** Only a service, the package or the ISO runs this command line, so the list of commands omits it. */
  readonly isInternal?: true;
}

/** Selects the set of Debian packages and build outputs that a command needs. */
export type Installation = 'node' | 'witness';

export interface Command {
  readonly name: string;
  readonly help: readonly HelpEntry[];
  readonly needsRoot?: true;
  /** Returns the exit code. */
  readonly run: (args: string[]) => Promise<number> | number;

  // The remaining fields tell `./ryokan` how to prepare a checkout. The built program ignores them.

  /**
   * Set if the command can set up a fresh machine. Lists the supported architectures. `./ryokan` then checks
   * the machine and may install Node.js.
   */
  readonly setsUp?: ReadonlyArray<'x86_64' | 'aarch64'>;
  /**
   * Set if the command acts on a node that is already running. Such a command uses the existing build even if
   * the sources have changed. The value selects what `./ryokan` does if there is no build: build the program,
   * or report that no node is running.
   */
  readonly ifNotBuilt?: 'build' | 'not-running';
  /**
   * Returns the installation that the command needs, if any. Throws if the arguments are invalid or the
   * machine is unsuitable, so that the user sees the error before the installation starts.
   */
  readonly preflight?: (args: string[]) => Promise<Installation | undefined> | Installation | undefined;
}

/**
 * Groups of commands, in the order in which the help text lists them. The help text puts a blank line between
 * groups.
 */
export type CommandTable = ReadonlyArray<readonly Command[]>;

export const findCommand = (table: CommandTable, name: string): Command | undefined =>
  table.flat().find((command) => command.name === name);

const descriptionIndent = ' '.repeat(29);
const maxLineLength = 120;

/** Lists the commands of a table with their options. `programName` is the name by which the user runs the program. */
export function helpText(table: CommandTable, programName = './ryokan'): string {
  const groups = table.map((group) =>
    group
      .flatMap((command) =>
        command.help.flatMap((entry) => (entry.isInternal ? [] : helpLines(programName, command, entry))),
      )
      .join('\n'),
  );
  return [...groups, 'Add --help to a command to see only its help.'].join('\n\n');
}

export function commandHelpText(command: Command, programName = './ryokan'): string {
  return ['USAGE:', ...command.help.flatMap((entry) => helpLines(programName, command, entry))].join('\n');
}

/** Such a command also accepts `help` as its first argument, which cannot be a name or path there. */
export const hasSubcommands = ({ help }: Command): boolean =>
  help.every(({ usage }) => /^\S+ [a-z]/.test(usage));

export function asksForHelp(command: Command, args: readonly string[]): boolean {
  if (args[0] === 'help' && hasSubcommands(command)) return true;
  const options = args.includes('--') ? args.slice(0, args.indexOf('--')) : args;
  return options.some((word) => ['-h', '-help', '--help'].includes(word));
}

/** The value of RYOKAN_USAGES, from which the command line client suggests and completes these commands. */
export const usageLines = (table: CommandTable): string =>
  table
    .flat()
    .flatMap(({ help }) =>
      help.flatMap(({ usage, isInternal }) => (isInternal ? [] : usage.replaceAll('\n', ' '))),
    )
    .join('\n');

function helpLines(
  programName: string,
  { name, needsRoot }: Command,
  { usage, description }: HelpEntry,
): string[] {
  const program = `  ${needsRoot ? 'sudo ' : ''}${programName} `;
  const argumentIndent = ' '.repeat(program.length + name.length + 1);
  const heading = program + usage.replaceAll('\n', `\n${argumentIndent}`);
  const [first = '', ...rest] = wrap(description, maxLineLength - descriptionIndent.length);
  const start =
    heading.length < descriptionIndent.length - 1
      ? [heading.padEnd(descriptionIndent.length) + first]
      : [heading, descriptionIndent + first];
  return [...start, ...rest.map((line) => descriptionIndent + line)];
}

function wrap(text: string, width: number): string[] {
  const lines: string[] = [];
  for (const word of text.split(' ')) {
    const last = lines.at(-1);
    if (last !== undefined && last.length + 1 + word.length <= width) lines[lines.length - 1] += ` ${word}`;
    else lines.push(word);
  }
  return lines;
}

/**
 * The commands that `ryokan` runs without this client, such as `up`. A checkout has more of them than a package, so
 * the program that starts the client passes their usage lines in RYOKAN_USAGES.
 */
import { filesDirective } from '../completion-scripts.ts';
import type { System } from '../system.ts';

interface ProgramCommand {
  /** Such as `ryokan lab up`. */
  readonly name: string;
  readonly usage: string;
}

export function programCommands({ env }: Pick<System, 'env'>): ProgramCommand[] {
  return (env.RYOKAN_USAGES ?? '').split('\n').flatMap((usage) => {
    const commands: ProgramCommand[] = [];
    let names = ['ryokan'];
    for (const word of usage.split(' ')) {
      const choices = /^\[([a-z][a-z\d|-]*)\]$|^([a-z][a-z\d|-]*)$/.exec(word);
      if (!choices) break;
      names = names.flatMap((name) => (choices[1] ?? word).split('|').map((choice) => `${name} ${choice}`));
      commands.push(...names.map((name) => ({ name, usage })));
    }
    return commands;
  });
}

/** Returns the completions that follow `before`, or undefined if it does not start with such a command. */
export function programCandidates(
  system: Pick<System, 'env'>,
  before: readonly string[],
  current: string,
): string[] | undefined {
  const commands = programCommands(system);
  const line = ['ryokan', ...before, ''].join(' ');
  const matches = commands.filter(({ name }) => line.startsWith(`${name} `));
  if (matches.length === 0) return undefined;
  const longest = Math.max(...matches.map(({ name }) => name.length));
  // A line such as `test ... [--plan]` has options for all subcommands.
  const options = matches
    .filter(({ name, usage }) => name.length === longest || usage.includes(' ... '))
    .flatMap(({ usage }) => [...usage.matchAll(/(--[a-z][a-z\d-]*)(?: ([a-z]+(?:\|[a-z]+)+))?/g)]);
  const words = current.startsWith('-')
    ? [...options.map(([, name = '']) => name), '--help']
    : (options.find(([, name]) => name === before.at(-1))?.[2]?.split('|') ??
      commands.flatMap(({ name }) => (name.startsWith(line) ? name.slice(line.length).split(' ', 1) : [])));
  return words.length > 0 ? [...new Set(words)] : [filesDirective];
}

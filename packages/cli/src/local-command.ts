/** Interface of hand-written commands, which make several API calls or none at all. */
import type { ParsedArguments } from './arguments.ts';
import type { CommandSpec } from './command.ts';
import type { ParamHelp } from './manifest.ts';
import type { Session } from './session.ts';

export interface LocalCommand {
  readonly spec: CommandSpec;
  readonly description: string;
  readonly paramHelp: Readonly<Record<string, ParamHelp>>;
  /** Print the tables of this command without borders. */
  readonly plain?: true;
  /** Runs the command and returns its exit code. */
  readonly run: (session: Session, parsed: ParsedArguments) => Promise<number>;
}

/** Returns the value of a single-valued parameter, or undefined if it was not passed. */
export function singleParam(parsed: ParsedArguments, name: string): string | undefined {
  const value = parsed.params[name];
  return Array.isArray(value) ? value[0] : value;
}

/** Interface of hand-written commands, which make several API calls or none at all. */
import type { ParsedArguments } from './arguments.ts';
import type { CommandSpec } from './command.ts';
import { type CliManifest, type CliMethod, type ParamHelp, paramsOf } from './manifest.ts';
import type { Session } from './session.ts';

export interface LocalCommand {
  readonly spec: CommandSpec;
  readonly description: string;
  readonly paramHelp: Readonly<Record<string, ParamHelp>>;
  /** Adds the parameters of an API method, with their help texts. */
  readonly inherits?: { readonly method: string; readonly except: readonly string[] };
  /** Print the tables of this command without borders. */
  readonly plain?: true;
  /** Replaces the usual exit codes of errors, for a command whose own results use them. */
  readonly errorExitCode?: number;
  /** Runs the command and returns its exit code. */
  readonly run: (session: Session, parsed: ParsedArguments) => Promise<number>;
}

export const inheritedMethod = (manifest: CliManifest, { inherits }: LocalCommand): CliMethod | undefined =>
  inherits && manifest.methods.find(({ id }) => id === inherits.method);

/** Returns the command's spec, including the parameters that it inherits. */
export function specOf(manifest: CliManifest, command: LocalCommand): CommandSpec {
  const { spec, inherits } = command;
  const method = inheritedMethod(manifest, command);
  if (!method) return spec;
  const inherited = Object.entries(paramsOf(manifest, method)).filter(
    ([name]) => !inherits?.except.includes(name),
  );
  return { ...spec, params: { ...Object.fromEntries(inherited), ...spec.params } };
}

/** Returns the value of a single-valued parameter, or undefined if it was not passed. */
export function singleParam(parsed: ParsedArguments, name: string): string | undefined {
  const value = parsed.params[name];
  return Array.isArray(value) ? value[0] : value;
}

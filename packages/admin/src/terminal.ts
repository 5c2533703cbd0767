/** Output and error reporting for commands. Errors are printed as a single line. */
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { type ParseArgsConfig, parseArgs } from 'node:util';
import { RyokanError } from '@ryokan/api/errors.ts';
import { ExecError } from '@ryokan/server/host/process/exec.ts';

/** An error that the user can act on. The message is a single line. */
export class Problem extends Error {
  readonly exitCode: number;
  constructor(message: string, exitCode = 1) {
    super(message);
    this.name = 'Problem';
    this.exitCode = exitCode;
  }
}

/** Root of the checkout. This code runs as dist/scripts/<name>.js, or from its source file in tests. */
export const projectRoot = fileURLToPath(
  new URL(import.meta.url.endsWith('.ts') ? '../../..' : '../..', import.meta.url),
);
export const inProject = (...parts: string[]) => join(projectRoot, ...parts);

export function printLine(line: string): void {
  process.stdout.write(`${line}\n`);
}

/** Prints progress or a hint to stderr, so that the result on stdout can be piped. */
export function note(line: string): void {
  process.stderr.write(`ryokan: ${line}\n`);
}

/** Prints an error and returns the exit code. Only unexpected errors include a stack trace. */
export function report(error: unknown): number {
  if (error instanceof Problem || error instanceof RyokanError || error instanceof ExecError) {
    note(error.message);
    return error instanceof Problem ? error.exitCode : 1;
  }
  note(error instanceof Error ? (error.stack ?? error.message) : String(error));
  return 1;
}

type OptionSpecs = NonNullable<ParseArgsConfig['options']>;

/** Parses `--name value` options strictly. Throws a `Problem` with exit code 2 for an invalid option. */
export function parseOptions<const T extends OptionSpecs>(
  args: readonly string[],
  options: T,
  allowPositionals = false,
) {
  try {
    return parseArgs({ args: [...args], options, strict: true, allowPositionals });
  } catch (error) {
    const text = error instanceof Error ? error.message.split('. ')[0] : String(error);
    throw new Problem(`${text}; './ryokan help' lists the options`, 2);
  }
}

/** Output and error reporting for commands. Errors are printed as a single line. */
import { createInterface } from 'node:readline/promises';
import { type ParseArgsConfig, parseArgs } from 'node:util';
import { normalizeFlags } from '@ryokan/api/command-line/flags.ts';
import { RyokanError } from '@ryokan/api/errors.ts';
import { ryokanCommand } from '@ryokan/server/host/install-layout.ts';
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

export function assertRoot(command: string): void {
  if (process.getuid?.() !== 0)
    throw new Problem(`'${command}' needs root: sudo ${ryokanCommand()} ${command}`);
}

export function printLine(line: string): void {
  process.stdout.write(`${line}\n`);
}

/** Prints progress or a hint to stderr, so that the result on stdout can be piped. */
export function note(line: string): void {
  process.stderr.write(`ryokan: ${line}\n`);
}

/** Ctrl+C and the end of the input count as no. */
export async function askYesOrNo(question: string): Promise<boolean> {
  const terminal = createInterface({ input: process.stdin, output: process.stderr });
  const closed = new Promise<string>((resolve) => terminal.once('close', () => resolve('')));
  const answer = await Promise.race([terminal.question(`${question} [y/N] `).catch(() => ''), closed]);
  terminal.close();
  return /^y(?:es)?$/i.test(answer.trim());
}

/** Runs the main function of a program and sets the exit code from its result or error. */
export function runMain(main: (argv: string[]) => Promise<number>): void {
  // A reader that exits early, as in `ryokan down | head -1`, must not abort the command halfway.
  for (const stream of [process.stdout, process.stderr])
    stream.on('error', (error: NodeJS.ErrnoException) => {
      if (error.code !== 'EPIPE') throw error;
    });
  void main(process.argv.slice(2))
    .catch(report)
    .then((code) => {
      process.exitCode = code;
    });
}

/** Prints an error and returns the exit code. Only unexpected errors include a stack trace. */
function report(error: unknown): number {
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
  const flags = Object.keys(options).filter((name) => options[name]?.type === 'boolean');
  try {
    return parseArgs({ args: normalizeFlags(args, flags), options, strict: true, allowPositionals });
  } catch (error) {
    const text = error instanceof Error ? error.message.split('. ')[0] : String(error);
    throw new Problem(`${text}; --help lists the options`, 2);
  }
}

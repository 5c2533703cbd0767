/** Runs another program in the foreground. */
import type { StdioOptions } from 'node:child_process';
import { exitCode, LocalError } from './errors.ts';

/** Resolves with the program's exit code. */
export async function runProgram(
  program: string,
  args: readonly string[],
  stdio: StdioOptions = 'inherit',
  env = process.env,
): Promise<number> {
  const { spawn } = await import('node:child_process');
  return new Promise((resolve, reject) => {
    const child = spawn(program, args, { stdio, env });
    child.once('error', (cause) =>
      reject(new LocalError(`${program} cannot be run (${cause.message}): is it installed?`, { cause })),
    );
    child.once('exit', (code) => resolve(code ?? exitCode.local));
  });
}

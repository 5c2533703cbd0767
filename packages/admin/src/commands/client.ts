/** Runs the command line client (packages/cli) in this process, so that it owns the terminal and signals. */
import { createRequire } from 'node:module';
import { installedPath } from '@ryokan/server/host/install-layout.ts';

/** Never resolves, because the client sets the exit code itself. The process exits when the client is done. */
export function runClient(args: string[]): Promise<number> {
  const program = installedPath('cli.cjs');
  process.argv = [process.execPath, program, ...args];
  createRequire(program)(program);
  return new Promise(() => {});
}

/**
 * Entry point for all `./ryokan <command>` commands that need Node.js. It is started by the shell script next
 * to package.json.
 */

import { down } from '@ryokan/admin/commands/down.ts';
import { ha } from '@ryokan/admin/commands/ha-simulate.ts';
import { installService } from '@ryokan/admin/commands/install-service.ts';
import { restoreConfigCommand } from '@ryokan/admin/commands/restore-config.ts';
import { restoreNode } from '@ryokan/admin/commands/restore-node.ts';
import { shutdownGuests } from '@ryokan/admin/commands/shutdown-guests.ts';
import { status } from '@ryokan/admin/commands/status.ts';
import { up } from '@ryokan/admin/commands/up.ts';
import { witness } from '@ryokan/admin/commands/witness.ts';
import { lab } from '@ryokan/admin/lab/lab.ts';
import { Problem, report } from '@ryokan/admin/terminal.ts';
import { build } from './build/build.ts';
import { check } from './check/check.ts';
import { writeGenerated } from './generate/generated-files.ts';
import { runBench, runTests } from './test/run-tests.ts';

/** Command handlers by name. Each returns the exit code. */
const commands: Readonly<Record<string, (args: string[]) => Promise<number> | number>> = {
  up,
  down,
  status,
  'restore-config': restoreConfigCommand,
  'restore-node': restoreNode,
  'install-service': installService,
  'shutdown-guests': shutdownGuests,
  witness,
  ha,
  lab,
  check,
  test: runTests,
  bench: runBench,
  generate: writeGenerated,
  build: async () => {
    await build({ force: true });
    return 0;
  },
};

async function main(): Promise<number> {
  const [name = '', ...args] = process.argv.slice(2);
  const command = Object.hasOwn(commands, name) ? commands[name] : undefined;
  if (!command) throw new Problem(`there is no command '${name}'; './ryokan help' lists them`, 2);
  return command(args);
}

main().then(
  (code) => {
    process.exitCode = code;
  },
  (error: unknown) => {
    process.exitCode = report(error);
  },
);

/**
 * Entry point of the parts of `./ryokan` that need Node.js. `develop.js COMMAND ...` runs a development
 * command. `develop.js --prepare COMMAND ...` prepares the checkout for a command of the built program.
 */
import { type Command, type CommandTable, findCommand } from '@ryokan/admin/command.ts';
import { commandTable } from '@ryokan/admin/command-table.ts';
import { Problem, runMain } from '@ryokan/admin/terminal.ts';
import { prepareCheckout } from './build/prepare.ts';
import { developmentCommands } from './command-table.ts';

function requireCommand(table: CommandTable, name = ''): Command {
  const command = findCommand(table, name);
  if (!command) throw new Problem(`there is no command '${name}'; './ryokan help' lists them`, 2);
  return command;
}

runMain(async ([first, ...rest]) => {
  if (first !== '--prepare') return requireCommand(developmentCommands, first).run(rest);
  const [name, ...args] = rest;
  await prepareCheckout(await requireCommand(commandTable, name).preflight?.(args));
  return 0;
});

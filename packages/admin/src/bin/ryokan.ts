/** Entry point of the `ryokan` program, which ryokan.sh starts. It never installs or builds anything. */

import { asksForHelp, commandHelpText, findCommand, helpText, usageLines } from '../command.ts';
import { clientCommand, commandTable } from '../command-table.ts';
import { overviewText } from '../overview.ts';
import { assertRoot, printLine, runMain } from '../terminal.ts';

function showHelp(text: string): number {
  printLine(text);
  return 0;
}

runMain(async (argv) => {
  const isHelp = ['help', '-h', '-help', '--help'].includes(argv[0] ?? 'help');
  const [name = '', ...args] = isHelp ? argv.slice(1) : argv;
  if (isHelp && /^(-|$)/.test(name)) return showHelp(overviewText({ isCheckout: false }));
  if (isHelp && name === 'all') {
    printLine(`${helpText(commandTable, 'ryokan')}\n`);
    return clientCommand.run(['help']);
  }
  if (isHelp && name === 'develop')
    return showHelp(
      "The commands for building and testing are part of a checkout: run './ryokan help develop' there.",
    );
  const command = findCommand(commandTable, name);
  if (!command || command === clientCommand) {
    process.env.RYOKAN_USAGES = usageLines(commandTable);
    return clientCommand.run([...(isHelp ? ['help'] : []), ...(command ? [] : [name]), ...args]);
  }
  if (isHelp || asksForHelp(command, args)) return showHelp(commandHelpText(command, 'ryokan'));
  if (command.needsRoot) assertRoot(name);
  return command.run(args);
});

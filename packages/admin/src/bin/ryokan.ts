/** Entry point of the `ryokan` program, which ryokan.sh starts. It never installs or builds anything. */
import { ryokanCommand } from '@ryokan/server/host/install-layout.ts';
import { findCommand, helpText } from '../command.ts';
import { clientCommand, commandTable } from '../command-table.ts';
import { Problem, printLine, runMain } from '../terminal.ts';

function showHelp(): number {
  printLine(helpText(commandTable, 'ryokan'));
  return 0;
}

runMain(async (argv) => {
  const [name = 'help', ...args] = argv;
  if (['help', '-h', '--help'].includes(name)) return showHelp();
  const command = findCommand(commandTable, name);
  if (!command) return clientCommand.run(argv);
  if (command !== clientCommand && args.includes('--help')) return showHelp();
  if (command.needsRoot && process.getuid?.() !== 0)
    throw new Problem(`'${name}' needs root: sudo ${ryokanCommand()} ${name}`);
  return command.run(args);
});

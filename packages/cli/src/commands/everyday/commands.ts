/** The everyday commands. They take a name or a VMID, for both guest types and on any node. */

import type { LocalCommand } from '../../local-command.ts';
import { applyCommand } from '../stacks/apply.ts';
import { applicationCommands } from './application.ts';
import { consoleCommand } from './console.ts';
import { cpCommand } from './copy/cp.ts';
import { execCommand } from './exec.ts';
import { listCommand } from './list.ts';
import { powerCommands } from './power.ts';
import { protectCommands } from './protect.ts';
import { removeCommand } from './remove.ts';
import { restoreCommand } from './restore.ts';
import { sshCommand } from './ssh.ts';
import { topCommand } from './top.ts';
import { withTrashList, withTrashRemoval, withTrashRestore } from './trash.ts';
import { undoCommands } from './undo.ts';
import { updateCommands } from './updates.ts';

export const everydayCommands: readonly LocalCommand[] = [
  withTrashList(listCommand),
  topCommand,
  ...powerCommands,
  sshCommand,
  execCommand,
  cpCommand,
  consoleCommand,
  ...applicationCommands,
  applyCommand,
  ...updateCommands,
  ...protectCommands,
  withTrashRestore(restoreCommand),
  withTrashRemoval(removeCommand),
  ...undoCommands,
];

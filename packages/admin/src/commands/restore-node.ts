/**
 * Implements `./ryokan restore-node`, which recreates a node from the encrypted copy that is stored next to
 * its backups.
 */
import { existsSync } from 'node:fs';
import { resolve } from 'node:path';
import { createInterface } from 'node:readline/promises';
import { messageOf } from '@ryokan/api/errors.ts';
import { restoreLoginKeys } from '@ryokan/server/backup/keep/node-config/login-keys.ts';
import {
  copyForKey,
  hasHadGuests,
  isNodeFolder,
  newerCopies,
  restoreNodeCopy,
} from '@ryokan/server/backup/keep/node-config/restore-copy.ts';
import { runningVmids } from '@ryokan/server/guests/running.ts';
import { readDirOrEmpty } from '@ryokan/server/host/files.ts';
import { clusterFiles, type DataPaths } from '@ryokan/server/host/paths.ts';
import { startCommand, stopNode } from '../node-service.ts';
import { pathsOf } from '../node-settings.ts';
import { note, Problem, parseOptions, printLine } from '../terminal.ts';
import { outdatedGuestsWarning } from './restore-config.ts';

export async function restoreNode(args: string[]): Promise<number> {
  const { values, positionals } = parseOptions(
    args,
    { data: { type: 'string' }, force: { type: 'boolean' } },
    true,
  );
  const [copy] = positionals;
  if (copy === undefined || positionals.length > 1)
    throw new Problem('name one file, such as /mnt/backup/dump/ryokan-node-pve1.sealed', 2);
  if (!existsSync(copy))
    throw new Problem(`${copy} does not exist. Check that the backup storage is mounted`);
  const paths = pathsOf(values.data);
  const { root } = paths;
  assertReplaceable(paths, values.force === true);
  for (const name of newerCopies(copy))
    note(`${name} is newer. Unless it is from a drill, press Ctrl+C and restore that file instead.`);
  note('enter the node recovery key:');
  // Read the key from stdin, because arguments are visible in the process list.
  const input = createInterface({ input: process.stdin });
  const { value: key = '' } = await input[Symbol.asyncIterator]().next();
  input.close();
  const file = copyForKey(copy, String(key));
  if (file !== copy) note(`${copy} is from a later installation. Restoring ${file}, which this key opens.`);
  const replaced = await restoreNodeCopy(resolve(file), String(key), root, () => stopNode(paths));
  if (replaced) printLine(`stopped the node that was here, and moved its configuration to ${replaced}`);
  printLine(`restored the node's configuration and keys to ${root}`);
  try {
    for (const path of await restoreLoginKeys(root)) printLine(`restored the SSH key ${path}`);
  } catch (error) {
    note(`warning: the SSH key stays in ${root}/machine/ssh. Move it to ~/.ssh: ${messageOf(error)}`);
  }
  printLine(`Settings of the old machine, such as its network, are in ${root}/machine.`);
  printLine(outdatedGuestsWarning);
  printLine(
    "Guests with disks on shared storages no longer start at boot. Once the original node is off for good, set their option 'onboot' again.",
  );
  printLine(
    "Retention keeps the backups of the original node. If that node is lost, adopt them with 'pvesm adopt-backups'.",
  );
  printLine(
    `Start the node with '${startCommand(paths)}', then restore the guests from their backups with 'vzdump restore-missing'.`,
  );
  return 0;
}

/** Every installation creates a node, so an unused one is replaced without a question. */
function assertReplaceable(paths: DataPaths, force: boolean): void {
  const { root } = paths;
  if (!isNodeFolder(root) && readDirOrEmpty(root).some((name) => name !== 'lost+found'))
    throw new Problem(`${root} is not empty. Choose another folder with --data, or move it away first`);
  if (existsSync(clusterFiles(paths).cert))
    throw new Problem(
      `the node in ${root} is a member of a cluster. Run 'pvecm leave' first, or choose another folder with --data`,
    );
  const running = runningVmids(paths);
  if (running.length > 0)
    throw new Problem(
      `guests are running (${running.join(' ')}). Shut them down first with 'ryokan down --guests'`,
    );
  if (!force && hasHadGuests(paths))
    throw new Problem(
      `the node in ${root} has or had guests. Add --force to replace its configuration, or choose another folder with --data`,
    );
}

/** Implements `./ryokan restore-config`, which replaces the config store with a backup. */
import { existsSync, statSync } from 'node:fs';
import { resolve } from 'node:path';
import {
  type ConfigBackup,
  configBackups,
  markForCluster,
  removeClusterMark,
  replacedByRestore,
  restoreConfig,
  timeText,
} from '@ryokan/server/config-store/backup-files.ts';
import { clusterFiles } from '@ryokan/server/host/paths.ts';
import { serviceOf, startCommand } from '../node-service.ts';
import { pathsOf, runningDaemon } from '../node-settings.ts';
import { Problem, parseOptions, printLine } from '../terminal.ts';

export const outdatedGuestsWarning =
  'Check each guest before you start or destroy it. Its configuration may name an outdated disk or the disk of a newer guest, or the guest may have moved to another cluster.';

export async function restoreConfigCommand(args: string[]): Promise<number> {
  const { values, positionals } = parseOptions(
    args,
    { data: { type: 'string' }, list: { type: 'boolean' }, cluster: { type: 'boolean' } },
    true,
  );
  if (positionals.length > 1) throw new Problem('only one backup can be restored', 2);
  const paths = pathsOf(values.data);
  const backups = configBackups(paths.configBackups);
  if (values.list) {
    for (const backup of backups) printLine(describe(backup));
    if (backups.length === 0) printLine(`no backups in ${paths.configBackups}`);
    return 0;
  }
  const daemon = runningDaemon(paths);
  if (daemon) {
    throw new Problem(`a node runs on ${paths.root} (pid ${daemon.pid}); stop it with 'ryokan down' first`);
  }
  const [named] = positionals;
  const chosen = named === undefined ? backups[0]?.path : resolve(named);
  if (chosen === undefined) throw new Problem(`there are no backups in ${paths.configBackups}`);
  if (!existsSync(chosen) || !statSync(chosen).isFile())
    throw new Problem(`${chosen} is not a file; give a full path from 'ryokan restore-config --list'`);
  // A service that keeps failing would start the node before the restore is complete.
  await serviceOf(paths)?.stop();
  const replaced = await restoreConfig(paths, chosen);
  // An earlier restore may not have been applied yet. Its mark names the cluster's present config.
  const present = replacedByRestore(paths) ?? replaced;
  if (!values.cluster) await removeClusterMark(paths);
  printLine(`restored ${paths.configDb} from ${chosen}`);
  if (replaced) printLine(`the file that was there is now ${replaced}`);
  if (existsSync(clusterFiles(paths).cert) && !values.cluster) {
    printLine(
      'The node catches up with its cluster when it starts. To take the whole cluster back, add --cluster.',
    );
  } else {
    if (values.cluster) {
      await markForCluster(paths, present);
      printLine(
        'When this node starts, the other nodes of the cluster follow it and drop their own configuration. Guests stay on the nodes that have them now.',
      );
    }
    printLine(
      'Changes since that backup are gone: guests made later have their disks, but no configuration.',
    );
    printLine(
      'Guests whose disks have moved since, or that have reused a VMID, keep their present configuration, unless the previous file is missing or damaged.',
    );
    printLine(`In that case: ${outdatedGuestsWarning}`);
  }
  printLine(`Start the node with '${startCommand(paths)}'.`);
  return 0;
}

const describe = ({ path, time, reason }: ConfigBackup): string =>
  `${timeText(time)}  ${reason.padEnd(7)}  ${path}`;

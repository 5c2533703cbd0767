/** Implements `ryokan rename-node`. */
import { existsSync } from 'node:fs';
import { runningVmids } from '@ryokan/server/guests/running.ts';
import { renameNode } from '@ryokan/server/node/rename.ts';
import { serviceOf, startCommand } from '../node-service.ts';
import { decideSettings, pathsOf, runningDaemon, storedSettings } from '../node-settings.ts';
import { Problem, parseOptions, printLine } from '../terminal.ts';

export async function renameNodeCommand(args: string[]): Promise<number> {
  const { values, positionals } = parseOptions(args, { data: { type: 'string' } }, true);
  const [name] = positionals;
  if (name === undefined || positionals.length > 1) throw new Problem("use 'ryokan rename-node NAME'", 2);
  const { node } = decideSettings({ node: name }, undefined);
  const paths = pathsOf(values.data);
  const former = storedSettings(paths)?.node;
  if (typeof former !== 'string' || !existsSync(paths.configDb))
    throw new Problem(`there is no node at ${paths.root}`);
  if (runningDaemon(paths) || runningVmids(paths).length > 0)
    throw new Problem("the node or its guests are running; stop them with 'ryokan down --guests' first");
  // A service that keeps failing would start the node before the rename is complete.
  await serviceOf(paths)?.stop();
  await renameNode(paths, former, node);
  printLine(`The node is now named '${node}'. Start it with '${startCommand(paths)}'.`);
  return 0;
}

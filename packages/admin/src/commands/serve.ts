/** Implements `ryokan serve`, the command of ryokan.service. Unlike `up`, it does not create a missing node. */
import { existsSync } from 'node:fs';
import { rm } from 'node:fs/promises';
import { firstStartMarker, pathsOf, runningDaemon, storedSettings } from '../node-settings.ts';
import { pinInstalledBuild } from '../pinned-build.ts';
import { stopDaemon } from '../stop-daemon.ts';
import { note, Problem, parseOptions } from '../terminal.ts';
import { checkUp, startNode } from './up.ts';

export async function serve(args: string[]): Promise<number> {
  const paths = pathsOf(parseOptions(args, { data: { type: 'string' } }).values.data);
  const isFirstStart = existsSync(firstStartMarker);
  if (storedSettings(paths) === undefined && !isFirstStart) {
    throw new Problem(
      `${paths.root} contains no node; is its file system mounted? To create a new, empty node there, run 'ryokan install-service --data ${paths.root}'`,
    );
  }
  // A running daemon is stopped only when its successor is ready to start.
  const plan = await checkUp(['--data', paths.root], [paths]);
  const build = await pinInstalledBuild();
  const daemon = runningDaemon(paths);
  if (daemon) {
    note(`replacing the daemon that runs outside the service (pid ${daemon.pid}); guests keep running`);
    await stopDaemon(daemon);
  }
  const code = await startNode(plan, async () => build);
  if (isFirstStart) await rm(firstStartMarker);
  return code;
}

/**
 * Implements `ryokan install-service`, which sets up the node and runs it as a systemd service. The options are
 * stored in the data folder, as `up` stores them, so the units only need to know that folder.
 */
import { rm } from 'node:fs/promises';
import { runningVmids } from '@ryokan/server/guests/running.ts';
import { isPackaged } from '@ryokan/server/host/install-layout.ts';
import { ownsMachine } from '@ryokan/server/host/node-settings.ts';
import { run } from '@ryokan/server/host/process/exec.ts';
import { handOverNatBridge } from '@ryokan/server/network/nat-bridge.ts';
import { commandPaths } from '../command-links.ts';
import { stopNode } from '../node-service.ts';
import { firstStartMarker, pathsOf, readReady, runningDaemon } from '../node-settings.ts';
import { oldUnitDataDir, removeOldLinks } from '../old-service.ts';
import { pinInstalledBuild } from '../pinned-build.ts';
import { removeShutdownUnit } from '../shutdown-unit.ts';
import {
  installedUnits,
  isSystemdRunning,
  nodeUnits,
  serviceDataDir,
  writeDataDropIns,
  writeUnit,
} from '../systemd.ts';
import { Problem } from '../terminal.ts';
import { checkUp, ensureBridge, printLoginHelp, setUpNode, upOptions } from './up.ts';

/** Throws if the service cannot be installed with these arguments. */
export async function checkInstallService(args: readonly string[]) {
  if (upOptions(args).detach) throw new Problem('a service does not take --detach', 2);
  if (upOptions(args).demo)
    throw new Problem("a service does not take --demo; install it, and then run 'up --demo'", 2);
  if (!isSystemdRunning()) throw new Problem("systemd does not run this machine; use 'ryokan up --detach'");
  return checkServiceNode(args, oldUnitDataDir() ?? serviceDataDir());
}

/**
 * Throws if the service, which uses `currentDataDir`, cannot run the node that `args` describe. In the result,
 * `former` is the node that the service leaves, if any.
 */
export async function checkServiceNode(args: readonly string[], currentDataDir: string | undefined) {
  const { data } = upOptions(args);
  const paths = pathsOf(data);
  const current = pathsOf(currentDataDir ?? paths.root);
  const former = current.root === paths.root ? undefined : current;
  if (former && data === undefined && !process.env.RYOKAN_DATA) {
    throw new Problem(
      `the service runs the node in ${former.root}; add '--data ${former.root}', or name another folder with --data to switch to the node there`,
    );
  }
  // The service shuts down only the guests of its own node, so the next reboot would kill these.
  const guests = former ? runningVmids(former) : [];
  if (guests.length > 0) {
    throw new Problem(
      `the service cannot leave ${current.root} while guests run there (${guests.join(' ')}); shut them down with 'ryokan shutdown-guests --data ${current.root}'`,
    );
  }
  return { ...(await checkUp(args, [paths, current])), former };
}

export async function installService(args: string[]): Promise<number> {
  const plan = await checkInstallService(args);
  const { options, paths, former } = plan;
  // Only a node with the default data folder gets new links.
  if (ownsMachine(paths)) removeOldLinks(commandPaths());
  await setUpNode(plan);
  await rm(firstStartMarker, { force: true });
  if (!isPackaged()) for (const name of installedUnits) await writeUnit(name);
  await writeDataDropIns(paths.root);
  await removeShutdownUnit(paths);
  await run('systemctl', ['daemon-reload']);
  await run('systemctl', ['enable', ...nodeUnits]);
  await pinInstalledBuild();
  try {
    // A running daemon would repair its NAT bridge while the bridge is being changed.
    if (former || options['with-nat-bridge']) await stopNode(paths);
    if (former) {
      // The former node may run outside the service and hold the port.
      await stopNode(former);
      await handOverNatBridge({ paths: former }, { paths });
    }
    if (options['with-nat-bridge']) await ensureBridge(paths);
  } finally {
    // Returns when the node is ready. The service replaces a node that `up` has started.
    await run('systemctl', ['restart', 'ryokan.service']).catch(() => undefined);
  }
  const daemon = runningDaemon(paths);
  const ready = daemon && readReady(paths, daemon.pid);
  const { code } = await run('systemctl', ['is-active', '--quiet', 'ryokan.service'], { okCodes: [0, 3] });
  if (!ready || code !== 0)
    throw new Problem("the service is installed but did not start; 'journalctl -u ryokan' shows why");
  printLoginHelp(paths, ready);
  return 0;
}

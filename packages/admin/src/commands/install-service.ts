/**
 * Implements `ryokan install-service`, which sets up the node and runs it as a systemd service. The options are
 * stored in the data folder, as `up` stores them, so the units only need to know that folder.
 */
import { rm } from 'node:fs/promises';
import { isPackaged } from '@ryokan/server/host/install-layout.ts';
import { run } from '@ryokan/server/host/process/exec.ts';
import { firstStartMarker, readReady, runningDaemon } from '../node-settings.ts';
import { isSystemdRunning, nodeUnits, writeDataDropIns, writeUnit } from '../systemd.ts';
import { Problem } from '../terminal.ts';
import { checkUp, printLoginHelp, setUpNode, upOptions } from './up.ts';

/** Throws if the service cannot be installed with these arguments. */
export async function checkInstallService(args: readonly string[]) {
  if (upOptions(args).detach) throw new Problem('a service does not take --detach', 2);
  if (!isSystemdRunning()) throw new Problem("systemd does not run this machine; use 'ryokan up --detach'");
  return checkUp(args, { mayBeRunning: true });
}

export async function installService(args: string[]): Promise<number> {
  const plan = await checkInstallService(args);
  const { paths } = plan;
  await setUpNode(plan);
  await rm(firstStartMarker, { force: true });
  if (!isPackaged()) for (const name of nodeUnits) await writeUnit(name);
  await writeDataDropIns(paths.root);
  await run('systemctl', ['daemon-reload']);
  await run('systemctl', ['enable', ...nodeUnits]);
  // Returns when the node is ready. The service replaces a node that `up` has started.
  await run('systemctl', ['restart', 'ryokan.service']).catch(() => undefined);
  const daemon = runningDaemon(paths);
  const ready = daemon && readReady(paths, daemon.pid);
  const { code } = await run('systemctl', ['is-active', '--quiet', 'ryokan.service'], { okCodes: [0, 3] });
  if (!ready || code !== 0)
    throw new Problem("the service is installed but did not start; 'journalctl -u ryokan' shows why");
  printLoginHelp(paths, ready);
  return 0;
}

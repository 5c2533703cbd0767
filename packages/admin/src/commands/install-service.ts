/**
 * Implements `./ryokan install-service`, which installs systemd units that start the node at boot and shut
 * down guests before the machine goes down.
 */
import { run } from '@ryokan/server/host/process/exec.ts';
import { linkCommands } from '../command-links.ts';
import { pathsOf } from '../node-settings.ts';
import { isSystemdRunning, writeUnit } from '../systemd.ts';
import { Problem, printLine } from '../terminal.ts';
import { upOptions } from './up.ts';

/** Throws if the service cannot be installed with these arguments. Otherwise returns the parsed options. */
export function checkInstallService(args: readonly string[]) {
  const options = upOptions(args);
  if (options.detach) throw new Problem('a service does not take --detach', 2);
  if (!isSystemdRunning()) throw new Problem("systemd does not run this machine; use './ryokan up --detach'");
  return options;
}

export async function installService(args: string[]): Promise<number> {
  const options = checkInstallService(args);
  const paths = pathsOf(options.data);
  const data = ['--data', paths.root];
  const settings = (['listen', 'port', 'node', 'watchdog'] as const).flatMap((name) => {
    const value = options[name];
    return value === undefined ? [] : [`--${name}`, value];
  });
  const unit = await writeUnit('ryokan.service', [...data, ...settings]);
  await writeUnit('ryokan-guests.service', data);
  linkCommands(paths);
  await run('systemctl', ['daemon-reload']);
  await run('systemctl', ['enable', 'ryokan.service', 'ryokan-guests.service']);
  printLine(
    `wrote ${unit} and ryokan-guests.service, which shuts guests down with the machine; 'systemctl start ryokan' starts it now, 'journalctl -u ryokan' shows its log`,
  );
  return 0;
}

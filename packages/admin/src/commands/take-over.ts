/**
 * Implements `ryokan take-over`, which the Debian package runs when it is installed. It removes the units and
 * command links of a checkout, because they would hide those of the package. It needs no running systemd.
 */
import { lstatSync } from 'node:fs';
import { rm, symlink } from 'node:fs/promises';
import { join } from 'node:path';
import { readTextIfPresent } from '@ryokan/server/host/files.ts';
import { isPackaged } from '@ryokan/server/host/install-layout.ts';
import { commandPaths, unlinkCommands } from '../command-links.ts';
import { pathsOf } from '../node-settings.ts';
import { oldUnitDataDir, removeOldLinks } from '../old-service.ts';
import { pinInstalledBuild } from '../pinned-build.ts';
import { removeShutdownUnit } from '../shutdown-unit.ts';
import {
  installedUnits,
  isSystemdRunning,
  packageUnitFolder,
  serviceDataDir,
  unitFolder,
  writeDataDropIns,
} from '../systemd.ts';
import { note, Problem, parseOptions } from '../terminal.ts';

export async function takeOver(args: string[]): Promise<number> {
  parseOptions(args, {});
  if (!isPackaged()) throw new Problem("only the Debian package runs 'take-over'");
  removeOldLinks(commandPaths());
  unlinkCommands();
  await replaceCheckoutUnits(unitFolder);
  await removeShutdownUnit(pathsOf(serviceDataDir()));
  // The package restarts the service next.
  if (isSystemdRunning()) await pinInstalledBuild();
  return 0;
}

/** Removes the units of a checkout from `folder`. A unit that was enabled stays enabled. */
export async function replaceCheckoutUnits(folder: string): Promise<void> {
  for (const name of installedUnits) {
    const path = join(folder, name);
    const unit = readTextIfPresent(path);
    // A unit that the administrator wrote is a deliberate override.
    if (unit === undefined || !/^# Written by '(?:\.\/)?ryokan install-service'/.test(unit)) continue;
    const dataDir = oldUnitDataDir(path);
    if (dataDir !== undefined) await writeDataDropIns(pathsOf(dataDir).root);
    // If the package was installed before, deb-systemd-helper takes a missing link to mean that the
    // administrator has disabled the unit.
    const link = join(folder, 'multi-user.target.wants', name);
    if (lstatSync(link, { throwIfNoEntry: false })) {
      await rm(link);
      await symlink(join(packageUnitFolder, name), link);
    }
    await rm(path);
    note(`replaced ${path} with the unit of the package`);
  }
}

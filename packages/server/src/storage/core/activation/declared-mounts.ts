/** Finds the file system that a folder should be on according to the machine's configuration and the node's records. */
import { join, resolve } from 'node:path';
import { readDirOrEmpty, readTextIfPresent } from '../../../host/files.ts';
import { readMounts, unescapeField } from '../../../host/mount-table.ts';
import { resolveRealPath } from '../config/allowed-directories.ts';
import { isWithin } from '../config/relative-paths.ts';
import { storageStateFolder } from '../driver-host.ts';
import { recordedMountPoints } from './file-system-record.ts';

/** Paths in the copy of a node's configuration, and in the data directory of a restored node. */
export const savedFstab = 'machine/_etc_fstab';
export const savedMountPoints = 'machine/mount-points';

const matchesIn = (file: string, pattern: RegExp): string[] =>
  [...(readTextIfPresent(file) ?? '').matchAll(pattern)].map(([, point = '']) => resolve(point.trim()));

const pointsInFstab = (file: string): string[] =>
  matchesIn(file, /^[ \t]*[^#\s]\S*[ \t]+(\/\S*)/gm).map(unescapeField);

/**
 * Returns the mount points that this machine declares, those at which the node has found a storage, and those of the
 * machine that `restore-node` has replaced.
 */
function declaredMountPoints(dataFolder: string, hostRoot: string): string[] {
  const units = join(hostRoot, 'etc/systemd/system');
  return [
    ...pointsInFstab(join(hostRoot, 'etc/fstab')),
    ...readDirOrEmpty(units)
      .filter((name) => name.endsWith('.mount'))
      .flatMap((name) => matchesIn(join(units, name), /^[ \t]*Where[ \t]*=[ \t]*(\/.*)/gm)),
    ...recordedMountPoints(storageStateFolder({ root: dataFolder })),
    ...pointsInFstab(join(dataFolder, savedFstab)),
    ...matchesIn(join(dataFolder, savedMountPoints), /^(\/.*)/gm),
  ];
}

/** Returns a declared mount point at or above `path` at which nothing is mounted. Tests pass their own `hostRoot`. */
export async function findUnmountedPoint(
  path: string,
  dataFolder: string,
  hostRoot = '/',
): Promise<string | undefined> {
  const real = (folder: string) => resolveRealPath(folder).catch(() => folder);
  const [folder, realDataFolder] = [await real(path), await real(dataFolder)];
  const mounted = (await readMounts()).filter(({ point }) => isWithin(folder, point));
  for (const declared of declaredMountPoints(dataFolder, hostRoot)) {
    const point = isWithin(path, declared) ? await real(declared) : declared;
    // A new machine may divide its system disk differently.
    if (!isWithin(folder, point) || isWithin(realDataFolder, point)) continue;
    if (!mounted.some((mount) => isWithin(mount.point, point))) return point;
  }
  return undefined;
}

/** Recognizes a folder storage that looks empty only because its file system is not mounted. */
import { join, resolve } from 'node:path';
import { msg, type Text } from '@ryokan/api/text.ts';
import type { GuestServices } from '../../../guests/core/guest-services.ts';
import { readDirOrEmpty, readTextIfPresent } from '../../../host/files.ts';
import { readMounts, unescapeField } from '../../../host/mount-table.ts';
import { realPathWithoutBlocking } from '../../../storage/core/activation/network-paths.ts';
import { isWithin } from '../../../storage/core/config/relative-paths.ts';
import { savedFstab, savedMountPoints } from '../../keep/node-config/node-copy.ts';

const matchesIn = (file: string, pattern: RegExp): string[] =>
  [...(readTextIfPresent(file) ?? '').matchAll(pattern)].map(([, point = '']) => resolve(point.trim()));

const pointsInFstab = (file: string): string[] =>
  matchesIn(file, /^[ \t]*[^#\s]\S*[ \t]+(\/\S*)/gm).map(unescapeField);

/** Returns the mount points that this machine declares, and those of the machine that `restore-node` has replaced. */
function expectedMountPoints(dataFolder: string, hostRoot: string): string[] {
  const units = join(hostRoot, 'etc/systemd/system');
  return [
    ...pointsInFstab(join(hostRoot, 'etc/fstab')),
    ...readDirOrEmpty(units)
      .filter((name) => name.endsWith('.mount'))
      .flatMap((name) => matchesIn(join(units, name), /^[ \t]*Where[ \t]*=[ \t]*(\/.*)/gm)),
    ...pointsInFstab(join(dataFolder, savedFstab)),
    ...matchesIn(join(dataFolder, savedMountPoints), /^(\/.*)/gm),
  ];
}

/** Describes the mount that a storage lacks, if any. Tests pass their own `hostRoot`. */
export async function findAbsentMount(
  { storage: storages, paths }: Pick<GuestServices, 'storage' | 'paths'>,
  storage: string,
  hostRoot = '/',
): Promise<Text | undefined> {
  const path = storages.configs().find((config) => config.storage === storage)?.properties.path;
  if (path === undefined) return undefined;
  const real = (folder: string) => realPathWithoutBlocking(folder).catch(() => folder);
  const images = join(await real(path), 'images');
  const dataFolder = await real(paths.root);
  const mounted = (await readMounts()).filter(({ point }) => isWithin(images, point));
  for (const expected of expectedMountPoints(paths.root, hostRoot)) {
    const point = isWithin(path, expected) ? await real(expected) : expected;
    // A new machine may divide its system disk differently.
    if (!isWithin(images, point) || isWithin(dataFolder, point)) continue;
    if (!mounted.some((mount) => isWithin(mount.point, point)))
      return msg`[diskRecovery.notMounted] Storage '${storage}' belongs on a file system at ${point}, but nothing is mounted there.`;
  }
  return undefined;
}

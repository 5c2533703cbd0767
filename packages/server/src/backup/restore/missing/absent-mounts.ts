/** Recognizes a folder storage that looks empty only because its file system is not mounted. */
import { join } from 'node:path';
import { msg, type Text } from '@ryokan/api/text.ts';
import type { GuestServices } from '../../../guests/core/guest-services.ts';
import { findUnmountedPoint } from '../../../storage/core/activation/declared-mounts.ts';

/** Describes the mount that a storage lacks, if any. Tests pass their own `hostRoot`. */
export async function findAbsentMount(
  { storage: storages, paths }: Pick<GuestServices, 'storage' | 'paths'>,
  storage: string,
  hostRoot = '/',
): Promise<Text | undefined> {
  const path = storages.configs().find((config) => config.storage === storage)?.properties.path;
  const point = path && (await findUnmountedPoint(join(path, 'images'), paths.root, hostRoot));
  if (!point) return undefined;
  return msg`[diskRecovery.notMounted] Storage '${storage}' belongs on a file system at ${point}, but nothing is mounted there.`;
}

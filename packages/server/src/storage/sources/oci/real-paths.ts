/**
 * Finds where paths of an image lead through its symbolic links. The results are cached, because finding them reads
 * every layer. Writers take no lock, because a lost entry costs only that time.
 */
import { createHash } from 'node:crypto';
import { join } from 'node:path';
import { Type } from '@ryokan/api/schema/types.ts';
import type { DataPaths } from '../../../host/paths.ts';
import { defineStateFile } from '../../../host/records/state-file.ts';
import { defaultMaxEntries, type OpenImage } from './image.ts';

interface Entry {
  readonly key: string;
  readonly paths: readonly (string | null)[];
}

const maxEntries = 100;

const file = defineStateFile<Entry[], DataPaths>({
  path: ({ run }) => join(run, 'image-paths.json'),
  schema: Type.Array(Type.Object({ key: Type.String(), paths: Type.Array(Type.Unknown()) })),
  onDamage: 'reset',
});

/** Returns null for a path at which nothing of its kind can be mounted. `identity` comes from `archiveIdentity`. */
export async function realPathsIn(
  dataPaths: DataPaths,
  { identity, readTree }: Pick<OpenImage, 'readTree'> & { readonly identity: string },
  wanted: readonly { readonly path: string; readonly isFile: boolean }[],
): Promise<Entry['paths']> {
  const key = createHash('sha256')
    .update(JSON.stringify([identity, wanted]))
    .digest('hex');
  const entries = file.read(dataPaths) ?? [];
  const known = entries.find((entry) => entry.key === key);
  if (known) return known.paths;
  const tree = await readTree({ maxEntries: defaultMaxEntries, verifies: false });
  const paths = wanted.map(
    ({ path, isFile }) => (isFile ? tree.realFile(path) : tree.realFolder(path)) ?? null,
  );
  // A full disk must not fail a launch.
  await file.write(dataPaths, [...entries, { key, paths }].slice(-maxEntries)).catch(() => {});
  return paths;
}

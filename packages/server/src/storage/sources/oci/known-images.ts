/**
 * Remembers which image a digest of a registry stands for, so that a check needs no manifest. A digest is a hash of
 * the content, so an entry is never outdated. Writers take no lock, because a lost entry costs only one request.
 */
import { join } from 'node:path';
import { Type } from '@ryokan/api/schema/types.ts';
import type { DataPaths } from '../../../host/paths.ts';
import { defineStateFile } from '../../../host/records/state-file.ts';

export interface KnownImage {
  /** Digest of the manifest for this node. */
  readonly digest: string;
  /** Digest of the index that lists the manifest. */
  readonly indexDigest?: string | undefined;
  readonly id?: string | undefined;
}

const maxEntries = 2000;

const file = defineStateFile<KnownImage[], DataPaths>({
  path: ({ root }) => join(root, 'known-images.json'),
  schema: Type.Array(Type.Object({ digest: Type.String() })),
  onDamage: 'reset',
});

export const knownImages = (paths: DataPaths): KnownImage[] => file.read(paths) ?? [];

export async function rememberImage(
  paths: DataPaths,
  { digest, indexDigest, id }: KnownImage,
): Promise<void> {
  const others = knownImages(paths).filter(
    (other) => other.digest !== digest || other.indexDigest !== indexDigest,
  );
  // A full disk must not fail a pull or a check.
  await file.write(paths, [...others, { digest, indexDigest, id }].slice(-maxEntries)).catch(() => {});
}

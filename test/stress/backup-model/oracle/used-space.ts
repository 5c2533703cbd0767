/** Checks that a datastore takes no more space than its backups need. */
import { lstatSync, readdirSync } from 'node:fs';
import { dirname, join } from 'node:path';
import type { DatastoreReader } from './datastore.ts';

/** Covers markers, logs and a few empty directories. */
const slackBytes = 512 * 1024;

/** A verification sets corrupt chunks aside, and they are never deleted. */
const isQuarantined = (path: string) => path.endsWith('.0.bad');
const isNodeCopy = (path: string) => path.endsWith('.sealed');

/** Throws if an unreferenced chunk is left, or if other leftovers exceed the slack. Returns the needed bytes. */
export function assertOnlyNeededSpace(root: string, reader: DatastoreReader): number {
  const backups = reader.list();
  const needed = new Set<string>();
  for (const source of backups.flatMap((name) => [...reader.read(name).sources.keys()]))
    for (let path = source; path !== '.'; path = dirname(path)) needed.add(path);
  const surplus = readdirSync(root, { recursive: true, encoding: 'utf8' }).filter(
    (path) =>
      !needed.has(path) && !backups.includes(dirname(path)) && !isQuarantined(path) && !isNodeCopy(path),
  );
  const bytesOf = (paths: readonly string[]) =>
    paths.reduce((sum, path) => sum + lstatSync(join(root, path)).blocks * 512, 0);
  const chunks = surplus.filter((path) => /^\.(?:chunks|trash)\/.*[0-9a-f]{64}/.test(path));
  if (chunks.length > 0 || bytesOf(surplus) > slackBytes)
    throw new Error(
      `${bytesOf(surplus)} bytes with ${chunks.length} chunks belong to no backup: ${surplus.slice(0, 40).join(', ')}`,
    );
  return bytesOf([...needed]);
}

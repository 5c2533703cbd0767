/**
 * Copies the keys of encrypted OSDs to the data directory, for the node's config backup. Ceph stores them only in the
 * monitors' database, and unlike the rest of that database, they cannot be rebuilt from the OSDs.
 */
import { join } from 'node:path';
import { Type } from '@ryokan/api/schema/types.ts';
import type { DataPaths } from '../../host/paths.ts';
import { defineStateFile } from '../../host/records/state-file.ts';
import { cephQuery } from '../command.ts';
import { ownsCephFolders } from '../config/local-files.ts';
import { localDaemons } from '../daemons/units.ts';

export const savedOsdKeys = 'ceph-osd-keys.json';

/** The LUKS passphrases, by the names that `luksKeyName` returns. */
type OsdKeys = Record<string, string>;

const file = defineStateFile<OsdKeys, DataPaths>({
  path: ({ root }) => join(root, savedOsdKeys),
  schema: Type.Object({}),
  onDamage: 'reset',
  mode: 0o600,
});

/** Does nothing on a node without a monitor, whose system disk must not unlock its OSDs. */
export async function saveOsdKeys(paths: DataPaths, signal: AbortSignal): Promise<void> {
  if (!ownsCephFolders({ paths }) || !localDaemons().some(({ type }) => type === 'mon')) return;
  const keys = await cephQuery<OsdKeys>(['config-key', 'dump', 'dm-crypt/'], { signal });
  // Earlier keys are kept, because a rebuilt monitor does not have them.
  if (Object.keys(keys).length > 0) await file.write(paths, { ...file.read(paths), ...keys });
}

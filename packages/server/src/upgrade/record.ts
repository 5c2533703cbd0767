/** The node's record of its data upgrades, `upgrade-steps.json` in the data folder. */
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { Type } from '@ryokan/api/schema/types.ts';
import { isRestored } from '../config-store/backup-files.ts';
import type { Logger } from '../host/log.ts';
import type { DataPaths } from '../host/paths.ts';
import { defineStateFile } from '../host/records/state-file.ts';

export interface StepRecord {
  /** `new` is the first run on a new installation. A step that is not listed came with an upgrade. */
  readonly steps: Readonly<Record<string, 'new' | 'done' | 'repeat'>>;
  /** Identifies the members and the last restore of the config on which the steps have run. */
  readonly configOrigin?: string;
}

const recordFile = defineStateFile<StepRecord, DataPaths>({
  path: ({ root }) => join(root, 'upgrade-steps.json'),
  schema: Type.Object({ steps: Type.Record(Type.String(), Type.String()) }),
  onDamage: 'reset',
  mode: 0o600,
});

/** Never rejects, because a full disk must not prevent the start. The steps then run again at the next one. */
export const saveRecord = (paths: DataPaths, record: StepRecord, log: Logger): Promise<void> =>
  recordFile
    .write(paths, record)
    .catch((err: unknown) => log.warn({ err }, 'the record of the data upgrades could not be saved'));

export const withRepeats = ({ steps }: StepRecord): StepRecord => ({
  steps: Object.fromEntries(Object.keys(steps).map((name) => [name, 'repeat'])),
});

/** Must run before `config.db` is created, and before the mark of a restore is removed. */
export async function openRecord(
  paths: DataPaths,
  steps: readonly { readonly name: string }[],
  log: Logger,
): Promise<StepRecord> {
  const stored = recordFile.read(paths) ?? { steps: {} };
  const isNewInstallation = !existsSync(paths.configDb);
  if (!isNewInstallation && !isRestored(paths.root)) return stored;
  const record: StepRecord = isNewInstallation
    ? { steps: Object.fromEntries(steps.map(({ name }) => [name, 'new'])) }
    : withRepeats(stored);
  await saveRecord(paths, record, log);
  return record;
}

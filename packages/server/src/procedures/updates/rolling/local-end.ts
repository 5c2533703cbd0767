/**
 * Keeps the stop or failure of a cluster update on the coordinator's disk. Without quorum the record cannot be
 * changed, and the supervisor would take the update for an interrupted one and continue it.
 */
import { join } from 'node:path';
import { Type } from '@ryokan/api/schema/types.ts';
import type { ConfigStore } from '../../../config-store/store.ts';
import type { DataPaths } from '../../../host/paths.ts';
import { defineStateFile } from '../../../host/records/state-file.ts';
import { changeRun, readRun, requireUnfinished, type UpdateRun } from './record.ts';

type End = Pick<UpdateRun, 'upid' | 'state' | 'failure'>;

/** The file only applies to the task that it names, so it is never removed. */
const endFile = (paths: DataPaths): string => join(paths.root, 'cluster-update-end.json');

export const writeLocalEnd = (paths: DataPaths, { upid, state, failure }: End): Promise<void> =>
  endRecord.write(paths, { upid, state, failure });

const endRecord = defineStateFile<End, DataPaths>({
  path: endFile,
  schema: Type.Object({ upid: Type.String(), state: Type.String() }),
  onDamage: 'refuse',
  mode: 0o600,
});

/** Returns the record with the end that its task could not store. */
export function withLocalEnd(paths: DataPaths, run: UpdateRun | undefined): UpdateRun | undefined {
  if (run?.state !== 'running') return run;
  const end = endRecord.read(paths);
  return end?.upid === run.upid ? { ...run, ...end } : run;
}

/** Copies a pending end into the record. */
export async function storeLocalEnd(store: ConfigStore, paths: DataPaths, author: string): Promise<void> {
  const run = readRun(store);
  if (withLocalEnd(paths, run) === run) return;
  await changeRun(store, author, (stored) => requireUnfinished(withLocalEnd(paths, stored)));
}

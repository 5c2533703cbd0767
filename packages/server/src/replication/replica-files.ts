/** The small files in DATA/replication/JOB that describe a replica. See target/replica.ts. */
import { join } from 'node:path';
import { RyokanError } from '@ryokan/api/errors.ts';
import { Type } from '@ryokan/api/schema/types.ts';
import { msg } from '@ryokan/api/text.ts';
import { isNoSpace } from '../host/files.ts';
import type { DataPaths } from '../host/paths.ts';
import { defineStateFile } from '../host/records/state-file.ts';

export const replicationFolder = (paths: DataPaths): string => join(paths.root, 'replication');

export function replicaPaths(paths: DataPaths, job: string) {
  const folder = join(replicationFolder(paths), job);
  return {
    folder,
    replica: join(folder, 'replica.json'),
    /** Only earlier releases write this file. */
    increment: join(folder, 'increment'),
    pending: join(folder, 'increment.json'),
  };
}

export const readReplicaFile = <T>(file: string): T | undefined =>
  defineStateFile<T, void>({ path: () => file, schema: Type.Object({}), onDamage: 'refuse' }).read();

/** Awaits a write to the data folder. If that is full, the error names it, so that the user does not suspect a storage. */
export function inDataFolder<T>({ root }: DataPaths, write: Promise<T>): Promise<T> {
  return write.catch((cause: unknown) => {
    if (!isNoSpace(cause)) throw cause;
    throw new RyokanError(
      'no-space',
      msg`[replication.stagingFull] the file system of '${root}' on the target node has no space for the changes. Free space there`,
      { cause },
    );
  });
}

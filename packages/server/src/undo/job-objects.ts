/** The jobs of `jobs.cfg` and `replication.cfg` as objects. */

import type { Method } from '@ryokan/api/method.ts';
import { backupJobCreate, backupJobDelete, backupJobUpdate } from '@ryokan/api/methods/backup/backup-jobs.ts';
import { standbyJobCreate, standbyJobDelete, standbyJobUpdate } from '@ryokan/api/methods/backup/standby.ts';
import {
  realmSyncJobCreate,
  realmSyncJobDelete,
  realmSyncJobUpdate,
} from '@ryokan/api/methods/cluster/cluster-jobs.ts';
import { powerJobCreate, powerJobDelete, powerJobUpdate } from '@ryokan/api/methods/guests/power-jobs.ts';
import {
  snapshotJobCreate,
  snapshotJobDelete,
  snapshotJobUpdate,
} from '@ryokan/api/methods/guests/snapshot-jobs.ts';
import { updateJobCreate, updateJobDelete, updateJobUpdate } from '@ryokan/api/methods/guests/update-jobs.ts';
import {
  replicationCreate,
  replicationDelete,
  replicationUpdate,
} from '@ryokan/api/methods/migration/replication.ts';
import { msg } from '@ryokan/api/text.ts';
import {
  parseSections,
  type Section,
  sectionValue,
  sectionValues,
} from '../config-store/documents/section-document.ts';
import { type ConfigObject, type ConfigObjects, type Fields, request, setAndDelete } from './objects.ts';

type JobMethods = readonly [create: Method, update: Method, remove: Method];

const methodsByType = new Map<string | undefined, JobMethods>([
  ['vzdump', [backupJobCreate, backupJobUpdate, backupJobDelete]],
  ['snapshot', [snapshotJobCreate, snapshotJobUpdate, snapshotJobDelete]],
  ['power', [powerJobCreate, powerJobUpdate, powerJobDelete]],
  ['update', [updateJobCreate, updateJobUpdate, updateJobDelete]],
  ['realm-sync', [realmSyncJobCreate, realmSyncJobUpdate, realmSyncJobDelete]],
  ['standby', [standbyJobCreate, standbyJobUpdate, standbyJobDelete]],
]);

function jobObject(job: Section, [create, update, remove]: JobMethods, ignored: string[] = []): ConfigObject {
  const { id } = job;
  const schemas = create.params.properties;
  const keys = job.lines.map(([key]) => key).filter((key) => key in schemas && !ignored.includes(key));
  const fields = Object.fromEntries(keys.map((key) => [key, JSON.stringify(sectionValues(job, key))]));
  const paramsOf = (values: Fields): Record<string, string | string[] | undefined> =>
    Object.fromEntries(
      Object.entries(values).map(([key, json]) => {
        const lines = JSON.parse(json) as string[];
        return [key, schemas[key]?.type === 'array' ? lines : lines.at(-1)];
      }),
    );
  return {
    label: msg`[undo.job] the job '${id}'`,
    fields,
    create: () => request(create, { ...paramsOf(fields), id }),
    update: (change) => request(update, { ...setAndDelete(change), ...paramsOf(change.set), id }),
    remove: () => request(remove, { id }),
  };
}

export function jobObjects(text: string): ConfigObjects {
  return new Map(
    parseSections(text).flatMap((job) => {
      const methods = methodsByType.get(job.type);
      if (!methods) return [];
      const note =
        job.type === 'snapshot'
          ? msg`[undo.snapshotJob] The job no longer removes the snapshots that it has taken so far.`
          : undefined;
      return [[`job/${job.type}/${job.id}`, { ...jobObject(job, methods), note }] as const];
    }),
  );
}

const isMarkedForRemoval = (job: Section): boolean => sectionValue(job, 'remove_job') !== undefined;

/** A removed job stays in the document until its next run, which a removal of the mark prevents. */
export function replicationObjects(text: string, currentText: string): ConfigObjects {
  const marked = parseSections(currentText).filter(isMarkedForRemoval);
  return new Map(
    parseSections(text)
      .filter((job) => !isMarkedForRemoval(job))
      .map((job) => {
        const { id } = job;
        const object = jobObject(job, [replicationCreate, replicationUpdate, replicationDelete], ['source']);
        const unmark = () => request(replicationUpdate, { id, delete: 'remove_job' });
        const isMarked = marked.some((other) => other.id === id);
        const vmid = Number.parseInt(id, 10);
        return [`replication/${id}`, { ...object, vmid, ...(isMarked ? { create: unmark } : {}) }];
      }),
  );
}

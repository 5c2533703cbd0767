/**
 * The record of an application's image update or a stack's change in progress, from which a later task can complete it.
 * It is a file on the node rather than part of the config, which can come from elsewhere: the resumed task acts on it as root.
 */
import { join } from 'node:path';
import { Enum, type Static, Type } from '@ryokan/api/schema/types.ts';
import {
  makeFolders,
  readDirOrEmpty,
  readTextIfPresent,
  removeFiles,
  writeFileAtomic,
} from '../host/files.ts';
import type { DataPaths } from '../host/paths.ts';
import { inspectJson } from '../host/records/json-record.ts';

const Optional = Type.Optional;

const guest = {
  vmid: Type.Integer(),
  /** Tells the guest from a later one with its VMID. */
  uid: Optional(Type.String()),
};

const schema = Type.Object({
  ...guest,
  wasRunning: Type.Boolean(),
  /** The program had exited, and its restart policy was about to start it again. */
  wasRestarting: Optional(Type.Boolean()),
  waitSeconds: Type.Integer(),
  /** The time that the service check gets at least, counted from the start. */
  checkSeconds: Optional(Type.Integer()),
  /** The previous program was running, and has passed its service check if it had one. */
  wasWorking: Optional(Type.Boolean()),
  /** The TCP ports on which it listened. */
  oldPorts: Optional(Type.Array(Type.Integer())),
  keepsData: Type.Boolean(),
  /** Volume IDs. The config's `rootfs` says whether the new root is in use. */
  oldRoot: Type.String(),
  newRoot: Type.String(),
  /** The new root has data from outside the image's volumes. */
  hasChangedFiles: Optional(Type.Boolean()),
  /** The options that describe the previous image. */
  previous: Type.Record(Type.String(), Type.String()),
  /** The restore point: one of the two is set before the new root is used. */
  snapshot: Optional(Type.String()),
  backup: Optional(Type.String()),
  /** Set once it is decided to go back. */
  failure: Optional(Type.String()),
});

export type UpdateRecord = Static<typeof schema>;

const stackSchema = Type.Object({
  ...guest,
  /** The files and tags have not been changed yet in `stopping`, and have been reverted in `restarting`. */
  step: Enum(['stopping', 'changing', 'starting', 'restarting']),
  /** In ms since the epoch. */
  began: Type.Number(),
  waitSeconds: Type.Integer(),
  wasHealthy: Type.Boolean(),
  tags: Type.Array(
    Type.Object({
      name: Type.String(),
      before: Type.String(),
      after: Type.String(),
      wasPresent: Type.Boolean(),
    }),
  ),
  snapshot: Optional(Type.String()),
  /** Without a snapshot: the volumes with data that the services had before the change. */
  volumes: Optional(
    Type.Array(
      Type.Object({
        service: Type.String(),
        replica: Type.Integer(),
        name: Type.String(),
        target: Type.String(),
      }),
    ),
  ),
  /** Set once it is decided to go back. */
  failure: Optional(Type.String()),
});

export type StackRecord = Static<typeof stackSchema>;

const folderOf = (paths: DataPaths) => join(paths.root, 'image-updates');
const fileOf = (paths: DataPaths, vmid: number) => join(folderOf(paths), String(vmid));

export async function saveRecord<R extends UpdateRecord | StackRecord>(
  paths: DataPaths,
  record: R,
): Promise<R> {
  await makeFolders(folderOf(paths), 0o700);
  await writeFileAtomic(fileOf(paths, record.vmid), JSON.stringify(record));
  return record;
}

export const readRecord = (paths: DataPaths, vmid: number): UpdateRecord | undefined =>
  inspectJson<UpdateRecord>(schema, readTextIfPresent(fileOf(paths, vmid)) ?? '').value;

export const readStackRecord = (paths: DataPaths, vmid: number): StackRecord | undefined =>
  inspectJson<StackRecord>(stackSchema, readTextIfPresent(fileOf(paths, vmid)) ?? '').value;

export const removeRecord = (paths: DataPaths, vmid: number): void => void removeFiles([fileOf(paths, vmid)]);

export const vmidsWithRecord = (paths: DataPaths): number[] =>
  readDirOrEmpty(folderOf(paths))
    .filter((name) => /^\d+$/.test(name))
    .map(Number);

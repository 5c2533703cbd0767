/**
 * What a running virtual machine has changed since its last backup in a datastore, or since the last run of a replication job, whose
 * name stands in place of the storage then. QEMU keeps a bitmap for each disk, called
 * `ryokan:<storage>:<uuid>` after the backup that it begins with; the same uuid stands in that backup's indexes. A bitmap is
 * gone with the process of the guest, and with the node of its image: then all of the disk is read again.
 *
 * At the moment of a backup, the bitmap for the next one begins before the disks are held and the last one ends after that:
 * what is written in between is in both.
 */

import { chunkSize } from '../../../storage/datastore/index-file.ts';
import { imageNode } from '../qmp/block-graph.ts';
import type { QmpClient } from '../qmp/client.ts';

export interface Tracking {
  readonly storage: string;
  /** Of the backup that is being made, hexadecimal. */
  readonly uuid: string;
  /** Of each disk, by its key: that of the last backup. */
  readonly since: ReadonlyMap<string, string>;
  /** Bytes that one bit stands for; default: a chunk of a datastore. */
  readonly granularity?: number;
}

interface BlockNodeInfo {
  readonly 'node-name': string;
  readonly 'dirty-bitmaps'?: readonly { readonly name?: string; readonly recording: boolean }[];
}

const prefix = 'ryokan:';
const nameOf = (storage: string, uuid: string): string => `${prefix}${storage}:${uuid}`;

/** A bitmap of the last backup that says what has changed. */
export interface Changes {
  readonly node: string;
  readonly name: string;
}

/** Begins the bitmap for the next backup; that of the last one, when QEMU still has it. */
export async function beginChanges(
  qmp: QmpClient,
  key: string,
  { storage, uuid, since, granularity = chunkSize }: Tracking,
): Promise<Changes | undefined> {
  const { name: node } = await imageNode(qmp, key);
  const last = nameOf(storage, since.get(key) ?? '');
  let found = false;
  for (const { name, recording } of await bitmapsOf(qmp, node)) {
    if (!name.startsWith(`${prefix}${storage}:`)) continue;
    if (name === last && recording) found = true;
    else await qmp.execute('block-dirty-bitmap-remove', { node, name });
  }
  const next = { node, name: nameOf(storage, uuid), granularity };
  await qmp.execute('block-dirty-bitmap-add', next);
  return found ? { node, name: last } : undefined;
}

/** Uuids of the moments since which QEMU knows what has changed on a disk. */
export async function trackedSince(qmp: QmpClient, key: string, storage: string): Promise<string[]> {
  const { name: node } = await imageNode(qmp, key);
  const start = `${prefix}${storage}:`;
  return (await bitmapsOf(qmp, node)).flatMap(({ name, recording }) =>
    recording && name.startsWith(start) ? [name.slice(start.length)] : [],
  );
}

/**
 * Notes what the guest has written since the backup began, all that is under way included: QEMU lets no request run while it does
 * this. `node`: that of the image, which has the other bitmaps; it goes with them.
 */
export async function noteLaterChanges(
  qmp: QmpClient,
  node: string,
  { storage, uuid, granularity = chunkSize }: Tracking,
): Promise<Changes> {
  const later = { node, name: `${prefix}later:${uuid}` };
  await qmp.execute('transaction', {
    actions: [
      { type: 'block-dirty-bitmap-add', data: { ...later, granularity, disabled: true } },
      {
        type: 'block-dirty-bitmap-merge',
        data: { node, target: later.name, bitmaps: [nameOf(storage, uuid)] },
      },
    ],
  });
  return later;
}

/** The disks are held: what is written from now on is not in this backup. */
export async function endChanges(qmp: QmpClient, changes: Iterable<Changes>): Promise<void> {
  for (const one of changes) await qmp.execute('block-dirty-bitmap-disable', { ...one });
}

/**
 * Removes the bitmaps that a finished backup has read. When it has failed, they take in what has been changed meanwhile, and
 * go on in place of the new ones.
 */
export async function settleChanges(qmp: QmpClient, isFinished: boolean): Promise<void> {
  const nodes = await qmp.execute<BlockNodeInfo[]>('query-named-block-nodes', { flat: true });
  for (const { 'node-name': node } of nodes) {
    const bitmaps = await bitmapsOf(qmp, node, nodes);
    for (const { name, recording } of bitmaps) {
      if (recording) continue;
      const storage = name.slice(0, name.lastIndexOf(':'));
      const next = bitmaps.find((one) => one.recording && one.name.startsWith(`${storage}:`));
      if (!isFinished && next) {
        await qmp.execute('block-dirty-bitmap-enable', { node, name });
        await qmp.execute('block-dirty-bitmap-merge', { node, target: name, bitmaps: [next.name] });
        await qmp.execute('block-dirty-bitmap-remove', { node, name: next.name });
      } else await qmp.execute('block-dirty-bitmap-remove', { node, name });
    }
  }
}

async function bitmapsOf(
  qmp: QmpClient,
  node: string,
  nodes?: readonly BlockNodeInfo[],
): Promise<{ readonly name: string; readonly recording: boolean }[]> {
  const all = nodes ?? (await qmp.execute<BlockNodeInfo[]>('query-named-block-nodes', { flat: true }));
  const bitmaps = all.find((one) => one['node-name'] === node)?.['dirty-bitmaps'] ?? [];
  return bitmaps.flatMap(({ name, recording }) => (name?.startsWith(prefix) ? [{ name, recording }] : []));
}

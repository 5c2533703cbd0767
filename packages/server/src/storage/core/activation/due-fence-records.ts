/**
 * Records the volumes for which a failed node may still have writes queued. A fence is due for a volume, not for its guest,
 * so it holds after the volume was detached, or the guest has left HA or was removed. `due-fences/VMID` lists the volumes
 * that this guest had when it left the node, as lines of `VOLID TOKEN`. One transaction cannot hold a document for each.
 */
import { randomUUID } from 'node:crypto';
import { catalog } from '../../../config-store/catalog/catalog.ts';
import { parseSections } from '../../../config-store/documents/section-document.ts';
import { type ConfigStore, type Doc, update, type Write } from '../../../config-store/store.ts';
import type { Logger } from '../../../host/log.ts';
import { fileNameOf } from '../../deletion/staged-volumes.ts';
import { storageConfigPath } from '../config/storage-config.ts';
import { fencedTypes } from './fence-gate.ts';

export interface DueFence {
  readonly vmid: number;
  readonly volid: string;
  /** Unique for each takeover, so that a fence never completes the entry of a later one. */
  readonly line: string;
  /** True if another guest had the volume attached at the takeover, and may have kept it open. */
  readonly wasShared: boolean;
  readonly record: Pick<Doc, 'path' | 'revision'>;
}

/** The lines that this process has fenced but could not remove, as in a start without a quorum. */
const unrecorded = new Set<string>();

const sharedPrefix = 'shared-';

const linesOf = (text = ''): string[] => text.split('\n').filter(Boolean);
const volidOf = (line: string): string => line.slice(0, line.lastIndexOf(' '));
const isMarkedShared = (line: string): boolean => line.startsWith(sharedPrefix, line.lastIndexOf(' ') + 1);
const textOf = (lines: readonly string[]) => (lines.length === 0 ? null : `${lines.join('\n')}\n`);
/** A config can name a linked clone with or without its base. */
const imageOf = (volid: string): string => `${volid.split(':')[0]}:${fileNameOf(volid)}`;

export const allDueFences = (store: Pick<ConfigStore, 'list'>): DueFence[] =>
  catalog.dueFence.list(store).flatMap(({ path, revision, text }) => {
    const vmid = Number(catalog.dueFence.match(path)?.vmid);
    return linesOf(text)
      .filter((line) => !unrecorded.has(line))
      .map((line) => ({
        vmid,
        volid: volidOf(line),
        line,
        wasShared: isMarkedShared(line),
        record: { path, revision },
      }));
  });

export const dueFencesOf = (store: Pick<ConfigStore, 'list'>, volid: string): DueFence[] =>
  allDueFences(store).filter((due) => imageOf(due.volid) === imageOf(volid));

/** Returns the writes that make the fence due. They must be part of the transaction that changes the guest's owner. */
export function dueFenceWrites(
  store: Pick<ConfigStore, 'get'>,
  vmid: number,
  volids: readonly string[],
  isShared: (volid: string) => boolean = () => false,
): Write[] {
  const storages = parseSections(store.get(storageConfigPath)?.text ?? '');
  const fenced = new Set(
    volids.filter((volid) =>
      storages.some(({ id, type }) => fencedTypes.includes(type ?? '') && volid.startsWith(`${id}:`)),
    ),
  );
  if (fenced.size === 0) return [];
  const path = catalog.dueFence.path(vmid);
  const earlier = linesOf(store.get(path)?.text);
  const token = randomUUID();
  const lineOf = (volid: string) => {
    // A guest that has attached the volume since an earlier takeover has not opened it.
    const wasExclusive = earlier.some((line) => volidOf(line) === volid && !isMarkedShared(line));
    return `${volid} ${!wasExclusive && isShared(volid) ? sharedPrefix : ''}${token}`;
  };
  const others = earlier.filter((line) => !fenced.has(volidOf(line)));
  return [{ path, text: textOf([...others, ...[...fenced].map(lineOf)]) }];
}

/** Implements `FenceFollower`. Both IDs have an entry during the rename, so that a crash cannot lose the fence. */
export async function renameWithDueFences<T>(
  store: ConfigStore,
  from: string,
  to: string,
  rename: () => Promise<T>,
): Promise<T> {
  const fences = dueFencesOf(store, from);
  const record = async (keepsFormer: boolean) => {
    for (const { line, volid, record } of fences) {
      const renamed = to + line.slice(volid.length);
      const isKept = (other: string) => other !== renamed && (keepsFormer || other !== line);
      const edit = (text?: string) => textOf([...linesOf(text).filter(isKept), renamed]);
      await update(store, record.path, edit, { author: 'ha' });
    }
  };
  await record(true);
  const result = await rename();
  await record(false);
  return result;
}

/** Removes entries that were read before their fence began. Never rejects: an entry that remains only causes another fence. */
export async function completeDueFences(
  { store, log }: { readonly store: ConfigStore; readonly log: Logger },
  fences: readonly DueFence[],
): Promise<void> {
  const done = new Set(fences.map(({ line }) => line));
  const withoutDone = (text?: string) => textOf(linesOf(text).filter((line) => !done.has(line)));
  try {
    for (const path of new Set(fences.map(({ record }) => record.path)))
      await update(store, path, withoutDone, { author: 'ha' });
  } catch (error) {
    for (const line of done) unrecorded.add(line);
    log.warn({ err: error }, 'a completed storage fence could not be recorded');
  }
}

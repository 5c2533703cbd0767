/** Applies the multipath settings to this node. They go into local files, so that booting needs no cluster. */
import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import { RyokanError, textOf } from '@ryokan/api/errors.ts';
import { type AnyText, msg } from '@ryokan/api/text.ts';
import { configDigest } from '../../../config-store/digest.ts';
import { every } from '../../../host/every.ts';
import { makePublicFolders, readTextIfPresent, writeFileAtomic } from '../../../host/files.ts';
import type { Logger } from '../../../host/log.ts';
import { isLabNode, type NodeSettings } from '../../../host/node-settings.ts';
import { missingToolText } from '../../../host/process/tools.ts';
import type { Locks } from '../../../tasks/locks.ts';
import { storageConfigPath } from '../../core/config/storage-config.ts';
import { restrictAutoActivation } from './auto-activation.ts';
import { type SanContext, wantedWwids } from './configured.ts';
import {
  assertValidOverrides,
  entriesOfNode,
  entriesPath,
  type MultipathEntry,
  overridesPath,
  readOverrides,
} from './multipath-config.ts';
import { allowWwid, isAllowed, multipathd } from './multipathd.ts';
import { displayNameOf, readSanDevices, type SanDevice } from './topology.ts';

export interface ApplyContext extends SanContext {
  readonly settings: NodeSettings;
  readonly locks: Locks;
}

const header = '# Written by Ryokan from the multipath settings of the datacenter. Changes here are lost.\n';

/** A node of `./ryokan lab` shares the kernel and /etc with its host. */
export function assertOwnsSan({ settings }: ApplyContext): void {
  if (isLabNode(settings))
    throw new RyokanError(
      'unsupported',
      msg`[san.labNode] a node of a test lab does not manage the SAN of its host`,
    );
}

function lunSections(entries: readonly MultipathEntry[]): string {
  const blocks = entries.flatMap(({ wwid, alias, 'no-path-retry': retry }) => {
    const lines = Object.entries({ wwid, alias, no_path_retry: retry }).flatMap(([key, value]) =>
      value === undefined ? [] : `\t\t${key} "${value}"\n`,
    );
    return lines.length > 1 ? `\tmultipath {\n${lines.join('')}\t}\n` : [];
  });
  return blocks.length > 0 ? `multipaths {\n${blocks.join('')}}\n` : '';
}

/** Returns true if a file has changed. Changes nothing if one of the files is not ours. */
export async function writeConfigFiles(
  folder: string,
  entries: readonly MultipathEntry[],
  overrides: string,
) {
  assertValidOverrides(overrides);
  const changes = Object.entries({ luns: lunSections(entries), overrides }).flatMap(([name, body]) => {
    const path = join(folder, `ryokan-${name}.conf`);
    const [current, text] = [readTextIfPresent(path) ?? '', body && header + body];
    if (current === '' || current.startsWith(header)) return current === text ? [] : { path, text };
    throw new RyokanError('state', msg`[san.foreignFile] ${path} was not written by Ryokan. Rename the file`);
  });
  for (const { path, text } of changes) {
    await makePublicFolders(folder);
    await (text === '' ? rm(path, { force: true }) : writeFileAtomic(path, text));
  }
  return changes.length > 0;
}

/** Starts no program if everything is in place. A LUN that fails does not hold up the others. */
export async function applyMultipath(context: ApplyContext): Promise<void> {
  const { store, settings, paths, locks } = context;
  // Holds a digest of what multipathd has loaded, so that a failed reload stays due.
  const marker = join(paths.root, 'multipath-loaded');
  const isNeeded = wantedWwids(context, readSanDevices()).length > 0;
  const missing = missingToolText('multipathd');
  if (!isNeeded && (missing || (readOverrides(store) === '' && readTextIfPresent(marker) === undefined)))
    return;
  assertOwnsSan(context);
  if (missing) throw new RyokanError('state', missing);
  await restrictAutoActivation();
  const apply = async () => {
    const [luns, entries, overrides] = [
      readSanDevices(),
      entriesOfNode(store, settings.node),
      readOverrides(store),
    ];
    const wwids = wantedWwids(context, luns);
    const errors: unknown[] = [];
    const collect = (error: unknown) => void errors.push(error);
    const added = wwids.filter((wwid) => !isAllowed(wwid));
    const hasChanged = await writeConfigFiles('/etc/multipath/conf.d', entries, overrides);
    for (const wwid of added) await allowWwid(wwid).catch(collect);
    if (hasChanged || added.some((wwid) => isAllowed(wwid))) await writeFileAtomic(marker, '');
    const digest = configDigest(lunSections(entries) + overrides);
    if (readTextIfPresent(marker) !== digest) {
      await multipathd('reconfigure');
      await writeFileAtomic(marker, digest);
    }
    for (const lun of luns) if (wwids.includes(lun.wwid)) await growMap(lun).catch(collect);
    if (errors.length > 0) throw errors[0];
  };
  await locks.with('multipath', apply, { timeout: 120_000 });
}

/** Extends a multipath device once all of its paths report the same, larger size. */
export async function growMap({ multipath, device, size, paths }: SanDevice): Promise<void> {
  const grown = paths[0]?.size ?? 0;
  if (multipath === 'map' && grown > size && paths.every((path) => path.isUsable && path.size === grown))
    await multipathd('resize', 'map', displayNameOf(device));
}

const applyErrors = new WeakMap<object, AnyText | undefined>();

/** Returns why the daemon's last attempt to apply the settings has failed. */
export const applyErrorOf = ({ paths }: SanContext): AnyText | undefined => applyErrors.get(paths);

export function watchMultipath(context: ApplyContext & { readonly log: Logger }): () => Promise<void> {
  const round = async () => {
    try {
      await applyMultipath(context);
      applyErrors.delete(context.paths);
    } catch (error) {
      applyErrors.set(context.paths, textOf(error));
      throw error;
    }
  };
  const timer = every('the multipath setup', 30_000, round, {
    immediately: true,
    log: context.log,
    level: 'warn',
  });
  const stops = [entriesPath, overridesPath, storageConfigPath].map((path) =>
    context.store.watch(path, timer.trigger),
  );
  return () => {
    for (const stop of stops) stop();
    return timer.stop();
  };
}

/** Lists all deduplicated backups of a directory, and reads only the manifests that the index of backups lacks. */
import { isDeduplicated } from '@ryokan/api/schema/volume-id.ts';
import { type FoundFile, findMatching, hasEntries, statFiles } from '../../../host/found-files.ts';
import { mapConcurrent } from '../../../util/map-concurrent.ts';
import type { BackupIndex } from '../../backup-index/backup-index.ts';
import { fileVersion } from '../../backup-index/file-version.ts';
import { manifestFile } from '../../datastore/manifest.ts';
import {
  listSnapshots,
  parseSnapshotName,
  type SnapshotInfo,
  snapshotInfo,
  unreadableSnapshot,
} from '../../datastore/snapshots.ts';

const maxConcurrentReads = 8;
const guestsAndBackups = ['-mindepth', '1', '-maxdepth', '2', '-type', 'd,l'];

/** Returns the same as `listSnapshots`. The backups of the guests in `reread` are read even if they are unchanged. */
export async function listIndexedSnapshots(
  root: string,
  index: BackupIndex,
  reread: ReadonlySet<number>,
): Promise<SnapshotInfo[]> {
  const found = await findVersions(root, index).catch(() => undefined);
  // The direct listing reports what is unreadable for each guest.
  if (!found) return listSnapshots(root);
  const infos: SnapshotInfo[] = [];
  const unknown: string[] = [];
  for (const [name, version] of found.versions) {
    const info = found.known(`backup/${name}`, version);
    if (info && !reread.has(info.vmid)) infos.push(info);
    else if (parseSnapshotName(name)) unknown.push(name);
  }
  await mapConcurrent(unknown.length, maxConcurrentReads, async (number) => {
    const name = unknown[number] as string;
    const info = await snapshotInfo(root, name).catch((error: unknown) => unreadableSnapshot(name, error));
    if (info) infos.push(info);
    if (info && !info.unreadable) index.record('state', `backup/${name}`, found.versions.get(name), info);
    else index.forget('state', `backup/${name}`);
  });
  for (const { type, vmid } of found.links)
    infos.push(...(await listSnapshots(root, vmid)).filter((info) => info.type === type));
  return infos.sort((a, b) => (a.name < b.name ? -1 : 1));
}

/**
 * Returns the version of each backup directory, the guests whose directory is a symbolic link, and the lookup for the
 * versions. Naming the manifests takes half the time of a search that opens each directory.
 */
async function findVersions(root: string, index: BackupIndex) {
  const types: string[] = [];
  for (const type of ['vm', 'ct']) if (await hasEntries(`${root}/${type}`)) types.push(type);
  const manifestOf = (name: string) => `${root}/${name}/${manifestFile}`;
  // The index predicts most manifests, so the programs can all run at once, and while it is loaded.
  const expected = new Set(
    index
      .names('state')
      .filter(isDeduplicated)
      .map((name) => name.slice('backup/'.length)),
  );
  const searches = Promise.all([
    Promise.all(types.map((type) => findMatching(`${root}/${type}`, guestsAndBackups))),
    statFiles([...expected].map(manifestOf)),
  ]);
  const known = index.lookup<SnapshotInfo>('state', expected.size);
  const [entries, predicted] = await searches;
  const folders = new Map<string, FoundFile>();
  const links: { readonly type: string; readonly vmid: number }[] = [];
  for (const [number, type] of types.entries())
    for (const entry of entries[number] ?? []) {
      const { name, isFolder } = entry;
      if (isFolder && name.includes('/')) folders.set(`${type}/${name}`, entry);
      else if (!isFolder && /^\d+$/.test(name)) links.push({ type, vmid: Number(name) });
    }
  const added = await statFiles([...folders.keys()].filter((name) => !expected.has(name)).map(manifestOf));
  const manifests = new Map([...predicted, ...added].map((file) => [file.name, file]));
  const versions = new Map<string, string | undefined>();
  for (const [name, folder] of folders) {
    // The directory changes with the protection mark, and the manifest alone if it is overwritten in place.
    const manifest = manifests.get(manifestOf(name));
    const [ofFolder, ofManifest] = [
      fileVersion(folder.facts),
      manifest?.isFile && fileVersion(manifest.facts),
    ];
    versions.set(name, ofFolder && ofManifest ? `${ofFolder} ${ofManifest}` : undefined);
  }
  return { versions, links, known };
}

/** Lists all deduplicated backups of a directory, and reads only the manifests that the index of backups lacks. */
import { readdir } from 'node:fs/promises';
import { type FoundFile, findMatching, statFiles } from '../../../host/found-files.ts';
import { mapConcurrent } from '../../../util/map-concurrent.ts';
import type { BackupIndex } from '../../backup-index/backup-index.ts';
import { fileVersion } from '../../backup-index/file-version.ts';
import { ignoreMissing } from '../../datastore/damage.ts';
import { manifestFile } from '../../datastore/manifest.ts';
import {
  listSnapshots,
  parseSnapshotName,
  type SnapshotInfo,
  snapshotInfo,
  unreadableSnapshot,
} from '../../datastore/snapshots.ts';

const maxConcurrentReads = 8;

/** Returns the same as `listSnapshots`. The backups of the guests in `reread` are read even if they are unchanged. */
export async function listIndexedSnapshots(
  root: string,
  index: BackupIndex,
  reread: ReadonlySet<number>,
): Promise<SnapshotInfo[]> {
  const found = await findVersions(root).catch(() => undefined);
  // The direct listing reports what is unreadable for each guest.
  if (!found) return listSnapshots(root);
  const known = index.lookup<SnapshotInfo>('state', found.versions.size);
  const infos: SnapshotInfo[] = [];
  const unknown: string[] = [];
  for (const [name, version] of found.versions) {
    const info = known(`backup/${name}`, version);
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

/** Returns the version of each backup directory, and the guests whose directory is a symbolic link. */
async function findVersions(root: string) {
  const versions = new Map<string, string | undefined>();
  const links: { readonly type: string; readonly vmid: number }[] = [];
  for (const type of ['vm', 'ct']) {
    const parent = `${root}/${type}`;
    if (!(await readdir(parent).catch(ignoreMissing))?.length) continue;
    const entries = await findMatching(parent, ['-mindepth', '1', '-maxdepth', '2', '-type', 'd,l']);
    for (const { name, isFolder } of entries)
      if (!isFolder && /^\d+$/.test(name)) links.push({ type, vmid: Number(name) });
    const folders = entries.filter(({ name, isFolder }) => isFolder && name.includes('/'));
    if (folders.length === 0) continue;
    // Naming the manifests takes half the time of a search that opens each directory.
    const manifestOf = ({ name }: FoundFile) => `${parent}/${name}/${manifestFile}`;
    const manifests = new Map((await statFiles(folders.map(manifestOf))).map((file) => [file.name, file]));
    for (const folder of folders) {
      // The directory changes with the protection mark, and the manifest alone if it is overwritten in place.
      const manifest = manifests.get(manifestOf(folder));
      const [ofFolder, ofManifest] = [
        fileVersion(folder.facts),
        manifest?.isFile && fileVersion(manifest.facts),
      ];
      versions.set(
        `${type}/${folder.name}`,
        ofFolder && ofManifest ? `${ofFolder} ${ofManifest}` : undefined,
      );
    }
  }
  return { versions, links };
}

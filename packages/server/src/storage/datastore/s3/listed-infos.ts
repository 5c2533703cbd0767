/**
 * Keeps the health check, which lists the backups every few minutes, from downloading every manifest each time. Retention
 * does not rely on these entries alone, because it opens each backup that it counts.
 */
import { manifestFile } from '../manifest.ts';
import { protectedFile, type SnapshotInfo } from '../snapshots.ts';
import { type StoredObject, versionOf } from './responses.ts';

/** After this time, all manifests are read again, which shows those that have become unreadable. */
const maxAgeMs = 6 * 3_600_000;

export class ListedInfos {
  private readonly byVersion = new Map<string, SnapshotInfo>();
  private clearedMs = performance.now();

  async get(
    files: ReadonlyMap<string, StoredObject>,
    read: () => Promise<SnapshotInfo | undefined>,
  ): Promise<SnapshotInfo | undefined> {
    const manifest = files.get(manifestFile);
    if (!manifest?.etag || manifest.modifiedMs === undefined || manifest.archiveClass) return read();
    if (performance.now() - this.clearedMs > maxAgeMs) {
      this.byVersion.clear();
      this.clearedMs = performance.now();
    }
    const version = `${versionOf(manifest)} ${files.has(protectedFile)}`;
    const info = this.byVersion.get(version) ?? (await read());
    if (info && !info.unreadable) this.byVersion.set(version, info);
    return info;
  }
}

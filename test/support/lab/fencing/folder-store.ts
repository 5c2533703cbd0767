/** A config store that machines share through a folder. Commits are not atomic, so each document has one writer at a time. */
import { existsSync, readdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type {
  Condition,
  ConfigStore,
  Doc,
  Write,
} from '../../../../packages/server/src/config-store/store.ts';

export class FolderStore implements ConfigStore {
  constructor(private readonly folder: string) {}

  get(path: string): Doc | undefined {
    const file = join(this.folder, encodeURIComponent(path));
    return existsSync(file) ? (JSON.parse(readFileSync(file, 'utf8')) as Doc) : undefined;
  }

  list(prefix: string): Doc[] {
    const paths = readdirSync(this.folder).map(decodeURIComponent).sort();
    return paths.flatMap((path) => (path.startsWith(prefix) && !path.endsWith('~') && this.get(path)) || []);
  }

  async commit(_conditions: readonly Condition[], writes: readonly Write[]): Promise<number> {
    const revision = Date.now();
    for (const { path, text } of writes) {
      const file = join(this.folder, encodeURIComponent(path));
      if (text === null) rmSync(file, { force: true });
      else {
        writeFileSync(`${file}~`, JSON.stringify({ path, text, revision }));
        renameSync(`${file}~`, file);
      }
    }
    return revision;
  }

  watch = () => () => {};
  history = async () => [];
  close = async () => {};
}

/**
 * Format 1 wrote absolute paths to storage.cfg. If the data folder was copied or renamed, they still point to the
 * original location, whose disks this node must not use.
 */
import { access, rm } from 'node:fs/promises';
import { dirname, join, relative } from 'node:path';
import { approvalsPath } from '../../config-store/documents/approvals.ts';
import { update } from '../../config-store/store.ts';
import type { Services } from '../../node/services.ts';
import { isWithin, withStoredPathLines } from '../../storage/core/config/relative-paths.ts';
import { parseStorageConfig, storageConfigPath } from '../../storage/core/config/storage-config.ts';
import type { UpgradeStep } from '../step.ts';

export const relativeStoragePaths: UpgradeStep = {
  name: 'relative-storage-paths',
  changes: 'documents',
  isEssential: true,
  async run(services, { isUpgrade }) {
    const { store, paths } = services;
    // Releases up to 0.3.0 create this file once they have converted the paths.
    const marker = join(paths.root, 'paths-converted');
    // The approvals show the same for a config that was restored without the file.
    const isFormat1 = isUpgrade && !store.get(approvalsPath) && !(await exists(marker));
    await convertPaths(services, isFormat1);
    await rm(marker, { force: true }).catch(() => {});
  },
};

const exists = (file: string): Promise<boolean> =>
  access(file).then(
    () => true,
    () => false,
  );

async function convertPaths({ store, paths }: Services, isFormat1: boolean): Promise<void> {
  const text = store.get(storageConfigPath)?.text;
  if (text === undefined) return;
  const former = await formerStorageFolder(text, paths.storage, isFormat1);
  const rewrite = (document: string) =>
    withStoredPathLines(
      document.replace(/^([ \t]+path[ \t]+)(\/.*?)[ \t]*$/gm, (line, head: string, path: string) =>
        former && isWithin(path, former) ? head + join(paths.storage, relative(former, path)) : line,
      ),
      paths,
    );
  await update(store, storageConfigPath, (now = text) => rewrite(now), { author: 'upgrade' });
}

/**
 * Returns the path of the `local` storage if it belongs to another data folder: it is next to a config.db, or it is
 * missing in format 1. In later formats, a missing path means that a disk is not mounted.
 */
async function formerStorageFolder(
  text: string,
  own: string,
  isFormat1: boolean,
): Promise<string | undefined> {
  const local = parseStorageConfig(text).storages.find(({ storage }) => storage === 'local');
  const path = local?.properties.path;
  if (!path?.endsWith('/storage') || path === own) return undefined;
  const isInDataDir = await exists(join(dirname(path), 'config.db'));
  return isInDataDir || (isFormat1 && !(await exists(path))) ? path : undefined;
}

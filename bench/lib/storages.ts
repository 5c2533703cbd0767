/** Prepares the storages of a benchmark's node. */
import { mkdir } from 'node:fs/promises';
import { join } from 'node:path';
import { writeBusyboxTemplate } from '../../test/support/images/busybox-template.ts';
import type { TestNode } from '../../test/support/node/node.ts';

/** Adds a storage for deduplicated backups, in the subfolder of `parent` that has its name. Returns that subfolder. */
export async function addDatastore(node: TestNode, parent: string, storage: string): Promise<string> {
  const path = join(parent, storage);
  await node.addStorage({ storage, type: 'dir', path, content: 'backup', deduplicate: 1 });
  return path;
}

/** Creates `local:vztmpl/busybox.tar.gz`, and returns the folder of the templates. */
export async function addBusyboxTemplate(dataDir: string): Promise<string> {
  const cache = join(dataDir, 'storage/template/cache');
  await mkdir(cache, { recursive: true });
  await writeBusyboxTemplate(join(cache, 'busybox.tar.gz'));
  return cache;
}

/** Finds the files and sockets that QEMU opens for a block node. */
import { readdir } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import type { RootEntry } from '../../../host/process/confine.ts';
import { recordBase, requireFileChain } from '../../../storage/images/backing-chain.ts';
import { isExtentOf } from '../../../storage/images/vmdk-references.ts';

const isObject = (value: unknown): value is Readonly<Record<string, unknown>> =>
  typeof value === 'object' && value !== null;

const isPath = (value: unknown): value is string => typeof value === 'string' && value.startsWith('/');

/**
 * `node` has the options of `blockdev-add`. They must come from the node, never from a response of QEMU. `chainOf` returns
 * the backing files of a qcow2 image. The base of a writable one is recorded, because QEMU can then rewrite its header.
 */
export async function blockFiles(
  node: unknown,
  chainOf: (image: string) => Promise<readonly string[]> = requireFileChain,
  isParentReadOnly = false,
): Promise<RootEntry[]> {
  if (!isObject(node)) return [];
  const isReadOnly = typeof node['read-only'] === 'boolean' ? node['read-only'] : isParentReadOnly;
  const access = isReadOnly ? 'read' : 'write';
  const entries: RootEntry[] = [];
  if (isPath(node.filename)) entries.push([access, node.filename, 'revocable']);
  if (node.type === 'unix' && isPath(node.path)) entries.push(['write', node.path]);
  // storage/tools/ceph.ts keeps the key next to the configuration.
  if (node.driver === 'rbd' && isPath(node.conf))
    for (const path of [node.conf, join(dirname(node.conf), 'keyring')])
      entries.push(['read', path, 'revocable']);
  const image = isObject(node.file) ? node.file.filename : undefined;
  if (isPath(image) && node.driver === 'qcow2' && node.backing === undefined)
    for (const path of await chainOf(image)) entries.push(['read', path, 'revocable']);
  if (isPath(image) && node.driver === 'qcow2' && !isReadOnly) await recordBase(image);
  if (isPath(image) && node.driver === 'vmdk')
    for (const path of await vmdkExtents(image)) entries.push([access, path, 'revocable']);
  for (const child of Object.values(node)) entries.push(...(await blockFiles(child, chainOf, isReadOnly)));
  return entries;
}

async function vmdkExtents(image: string): Promise<string[]> {
  const names = await readdir(dirname(image)).catch(() => []);
  return names.filter((name) => isExtentOf(image, name)).map((name) => join(dirname(image), name));
}

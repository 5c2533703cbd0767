/** Carries over the snippets of a guest. */
import { isUtf8 } from 'node:buffer';
import { createHash } from 'node:crypto';
import { basename } from 'node:path';
import { maxSnippetBytes } from '@ryokan/api/methods/qemu/qemu-cloudinit.ts';
import type { GuestServices } from '../../guests/core/guest-services.ts';
import { contentOf, isForNode, isOn } from '../../storage/core/config/storage-config.ts';
import { writeSnippet } from '../../storage/sources/snippet.ts';
import type { GuestDescription } from './source.ts';

export interface MappedSnippet {
  /** Volume ID at the source. */
  readonly from: string;
  readonly volid: string;
  readonly storage: string;
  readonly name: string;
  readonly content: string;
}

/** Omits the snippets that cannot be stored here. */
export function mapSnippets(services: GuestServices, { snippets = [] }: GuestDescription): MappedSnippet[] {
  const storages = services.storage
    .configs()
    .filter((config) => isForNode(config, services.settings.node) && !isOn(config.properties.disable))
    .filter((config) => contentOf(config, []).includes('snippets'))
    .map((config) => config.storage);
  return snippets.flatMap(({ volid: from, content }) => {
    const storage = storages.find((id) => from.startsWith(`${id}:`)) ?? storages[0];
    if (!storage || content.length > maxSnippetBytes || !isUtf8(content) || content.includes(0)) return [];
    // With the digest in the name, a source cannot supply a file that another guest refers to.
    const digest = createHash('sha256').update(content).digest('hex').slice(0, 16);
    const name = `${digest}-${basename(from)
      .replace(/[^\w.-]/g, '_')
      .slice(-100)}`;
    return [{ from, volid: `${storage}:snippets/${name}`, storage, name, content: content.toString() }];
  });
}

/** A snippet of an earlier import is kept, because the user may have edited it. */
export async function storeSnippets(
  { storage, paths }: GuestServices,
  snippets: readonly MappedSnippet[],
): Promise<void> {
  for (const snippet of snippets) {
    const present = await storage.list(snippet.storage, { content: 'snippets' });
    if (!present.some(({ volid }) => volid === snippet.volid))
      await writeSnippet(storage, { ...snippet, digest: '', spool: paths.spool });
  }
}

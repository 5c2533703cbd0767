/** Which guests use a snippet: changing its text changes them. */
import { realFolder } from '../../storage/allowed-directories.ts';
import type { GuestServices } from './guest-services.ts';

export interface SnippetUser {
  readonly vmid: number;
  readonly key: 'hookscript' | 'cicustom';
}

/**
 * Guests that name the snippet, now or in a snapshot, by this storage or by another one on the same folder. The snippet
 * need not exist yet.
 */
export async function usersOfSnippet(
  { store, storage }: Pick<GuestServices, 'store' | 'storage'>,
  volid: string,
): Promise<SnippetUser[]> {
  const place = async (one: string) => {
    // Nobody reads what is on a storage that is gone.
    const path = await storage.path(one).catch(() => undefined);
    return path === undefined ? undefined : realFolder(path);
  };
  const wanted = await place(volid);
  const found = new Map<string, SnippetUser>();
  for (const { path, text } of store.list('nodes/')) {
    const vmid = Number(/\/(?:qemu-server|lxc)\/(\d+)\.conf$/.exec(path)?.[1]);
    if (Number.isNaN(vmid)) continue;
    for (const [, key, value = ''] of text.matchAll(/^(hookscript|cicustom):\s*(\S+)/gm)) {
      // `user=local:snippets/a.yaml,network=local:snippets/b.yaml`
      for (const part of value.split(',')) {
        const name = part.slice(part.indexOf('=') + 1);
        if (name !== volid && (wanted === undefined || (await place(name)) !== wanted)) continue;
        found.set(`${vmid} ${key}`, { vmid, key: key as SnippetUser['key'] });
      }
    }
  }
  return [...found.values()];
}

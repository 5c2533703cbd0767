/** Finds the guests that use a snippet and would therefore be affected by editing it. */
import { resolveRealPath } from '../../../storage/core/config/allowed-directories.ts';
import type { GuestServices } from '../guest-services.ts';

export interface SnippetUser {
  readonly vmid: number;
  readonly key: 'hookscript' | 'cicustom';
}

/**
 * Returns the guests that reference the snippet in their current config or in a snapshot, including through
 * another storage that uses the same directory. The snippet does not have to exist yet.
 */
export async function usersOfSnippet(
  { store, storage }: Pick<GuestServices, 'store' | 'storage'>,
  volid: string,
): Promise<SnippetUser[]> {
  const resolvePath = async (snippetVolid: string) => {
    // A snippet on a storage that no longer exists cannot be read, so ignore the error.
    const path = await storage.path(snippetVolid).catch(() => undefined);
    return path === undefined ? undefined : resolveRealPath(path);
  };
  const wanted = await resolvePath(volid);
  const found = new Map<string, SnippetUser>();
  for (const { path, text } of store.list('nodes/')) {
    const vmid = Number(/\/(?:qemu-server|lxc)\/(\d+)\.conf$/.exec(path)?.[1]);
    if (Number.isNaN(vmid)) continue;
    for (const [, key, value = ''] of text.matchAll(/^(hookscript|cicustom):\s*(\S+)/gm)) {
      // Example: `user=local:snippets/a.yaml,network=local:snippets/b.yaml`
      for (const part of value.split(',')) {
        const name = part.slice(part.indexOf('=') + 1);
        if (name !== volid && (wanted === undefined || (await resolvePath(name)) !== wanted)) continue;
        found.set(`${vmid} ${key}`, { vmid, key: key as SnippetUser['key'] });
      }
    }
  }
  return [...found.values()];
}

/** Resets the identity in the new copy of a container. */
import { rmdir } from 'node:fs/promises';
import { join, posix } from 'node:path';
import type { ConfigProperties } from '../../guests/core/config/config-file.ts';
import type { GuestServices } from '../../guests/core/guest-services.ts';
import { requireLxcConfig } from '../../guests/lxc/config.ts';
import { idRanges } from '../../guests/lxc/ids.ts';
import { ContainerTree } from '../../guests/lxc/setup/tree.ts';
import { withMounted } from '../../guests/lxc/volumes/task-mount.ts';
import type { TaskContext } from '../../tasks/task.ts';
import { type Change, type GuestFiles, systemChanges } from '../identity/changes.ts';

/** Unlike a VM, a container cannot craft its file system, which only the node's kernel has ever written. */
export function resetContainerIdentity(
  services: GuestServices,
  vmid: number,
  properties: ConfigProperties,
  task: TaskContext,
): Promise<void> {
  const ids = idRanges(requireLxcConfig(properties, vmid));
  return withMounted({ services, vmid, ids }, properties, task, async (root) => {
    const tree = new ContainerTree(root, ids);
    for (const change of (await systemChanges(filesOf(tree))) ?? []) await apply(tree, change);
  });
}

const filesOf = (tree: ContainerTree): GuestFiles => ({
  list: async (folder) =>
    tree.list(folder).map((name) => {
      const kind = tree.kind(posix.join(folder, name), false);
      return { name, kind: kind === 'file' || kind === 'folder' ? kind : 'other' };
    }),
  read: async (file) => tree.read(file) ?? '',
});

/** These stay as empty files, which the setup of each clone fills with new keys. */
const renewedKey = /^\/etc\/ssh\/ssh_host_(?:rsa|ecdsa|ed25519)_key$/;

async function apply(tree: ContainerTree, change: Change): Promise<void> {
  const { path } = change;
  if (change.action === 'write') tree.write(path, change.text);
  else if (change.action === 'link') tree.link(path, change.target);
  else if (change.action === 'makeFolder') tree.makeFolder(path);
  else if (change.action === 'removeFolder')
    await rmdir(join(tree.folderOnNode(posix.dirname(path)), posix.basename(path)));
  else if (change.action === 'empty' || renewedKey.test(path))
    tree.write(path, '', { mode: 0o600, replaceLink: true });
  else tree.remove(path);
}

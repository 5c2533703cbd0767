/** Host disks and bind mounts that have the same content on every node, so that they do not tie a guest to one. */
import type { ConfigProperties } from '../guests/core/config/config-file.ts';
import type { GuestDisk, GuestDriver } from '../guests/core/driver.ts';
import { sharedMounts } from './lxc/plan.ts';
import { isSharedHostDisk } from './qemu/node-devices.ts';

/** Like `disksOf`, but skips shared host paths. It still throws for a path that only one node has. */
export function disksToMove({ type, config }: GuestDriver, properties: ConfigProperties): GuestDisk[] {
  const mounts = type === 'lxc' ? sharedMounts(properties) : [];
  const isSharedPath = (key: string, text: string) =>
    type === 'lxc' ? mounts.some((mount) => mount.key === key) : isSharedHostDisk(key, text);
  const rest = Object.entries(properties).filter(([key, text]) => !isSharedPath(key, text));
  return config.disksOf(Object.fromEntries(rest));
}

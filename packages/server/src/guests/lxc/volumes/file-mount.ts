/** Mount points whose source is a single file of the node. */
import { statSync, writeFileSync } from 'node:fs';
import { posix } from 'node:path';
import { requireAllowedGuestFolder } from '../../../storage/core/config/allowed-directories.ts';
import type { GuestServices } from '../../core/guest-services.ts';
import { stagePath } from '../host-input.ts';
import type { ContainerTree } from '../setup/tree.ts';
import type { MountNamespace } from './mount-namespace.ts';
import { type VolumeValue, volumeKind } from './volume-value.ts';

/** The name marks a disk image, whose file system is mounted instead. The content must not, because the container can write it. */
export const isFileMount = (value: VolumeValue): boolean =>
  value.mp !== undefined &&
  volumeKind(value) === 'bind' &&
  !/\.(?:raw|img)$/.test(value.volume) &&
  statSync(value.volume, { throwIfNoEntry: false })?.isFile() === true;

/** Mounts the file in the staging directory, and returns its path there. */
export async function stageFile(
  services: GuestServices,
  namespace: MountNamespace,
  key: string,
  value: VolumeValue,
): Promise<string> {
  const file = await requireAllowedGuestFolder(services, value.volume);
  const options = (value.mountoptions ?? '').split(';').filter(Boolean);
  const staged = stagePath(key);
  writeFileSync(namespace.path(staged), '');
  await namespace.mount(['-o', ['bind', ...options].join(','), file, staged]);
  return staged;
}

const maxLinks = 40;

/** LXC refuses to mount on a symbolic link, which /etc/localtime is in most images. Like Docker, this follows it. */
export function followLinks(tree: ContainerTree, path: string): string {
  let target = path;
  for (let links = 0; links < maxLinks; links++) {
    const link = tree.readLink(target);
    if (link === undefined) break;
    target = posix.resolve('/', posix.dirname(target), link);
  }
  return target;
}

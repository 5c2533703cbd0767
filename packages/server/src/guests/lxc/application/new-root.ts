/** Builds the root file system for another image of an application. */

import { posix } from 'node:path';
import { RyokanError } from '@ryokan/api/errors.ts';
import { lxcMountKeys } from '@ryokan/api/schema/lxc-config.ts';
import { parseVolumeId } from '@ryokan/api/schema/volume-id.ts';
import { type AnyText, msg } from '@ryokan/api/text.ts';
import { mustWaitFor } from '../../../storage/copy/waiting-for-space.ts';
import type { ConfigProperties } from '../../core/config/config-file.ts';
import type { ChangeContext } from '../../core/guest-services.ts';
import { requireLxcConfig } from '../config.ts';
import { runContainerSetup } from '../lifecycle/run-setup.ts';
import { type UnpackedTemplate, unpackTemplate } from '../template/unpack.ts';
import { withUnpackedVolumes } from '../template/unpack-once.ts';
import { containerVolumes } from '../volumes/task-mount.ts';
import { formatVolume, parseVolume } from '../volumes/volume-value.ts';
import { prepareVolume, type VolumeOwner } from '../volumes/volumes.ts';
import { formatImageSettings, parseImageSettings } from './image-settings.ts';

export interface NewRoot {
  readonly volid: string;
  /** Value of `oci-config`. */
  readonly settings: string;
}

/** Unpacks an image into a new volume with the storage, size and options of `rootfs`. The container can be running. */
export async function unpackNewRoot(
  owner: VolumeOwner,
  properties: ConfigProperties,
  archive: string,
  context: ChangeContext,
): Promise<NewRoot> {
  const { services, vmid, ids } = owner;
  const { size: _size, ...present } = parseVolume('rootfs', properties.rootfs ?? '');
  const { storage } = parseVolumeId(present.volume);
  const gib = (await services.storage.info(present.volume)).size / 1024 ** 3;
  const request = formatVolume('rootfs', { ...present, volume: `${storage}:${gib}` });
  const created = await prepareVolume(owner, 'rootfs', request, context);
  const log = (line: AnyText) => context.log(line);
  const unpack = (root: string) =>
    unpackTemplate({
      archive,
      root,
      ids,
      scratch: services.paths.run,
      reservations: services.storage.reservations,
      signal: context.signal,
      mustWait: mustWaitFor(services.storage, [storage]),
      onProgress: (fraction) => context.progress?.(fraction, msg`[lxc.extracting] extracting`),
      log,
    });
  const volumes = containerVolumes({ rootfs: created });
  const setUp = async (root: string, { program }: UnpackedTemplate) => {
    if (!program)
      throw new RyokanError(
        'parameter',
        msg`[application.notAnImage] '${posix.basename(archive)}' is a system template, not an OCI image`,
      );
    const stored = formatImageSettings(program.settings);
    // A start cannot write the host name and the DNS servers to a read-only root.
    if (present.ro) {
      const config = requireLxcConfig({ ...properties, 'oci-config': stored }, vmid);
      await runContainerSetup({ vmid, root, ids, config, log });
    }
    return stored;
  };
  const settings = await withUnpackedVolumes(owner, volumes, archive, context, unpack, setUp);
  return { volid: parseVolume('rootfs', created).volume, settings };
}

export const mountPaths = (properties: ConfigProperties): string[] =>
  lxcMountKeys.flatMap((key) => {
    const text = properties[key];
    return text === undefined ? [] : [posix.resolve('/', parseVolume(key, text).mp ?? '')];
  });

/** Returns the volumes of the image that have no mount point, and whose data is therefore in the root file system. */
export function volumesInRoot(properties: ConfigProperties): string[] {
  const mounted = mountPaths(properties);
  const volumes = parseImageSettings(properties['oci-config'] ?? '')?.Volumes ?? [];
  return volumes.filter(
    (path) =>
      !mounted.includes(path) && ![...mounted, ...volumes].some((parent) => path.startsWith(`${parent}/`)),
  );
}

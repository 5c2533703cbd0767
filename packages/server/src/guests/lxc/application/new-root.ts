/** Builds the root file system for another image of an application. */

import { mkdir, rm } from 'node:fs/promises';
import { posix } from 'node:path';
import { RyokanError } from '@ryokan/api/errors.ts';
import { lxcMountKeys } from '@ryokan/api/schema/lxc-config.ts';
import { parseVolumeId } from '@ryokan/api/schema/volume-id.ts';
import { type AnyText, msg } from '@ryokan/api/text.ts';
import { copyTree } from '../../../storage/copy/files/tar/copy-tree.ts';
import { flushTree } from '../../../storage/copy/files/tree-place.ts';
import { mustWaitFor } from '../../../storage/copy/waiting-for-space.ts';
import type { ConfigProperties } from '../../core/config/config-file.ts';
import type { ChangeContext } from '../../core/guest-services.ts';
import { requireLxcConfig } from '../config.ts';
import { stagingDir } from '../host-input.ts';
import { runContainerSetup } from '../lifecycle/run-setup.ts';
import { ContainerTree } from '../setup/tree.ts';
import { unpackTemplate } from '../template/unpack.ts';
import { MountNamespace } from '../volumes/mount-namespace.ts';
import { withMounted } from '../volumes/task-mount.ts';
import { formatVolume, parseVolume } from '../volumes/volume-value.ts';
import { mountArguments, prepareVolume, type VolumeOwner } from '../volumes/volumes.ts';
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
  const settings = await withMounted(owner, { rootfs: created }, context, async (root) => {
    const { program } = await unpackTemplate({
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
  });
  return { volid: parseVolume('rootfs', created).volume, settings };
}

/** Returns the volumes of the image that have no mount point, and whose data is therefore in the root file system. */
export function volumesInRoot(properties: ConfigProperties): string[] {
  const mounted = lxcMountKeys.flatMap((key) => {
    const text = properties[key];
    return text === undefined ? [] : [posix.resolve('/', parseVolume(key, text).mp ?? '')];
  });
  const volumes = parseImageSettings(properties['oci-config'] ?? '')?.Volumes ?? [];
  return volumes.filter(
    (path) =>
      !mounted.includes(path) && ![...mounted, ...volumes].some((parent) => path.startsWith(`${parent}/`)),
  );
}

/** Copies `volumesInRoot` from the root of the stopped container to the volume `newRoot`. */
export async function carryOverVolumes(
  { services, ids }: VolumeOwner,
  properties: ConfigProperties,
  newRoot: string,
  context: ChangeContext,
): Promise<void> {
  const paths = volumesInRoot(properties);
  if (paths.length === 0) return;
  const root = { ...parseVolume('rootfs', properties.rootfs ?? ''), ro: false };
  const namespace = await MountNamespace.open([], services.paths.lxcRun);
  const mounted: string[] = [];
  const mount = async (name: string, volume: string) => {
    const target = namespace.folder(name);
    await namespace.mount(await mountArguments({ services }, 'rootfs', { ...root, volume }, target));
    mounted.push(target);
    return new ContainerTree(namespace.path(target), ids);
  };
  try {
    const [from, to] = [await mount('old', root.volume), await mount('new', newRoot)];
    for (const path of paths.filter((volume) => from.kind(volume) === 'folder')) {
      context.log(
        msg`[application.carriesOver] copying '${path}', which has no mount point, to the new root`,
      );
      // The trees are mounted only in the namespace, so these are their paths there.
      const [source, copy] = [from.folderOnNode(path), to.folderOnNode(path)];
      if (!copy.startsWith(`${stagingDir}/new/`))
        throw new RyokanError(
          'unsupported',
          msg`[application.volumeIsRoot] '${path}' links to the root directory in the new image. Give it a mount point first`,
        );
      // As with a volume of Docker, the present files hide those of the new image.
      await rm(namespace.path(copy), { recursive: true });
      await mkdir(namespace.path(copy));
      await copyTree(
        { namespace: namespace.pid, key: path, source, copy },
        { signal: context.signal, onProgress: (fraction) => context.progress?.(fraction, path) },
      );
      await flushTree({ namespace: namespace.pid, folder: copy });
    }
  } finally {
    try {
      // The volumes are mounted again right afterward, so their release must be complete.
      for (const target of mounted) await namespace.unmount(target);
    } finally {
      namespace.close();
    }
  }
}

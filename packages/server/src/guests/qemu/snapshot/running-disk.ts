/** Describes how to open the images of a running VM's disk, with the same drive options as at start. */
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import type { GuestDisk } from '../../core/driver.ts';
import type { GuestServices } from '../../core/guest-services.ts';
import { readGuest } from '../../core/guest-store.ts';
import { fileNode, imageNodes } from '../command-line/devices/block.ts';
import { configuredDrives } from '../command-line/drive-options.ts';
import { requireQemuConfig } from '../config.ts';
import { resolveVolume } from '../lifecycle/start-host.ts';
import { ioUringSupport } from '../qemu-facts.ts';
import type { QmpClient } from '../qmp/client.ts';
import { layerProblem } from './disks.ts';
import type { RunningDisk } from './layers.ts';

/** Rejects with 'state' if the config has no such disk. */
export async function runningDisk(
  services: GuestServices,
  vmid: number,
  qmp: QmpClient,
  { key, volid }: GuestDisk,
): Promise<RunningDisk> {
  const { file } = readGuest(services.store, 'qemu', services.settings.node, vmid);
  const drive = configuredDrives(requireQemuConfig(file.properties, vmid)).find(
    (candidate) => candidate.key === key,
  );
  const problem = await layerProblem(services, key, file.properties[key] ?? volid);
  if (problem) throw new RyokanError('unsupported', problem);
  const volume = await resolveVolume(services, key, file.properties[key] ?? volid);
  const volumePath = volume?.source.filename;
  if (!volume || typeof volumePath !== 'string') {
    throw new RyokanError('state', msg`[qemu.diskNotOpen] '${key}' is not an image file of the running VM`);
  }
  return {
    qmp,
    key,
    volumePath,
    describe: (source, names) => {
      const { layers: _layers, ...topLayer } = volume;
      const opened = { ...topLayer, source };
      // The EFI disk has none of the regular drive options.
      if (!drive) {
        const file = fileNode(opened, names.file, {});
        return { driver: volume.format, 'node-name': names.format, file };
      }
      return imageNodes(drive, opened, names, ioUringSupport(qmp.greeting.version.qemu));
    },
  };
}

/** Driver for the `nvmeof` storage type. Its volumes are the namespaces of one NVMe over TCP subsystem. */
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import type { DriverHost, StorageConfig, StorageDriver } from '../core/driver.ts';
import { restrictAutoActivation } from '../hardware/san/auto-activation.ts';
import { connectSubsystem } from '../hardware/san/nvme.ts';
import {
  attribute,
  blockFolder,
  isOfTarget,
  kernelNameOf,
  readSanDevices,
} from '../hardware/san/topology.ts';
import { grantDeviceToGuestUser } from './device.ts';
import { createLunDriver } from './luns.ts';

export function createNvmeDriver(config: StorageConfig, host: DriverHost): StorageDriver {
  const namespaces = () => readSanDevices().filter((lun) => isOfTarget(lun, config.properties.subsysnqn));
  const path = (name: string): string => {
    const link = `/dev/disk/by-id/${name}`;
    const device = kernelNameOf(link);
    // The drives of the node have links of the same form.
    if (device === '' || namespaces().some((lun) => lun.device === device)) return link;
    throw new RyokanError('not-found', msg`[storage.volumeMissing] volume '${name}' does not exist`);
  };
  return createLunDriver(config, {
    async activate() {
      await restrictAutoActivation();
      await connectSubsystem(config.properties, host.runFolder);
    },
    // A disconnect would succeed even while a guest uses a namespace.
    deactivate: async () => {},
    list: async () =>
      namespaces().map(({ wwid, size, device }) => ({
        name: `nvme-${wwid}`,
        size,
        readOnly: attribute(blockFolder(device), 'ro') === '1',
      })),
    path,
    source: (name) => ({ driver: 'host_device', filename: path(name) }),
    prepare: (name) => grantDeviceToGuestUser(path(name)),
  });
}

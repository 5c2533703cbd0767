/** Loads a VM from an `esxi` storage, and describes it for `import-metadata`. */

import { RyokanError } from '@ryokan/api/errors.ts';
import { formatVolumeId, parseVolumeId } from '@ryokan/api/schema/volume-id.ts';
import { msg } from '@ryokan/api/text.ts';
import type { VsphereClient } from '../../storage/sources/vmware/client.ts';
import { datastoreFiles } from '../../storage/sources/vmware/datastore-files.ts';
import {
  displayName,
  type InventoryVm,
  listVms,
  volumeNameOf,
} from '../../storage/sources/vmware/inventory.ts';
import { printable } from '../../util/text/printable.ts';
import type { ImportDescription } from '../describe.ts';
import { loadVm, type VmwareVm } from './vm.ts';

/** Finds a VM by its object ID or volume name. */
export async function findEsxiVm(
  client: VsphereClient,
  by: 'id' | 'volume',
  wanted: string,
): Promise<InventoryVm> {
  const entry = (await listVms(client)).find((vm) => (by === 'id' ? vm.id : volumeNameOf(vm)) === wanted);
  if (entry) return entry;
  throw new RyokanError(
    'not-found',
    msg`[vmware.noSuchVm] the VM '${printable(wanted)}' does not exist on the VMware server`,
  );
}

export async function loadEsxiVm(
  client: VsphereClient,
  entry: InventoryVm,
  signal: AbortSignal,
): Promise<VmwareVm> {
  const networks = await client.list('Network', ['name'], { type: 'Datacenter', id: entry.datacenter.id });
  const portGroups = new Map(
    networks.map(({ id, properties }) => [id, displayName(properties.get('name')?.text ?? id)] as const),
  );
  const vm = await loadVm(datastoreFiles(client, entry.datacenter, signal), entry.path, portGroups);
  const found = vm.machine.drives.length;
  if (entry.diskCount > found)
    throw new RyokanError(
      'state',
      msg`[vmware.diskCount] VMware reports ${entry.diskCount} disks, but '${printable(entry.path)}' lists ${found}. Register the VM again in VMware`,
    );
  return vm;
}

export async function describeEsxiVolume(
  client: VsphereClient,
  volid: string,
  signal: AbortSignal,
): Promise<ImportDescription> {
  const { storage, name } = parseVolumeId(volid);
  const entry = await findEsxiVm(client, 'volume', name);
  const { machine, disks, problems } = await loadEsxiVm(client, entry, signal);
  // Clients create the VM from this result without reading the warnings, so it must have all disks.
  if (problems[0]) throw new RyokanError('unsupported', problems[0].message);
  const volumeOf = (path: string) => formatVolumeId(storage, volumeNameOf({ ...entry, path }));
  return {
    type: 'vm',
    source: 'esxi',
    'create-args': { ...machine.config },
    disks: {
      ...Object.fromEntries(disks.map(({ key, path, size }) => [key, { volid: volumeOf(path), size }])),
      ...machine.disks,
    },
    net: { ...machine.nets },
    ...(machine.secureBoot ? { 'secure-boot': 1 } : {}),
    warnings: [...(entry.power === 'off' ? [] : [{ type: 'guest-is-running' }]), ...machine.warnings],
  };
}

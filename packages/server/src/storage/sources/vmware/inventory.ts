/** Lists the datacenters, datastores and VMs of ESXi or vCenter. */

import { posix } from 'node:path';
import { printable } from '../../../util/text/printable.ts';
import type { ManagedObject, VsphereClient } from './client.ts';
import { missingFile } from './files.ts';

export interface Datacenter {
  readonly id: string;
  /** The name, preceded by the folders that contain the datacenter. */
  readonly path: string;
  readonly datastores: readonly { readonly name: string; readonly uuid: string }[];
}

export interface FileLocation {
  readonly datacenter: Datacenter;
  /** Path that starts with the name of the datastore. */
  readonly path: string;
}

export type VmPowerState = 'on' | 'off' | 'unknown';

export interface InventoryVm extends FileLocation {
  /** Managed object ID. Names are not unique. */
  readonly id: string;
  readonly name: string;
  readonly power: VmPowerState;
  readonly isTemplate: boolean;
  readonly diskCount: number;
}

const textOf = ({ properties }: ManagedObject, path: string): string => properties.get(path)?.text ?? '';

/** vSphere escapes `%`, `/` and `\` in the names of objects. */
export const displayName = (name: string): string =>
  printable(name.replace(/%(?:25|2f|5c)/gi, decodeURIComponent));

export const powerProperties = ['runtime.powerState', 'runtime.connectionState'];

/** vCenter keeps reporting the last known state of a VM whose host is disconnected. A suspended VM is not off. */
export function powerStateOf(properties: ManagedObject['properties']): VmPowerState {
  const [power, connection] = powerProperties.map((path) => properties.get(path)?.text);
  if (connection !== 'connected') return 'unknown';
  return power === 'poweredOn' ? 'on' : power === 'poweredOff' ? 'off' : 'unknown';
}

export async function listDatacenters(client: VsphereClient): Promise<Datacenter[]> {
  const root = await client.service('rootFolder');
  const datacenters: Datacenter[] = [];
  for (const object of await client.list('Datacenter', ['name', 'parent'])) {
    const names = [textOf(object, 'name')];
    for (let id = textOf(object, 'parent'); id !== '' && id !== root.id && names.length < 32;) {
      const folder = { id, properties: await client.properties({ type: 'Folder', id }, ['name', 'parent']) };
      names.unshift(textOf(folder, 'name'));
      id = textOf(folder, 'parent');
    }
    const stores = await client.list('Datastore', ['name', 'summary.url'], {
      type: 'Datacenter',
      id: object.id,
    });
    const datastores = stores.map((store) => ({
      name: textOf(store, 'name'),
      uuid: posix.basename(textOf(store, 'summary.url')),
    }));
    datacenters.push({ id: object.id, path: names.join('/'), datastores });
  }
  return datacenters;
}

const vmProperties = [
  'name',
  'summary.config.vmPathName',
  'summary.config.template',
  'summary.config.numVirtualDisks',
  ...powerProperties,
];
/** vCenter creates these agents for its own cluster services. */
const clusterAgentName = /^vCLS(?:-[0-9a-f-]{36}| \(\d+\))$/;

export async function listVms(client: VsphereClient): Promise<InventoryVm[]> {
  const vms: InventoryVm[] = [];
  for (const datacenter of await listDatacenters(client)) {
    for (const vm of await client.list('VirtualMachine', vmProperties, {
      type: 'Datacenter',
      id: datacenter.id,
    })) {
      const [, datastore = '', file = ''] =
        /^\[(.*?)\] ?(.*)$/s.exec(textOf(vm, 'summary.config.vmPathName')) ?? [];
      const name = displayName(textOf(vm, 'name'));
      if (clusterAgentName.test(name)) continue;
      vms.push({
        id: vm.id,
        name,
        datacenter,
        path: `${datastore}/${file}`,
        power: powerStateOf(vm.properties),
        isTemplate: textOf(vm, 'summary.config.template') === 'true',
        diskCount: Number(textOf(vm, 'summary.config.numVirtualDisks')),
      });
    }
  }
  return vms;
}

/** Returns `DATACENTER/DATASTORE/PATH`. A comma is escaped, because it would end the value of `import-from`. */
export const volumeNameOf = ({ datacenter, path }: FileLocation): string =>
  `${datacenter.path}/${path}`.replace(/,|%(?=2C|25)/g, encodeURIComponent);

export async function locateVolume(client: VsphereClient, volume: string): Promise<FileLocation> {
  const name = volume.replace(/%2C|%25/g, decodeURIComponent);
  const datacenter = (await listDatacenters(client)).find(({ path }) => name.startsWith(`${path}/`));
  if (!datacenter) throw missingFile(name);
  return { datacenter, path: name.slice(datacenter.path.length + 1) };
}

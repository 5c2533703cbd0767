/** Reads the VLANs of a VM's port groups. A VMX file has only their names or keys. */

import { type AnyText, msg } from '@ryokan/api/text.ts';
import { child, children, childText, type XmlElement } from '../../storage/sources/import/xml.ts';
import type { VsphereClient } from '../../storage/sources/vmware/client.ts';
import type { Dictionary } from '../../storage/sources/vmware/dictionary.ts';
import { displayName } from '../../storage/sources/vmware/inventory.ts';
import { type ObjectReference, VsphereFault } from '../../storage/sources/vmware/soap.ts';
import { printable } from '../../util/text/printable.ts';
import type { GuestDescription, SourceNic, SourceNote } from '../assistant/source.ts';
import { ethernetDevices } from './vmx-machine.ts';

/** 0 means untagged. A private VLAN, which has no equivalent here, is 'unknown'. */
type Vlan = number | 'trunk' | 'unknown';

/** A standard port group with this ID passes all VLANs to the guest. */
const trunkId = 4095;

function vlanOf(spec: XmlElement | undefined): Vlan {
  if (spec?.attributes.get('type')?.endsWith('TrunkVlanSpec')) return 'trunk';
  const id = Number(/^\d{1,4}$/.exec(childText(spec, 'vlanId') ?? '')?.[0]);
  return id < trunkId ? id : id === trunkId ? 'trunk' : 'unknown';
}

/** The account may see the VM, but not its host or switch. That must not prevent the import. */
const readIfPermitted = (client: VsphereClient, target: ObjectReference, path: string) =>
  client.property(target, path).catch((error: unknown) => {
    if (error instanceof VsphereFault) return undefined;
    throw error;
  });

/** Each host has its own standard port groups, and the same name can have another VLAN on another host. */
async function standardVlan(client: VsphereClient, vmId: string, name: string): Promise<Vlan> {
  const host = await readIfPermitted(client, { type: 'VirtualMachine', id: vmId }, 'runtime.host');
  const system =
    host &&
    (await readIfPermitted(client, { type: 'HostSystem', id: host.text }, 'configManager.networkSystem'));
  const groups =
    system &&
    (await readIfPermitted(client, { type: 'HostNetworkSystem', id: system.text }, 'networkInfo.portgroup'));
  const specs = children(groups, 'HostPortGroup').map((group) => child(group, 'spec'));
  return vlanOf(specs.find((spec) => displayName(childText(spec, 'name') ?? '') === displayName(name)));
}

async function distributedVlan(client: VsphereClient, id: string): Promise<Vlan> {
  const group = { type: 'DistributedVirtualPortgroup', id };
  return vlanOf(child(await readIfPermitted(client, group, 'config.defaultPortConfig'), 'vlan'));
}

function vlanText(network: string, vlan: Exclude<Vlan, number>): AnyText {
  if (vlan === 'unknown')
    return msg`[vmware.vlanUnknown] The VLAN of the port group '${network}' is unknown. If it has one, enter it in the network mapping`;
  return msg`[vmware.vlanTrunk] The port group '${network}' passes several VLANs to the guest. Map it to a VLAN-aware bridge without a tag`;
}

/** Adds the VLAN of its port group to each network device, or a warning if it is not a single VLAN. */
export async function withVlans(
  client: VsphereClient,
  guest: GuestDescription,
  vmx: Dictionary,
): Promise<GuestDescription> {
  const nics: SourceNic[] = [];
  const notes: SourceNote[] = [];
  const devices = ethernetDevices(vmx);
  for (const [index, { key, network }] of guest.nics.entries()) {
    const group = vmx.get(`${devices[index]}.dvs.portgroupid`);
    const vlan = await (group ? distributedVlan(client, group) : standardVlan(client, guest.id, network));
    nics.push({ key, network, ...(typeof vlan === 'number' && vlan > 0 ? { vlan } : {}) });
    if (typeof vlan !== 'number')
      notes.push({ level: 'warning', key, message: vlanText(printable(network), vlan) });
  }
  return { ...guest, nics, notes: [...guest.notes, ...notes] };
}

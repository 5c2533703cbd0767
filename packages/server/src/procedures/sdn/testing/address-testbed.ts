/** A store with the guest hooks and the applied VNet `net1` in the zone `home`. */
import { MemoryStore } from '../../../config-store/memory-store.ts';
import { guestPath, removeGuest } from '../../../guests/core/guest-store.ts';
import { withGuestHooks } from '../../../guests/transaction-hooks.ts';
import { commitRunning, prepareApply } from '../../../network/sdn/config/change.ts';
import { readAllocations } from '../../../network/sdn/ipam/state.ts';
import { addressFindings, syncAddresses } from '../address-sync.ts';

export const author = 'ann@pve';
export const macOf = (id: number): string => `BC:24:11:00:00:${id.toString(16).toUpperCase()}`;
export const vmText = (id: number): string =>
  `name: vm${id}\nnet0: virtio=${macOf(id).toLowerCase()},bridge=net1\n`;
export const section = (...lines: string[]): string => `${lines.join('\n\t')}\n\n`;
export const subnet4 = (prefix = 29): string =>
  section(`subnet: home-10.0.0.0-${prefix}`, 'vnet net1', 'gateway 10.0.0.1');
export const subnet6 = section(
  'subnet: home-fd00::-64',
  'vnet net1',
  'gateway fd00::1',
  'dhcp-range start-address=fd00::10,end-address=fd00::20',
);

export async function addressTestbed(zone = ['ipam pve'], files: Record<string, string> = {}) {
  const engine = new MemoryStore();
  const store = withGuestHooks(engine);
  const write = (texts: Record<string, string | null>) =>
    store.commit(
      [],
      Object.entries(texts).map(([path, text]) => ({ path, text })),
      { author },
    );
  const apply = async (texts: Record<string, string | null>) => {
    await write(texts);
    await commitRunning(store, prepareApply(store, undefined), { author });
  };
  await apply({
    'sdn/zones.cfg': section('simple: home', 'dhcp dnsmasq', ...zone),
    'sdn/vnets.cfg': section('vnet: net1', 'zone home'),
    'sdn/subnets.cfg': subnet4(),
    ...files,
  });
  return {
    engine,
    store,
    write,
    apply,
    put: (vmid: number, text = vmText(vmid)) =>
      write({ [guestPath('qemu', 'pve1', vmid)]: text, [`vmlist/${vmid}`]: 'qemu pve1\n' }),
    remove: (vmid: number) => removeGuest(store, 'qemu', 'pve1', vmid, author),
    addresses: (vmid?: number) =>
      readAllocations(store)
        .filter((other) => other.vmid === vmid)
        .map(({ ip }) => ip),
    sync: () => syncAddresses(store, 'pve1', new AbortController().signal),
    findings: () =>
      [...addressFindings(store)].map(({ id, evidence }) => `${id} ${evidence ?? ''}`).join('\n'),
  };
}

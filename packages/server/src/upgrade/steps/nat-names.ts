/** Up to format 4, the NAT bridge published the name that a guest sent by DHCP. That name keeps resolving. */
import { natNames } from '../../guests/network/nat-watch.ts';
import { natBridge, natLeases, natNamesFile } from '../../network/nat-bridge.ts';
import type { UpgradeStep } from '../step.ts';

export const leasedNatNames: UpgradeStep = {
  name: 'leased-nat-names',
  changes: 'files',
  async run(services) {
    const bridge = natBridge(services);
    if (!bridge || natNamesFile.read(services)) return;
    const leased = new Map(
      natLeases(services).flatMap(({ mac, hostname }) => (hostname ? [[mac, hostname]] : [])),
    );
    if (leased.size === 0) return;
    const place = { node: services.settings.node, bridge: bridge.name };
    const names = natNames(services.store, place, []).map((name) => {
      const formerName = leased.get(name.mac.toUpperCase());
      return formerName && name.hostname ? { ...name, formerName } : name;
    });
    await natNamesFile.write(services, names);
  },
};

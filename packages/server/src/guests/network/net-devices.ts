/** Reads the properties that the network devices of VMs and containers have in common. */
import { isOn } from '../../network/firewall/compile-chain.ts';
import type { ConfigProperties } from '../core/config/config-file.ts';

export interface NetDevice {
  /** Config key, such as `net0`. */
  readonly key: string;
  readonly bridge: string | undefined;
  /** The VLAN ID. */
  readonly tag: string | undefined;
  readonly mac: string | undefined;
  readonly firewall: boolean;
  /** Static addresses of a container, or those that cloud-init assigns to a VM. */
  readonly addresses: string[];
}

export function netDevicesOf(properties: ConfigProperties): NetDevice[] {
  return Object.keys(properties)
    .filter((key) => /^net\d+$/.test(key))
    .sort((a, b) => a.length - b.length || a.localeCompare(b))
    .map((key) => {
      const options = `${properties[key]},${properties[key.replace('net', 'ipconfig')] ?? ''}`;
      const option = (name: string) => new RegExp(`(?:^|,)${name}=([^,]+)`).exec(options)?.[1];
      return {
        key,
        bridge: option('bridge'),
        tag: option('tag'),
        mac: /=((?:[\da-f]{2}:){5}[\da-f]{2}),/i.exec(options)?.[1],
        firewall: isOn(option('firewall'), false),
        addresses: [option('ip'), option('ip6')].flatMap((cidr) => /^([^/]+)\//.exec(cidr ?? '')?.[1] ?? []),
      };
    });
}

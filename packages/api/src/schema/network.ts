/** Types of node network interfaces. Used in API parameters, API results and /etc/network/interfaces. */

export const interfaceTypes = [
  'bridge',
  'bond',
  'eth',
  'alias',
  'vlan',
  'fabric',
  'OVSBridge',
  'OVSBond',
  'OVSPort',
  'OVSIntPort',
  'vnet',
] as const;
export type InterfaceType = (typeof interfaceTypes)[number];

/** Address configuration methods of an interface. */
export const addressMethods = ['loopback', 'dhcp', 'manual', 'static', 'auto'] as const;
export type AddressMethod = (typeof addressMethods)[number];

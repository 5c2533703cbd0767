/**
 * Translates tap settings to iproute2 commands, which tap.ts runs. These functions are pure, so features that
 * the test machine's kernel lacks can still be tested.
 */

/** Network device settings that can change while the guest is running. */
export interface TapSettings {
  readonly bridge: string;
  /** VLAN ID for untagged packets. */
  readonly tag?: number | undefined;
  /** VLANs that pass tagged, such as `2;5-10`. */
  readonly trunks?: string | undefined;
  /** Rate limit per direction in MB/s (1 MB = 1024² bytes). 0 or undefined means unlimited. */
  readonly rate?: number | undefined;
}

/**
 * Returns the `bridge` batch commands for a port of a VLAN-aware bridge. If neither `tag` nor `trunks` is
 * set, the port passes all VLANs tagged, as users expect. Untagged packets then belong to VLAN 1.
 */
export function portVlanCommands(ifname: string, { tag, trunks }: Omit<TapSettings, 'bridge'>): string[] {
  const passed = trunks !== undefined && trunks !== '' ? trunks.split(';') : tag ? [] : ['2-4094'];
  return [
    `vlan del dev ${ifname} vid 1-4094`,
    ...passed.map((vid) => `vlan add dev ${ifname} vid ${vid}`),
    `vlan add dev ${ifname} vid ${tag || 1} pvid untagged`,
  ];
}

/**
 * Returns the name of the ifb device that shapes a guest's outbound traffic. It is never longer than the
 * tap's name.
 */
export function shaperName(tap: string): string {
  return tap.replace(/^(?:tap|veth)/, 'ifb');
}

/**
 * Minimum burst size. The burst is normally 20 ms worth of traffic, but it must be large enough for the
 * largest packet that the kernel forwards.
 */
const minBurstBytes = 128 * 1024;

/**
 * Returns the `tc` batch commands for a rate limit. Traffic to the guest is shaped on the tap. Traffic from
 * the guest cannot be queued there, so it is redirected through an ifb device. Queuing lets TCP reach the
 * limit, whereas a policer that drops excess packets reaches only about half of it.
 */
export function shapeCommands(ifname: string, rate: number): string[] {
  const shaper = shaperName(ifname);
  const bytes = rate * 1024 ** 2;
  const limit = `tbf rate ${Math.max(8, Math.round(bytes * 8))}bit burst ${Math.max(minBurstBytes, Math.round(bytes / 50))}b latency 100ms`;
  return [
    `qdisc replace dev ${ifname} root ${limit}`,
    `qdisc replace dev ${shaper} root ${limit}`,
    `qdisc add dev ${ifname} handle ffff: ingress`,
    `filter add dev ${ifname} parent ffff: protocol all prio 1 u32 match u32 0 0 action mirred egress redirect dev ${shaper}`,
  ];
}

/** Returns the commands that remove a rate limit. Each may fail if no limit is set. */
export function unshapeCommands(ifname: string): string[] {
  return [`qdisc del dev ${ifname} root`, `qdisc del dev ${ifname} handle ffff: ingress`];
}

/**
 * Returns the name of the per-VLAN bridge for a bridge that is not VLAN-aware, such as `vmbr0v5`, or
 * undefined if it would be too long.
 */
export function vlanBridgeName(bridge: string, tag: number): string | undefined {
  const name = `${bridge}v${tag}`;
  return name.length <= 15 ? name : undefined;
}

/**
 * Returns the `ip` batch commands that create a per-VLAN bridge and connect it to that VLAN on each uplink.
 * `uplinks` are the parent bridge's physical ports, such as `eno1` or `bond0`.
 */
export function vlanBridgeCommands(
  bridge: string,
  tag: number,
  facts: { readonly uplinks: readonly string[]; readonly mtu: number; readonly alias: string },
): string[] {
  const name = `${bridge}v${tag}`;
  return [
    `link add name ${name} mtu ${facts.mtu} type bridge stp_state 0 forward_delay 0`,
    `link set dev ${name} alias ${JSON.stringify(facts.alias)}`,
    ...facts.uplinks.flatMap((uplink) => [
      `link add link ${uplink} name ${vlanDevice(uplink, tag)} type vlan id ${tag}`,
      `link set dev ${vlanDevice(uplink, tag)} master ${name} up`,
    ]),
    `link set dev ${name} up`,
  ];
}

export const vlanBridgeAlias = (bridge: string, tag: number): string => `ryokan vlan ${tag} of ${bridge}`;

/** Returns the name of a VLAN device, such as `eno1.5`, truncating the uplink's name if necessary. */
export function vlanDevice(uplink: string, tag: number): string {
  return `${uplink.slice(0, 14 - String(tag).length)}.${tag}`;
}

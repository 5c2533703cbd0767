/** Orders the bridges of a node. The first one is the default for a new network device. */

/** Bridges of other programs, and those that the node creates for a VLAN or a firewall. */
export const internalBridge = /^(?:docker|br-|virbr|lxcbr|lxdbr|incusbr|podman|cni|fwbr|z_|vrfbr_)|\dv\d+$/;

function rankOf(name: string): number {
  if (/^vmbr\d+$/.test(name)) return 0;
  return internalBridge.test(name) ? 2 : 1;
}

export const sortBridges = (names: readonly string[]): string[] =>
  [...names].sort((a, b) => rankOf(a) - rankOf(b) || a.localeCompare(b, 'en', { numeric: true }));

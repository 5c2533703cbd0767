/** Orders the bridges of a node. Forms preselect the first one. */

/** Bridges of other programs and of SDN zones. Mirrors `internalBridge` in the server's launch/places.ts. */
const internalBridge = /^(?:docker|br-|virbr|lxcbr|lxdbr|incusbr|podman|cni|fwbr|z_|vrfbr_)|\dv\d+$/;

function rankOf(name: string): number {
  if (/^vmbr\d+$/.test(name)) return 0;
  return internalBridge.test(name) ? 2 : 1;
}

export const sortBridges = (names: readonly string[]): string[] =>
  [...names].sort((a, b) => rankOf(a) - rankOf(b) || a.localeCompare(b, 'en', { numeric: true }));

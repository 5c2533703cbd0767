/**
 * Detects that this node has lost its own network. The only voter of a cluster keeps its quorum without any network,
 * so the quorum does not tell it whether the other node or the switch has failed.
 */
import { run } from '../../host/process/exec.ts';

/** An entry of `ip -json -details address`. */
export interface IpInterface {
  readonly ifname: string;
  readonly flags: readonly string[];
  readonly master?: string;
  /** The parent of a VLAN. */
  readonly link?: string | null;
  readonly linkinfo?: { readonly info_kind?: string };
  readonly addr_info?: readonly { readonly local?: string; readonly scope?: string }[];
}

/** An entry of `ip -json route show default`. */
export interface IpRoute {
  readonly dev?: string;
  readonly nexthops?: readonly IpRoute[];
}

/** These ports give a bridge a carrier although they lead nowhere. */
const guestPort = /^(?:tap|veth|fwpr|fwln)\d+[ip]\d+$/;

/**
 * Returns true if neither a cluster network nor the default route has a carrier. The cluster networks alone do not
 * suffice, because a direct cable also loses its carrier when the other node loses power.
 */
export function lacksUplink(
  interfaces: readonly IpInterface[],
  defaultRoutes: readonly IpRoute[],
  clusterAddresses: readonly string[],
): boolean {
  const hasCarrier = ({ ifname, flags, link, linkinfo }: IpInterface): boolean => {
    if (!flags.includes('LOWER_UP') || guestPort.test(ifname)) return false;
    if (linkinfo?.info_kind === 'bridge')
      return interfaces.some((port) => port.master === ifname && hasCarrier(port));
    const parent = linkinfo?.info_kind === 'vlan' && interfaces.find((other) => other.ifname === link);
    return parent ? hasCarrier(parent) : true;
  };
  const routed = defaultRoutes.flatMap((route) => route.nexthops ?? [route]).map(({ dev }) => dev);
  // Without a default route, any configured network may be the one that the users are on.
  const uplinks = interfaces.filter(
    ({ ifname, addr_info = [] }) =>
      routed.includes(ifname) ||
      addr_info.some(
        ({ local = '', scope }) =>
          clusterAddresses.includes(local) || (routed.length === 0 && scope === 'global'),
      ),
  );
  return uplinks.length > 0 && !uplinks.some(hasCarrier);
}

async function ip<Entry>(...args: string[]): Promise<Entry[]> {
  const { stdout } = await run('ip', ['-json', ...args], { timeout: 5000 });
  return stdout.trim() === '' ? [] : (JSON.parse(stdout) as Entry[]);
}

/** Applies `lacksUplink` to the present state of the host. */
export async function isCutOff(clusterAddresses: readonly string[]): Promise<boolean> {
  const interfaces = await ip<IpInterface>('-details', 'address');
  const routes = [
    ...(await ip<IpRoute>('-4', 'route', 'show', 'default')),
    ...(await ip<IpRoute>('-6', 'route', 'show', 'default')),
  ];
  return lacksUplink(interfaces, routes, clusterAddresses);
}

/** Reads the routes and neighbors of fabrics and EVPN zones from the kernel, FRR and WireGuard. */
import { fabricInterfaceFields } from '@ryokan/api/schema/sdn/routing.ts';
import type { DataPaths } from '../../../host/paths.ts';
import { run } from '../../../host/process/exec.ts';
import { runTool } from '../../../host/process/tools.ts';
import { type FabricNode, parseEach } from '../model.ts';
import { Frr } from './frr.ts';
import { hostRoute, ipv4, ipv6 } from './frr-config.ts';

interface NextHop {
  readonly dev?: string;
  readonly gateway?: string;
  readonly via?: { readonly host: string };
}

interface KernelRoute extends NextHop {
  readonly dst: string;
  readonly protocol?: string;
  readonly metric?: number;
  readonly nexthops?: readonly NextHop[];
}

interface Neighbor {
  readonly neighbor: string;
  readonly status: string;
  readonly uptime: string;
}

async function kernelRoutes(selector: readonly string[]) {
  const read = async (flag: string, any: string) => {
    const { stdout } = await run('ip', ['-json', flag, 'route', 'show', ...selector]);
    return (JSON.parse(stdout.trim() || '[]') as KernelRoute[]).map((route) => {
      const { dst, protocol = 'boot', metric = 0 } = route;
      const target = dst === 'default' ? any : dst;
      const hops: readonly NextHop[] = route.nexthops ?? [route];
      return { ip: target.includes('/') ? target : hostRoute(target), protocol, metric, hops };
    });
  };
  return [...(await read('-4', ipv4.any)), ...(await read('-6', ipv6.any))];
}

const hopNames = (hops: readonly NextHop[]) =>
  hops.flatMap(({ gateway, via, dev }) => gateway ?? via?.host ?? dev ?? []);
const devicesOf = (node: FabricNode) =>
  parseEach(fabricInterfaceFields, node.interfaces).map(({ name }) => name);
const rowsOf = (table: string) =>
  table
    .trim()
    .split('\n')
    .map((line) => line.trim().split(/\s+/));

export const zoneRoutes = async (zone: string) =>
  (await kernelRoutes(['vrf', `vrf_${zone}`])).map(({ hops, ...route }) => ({
    ...route,
    nexthops: hopNames(hops),
  }));

export async function fabricRoutes(node: FabricNode) {
  const devices = devicesOf(node);
  // iproute2 prints the number of OpenFabric unless FRR's list of names is installed.
  const protocols = { ospf: ['ospf'], bgp: ['bgp'], openfabric: ['openfabric', '197'], wireguard: ['boot'] };
  return (await kernelRoutes([]))
    .filter(
      ({ protocol, hops }) =>
        protocols[node.protocol].includes(protocol) && hops.some(({ dev = '' }) => devices.includes(dev)),
    )
    .map(({ ip, hops }) => ({ route: ip, via: hopNames(hops) }));
}

export async function fabricInterfaces(node: FabricNode) {
  const links = JSON.parse((await run('ip', ['-json', 'link'])).stdout) as {
    ifname: string;
    flags: string[];
  }[];
  return parseEach(fabricInterfaceFields, node.interfaces).map(({ name, ip, network_type }) => ({
    name,
    state: links.some(({ ifname, flags }) => ifname === name && flags.includes('LOWER_UP')) ? 'up' : 'down',
    type: (node.protocol === 'ospf' && (network_type ?? (ip && 'broadcast'))) || 'point-to-point',
  }));
}

interface OspfNeighbor {
  readonly ifaceName: string;
  readonly converged: string;
  readonly upTime?: string;
}

interface BgpNeighbor {
  readonly hostname?: string;
  readonly bgpState: string;
  readonly bgpTimerUpString?: string;
}

export async function fabricNeighbors(paths: DataPaths, node: FabricNode): Promise<Neighbor[]> {
  const frr = new Frr(paths);
  const devices = devicesOf(node);
  switch (node.protocol) {
    case 'wireguard':
      return (await Promise.all(devices.map(wireguardNeighbors))).flat();
    case 'ospf': {
      const { neighbors = {} } = JSON.parse(await frr.show('ip ospf neighbor json')) as {
        neighbors?: Record<string, OspfNeighbor[]>;
      };
      return Object.entries(neighbors).flatMap(([neighbor, links]) =>
        links
          .filter(({ ifaceName }) => devices.includes(ifaceName.split(':')[0] ?? ''))
          .map(({ converged, upTime = '' }) => ({ neighbor, status: converged, uptime: upTime })),
      );
    }
    case 'bgp':
      return Object.entries(JSON.parse(await frr.show('bgp neighbors json')) as Record<string, BgpNeighbor>)
        .filter(([device]) => devices.includes(device))
        .map(([device, peer]) => ({
          neighbor: peer.hostname ?? device,
          status: peer.bgpState,
          uptime: peer.bgpTimerUpString ?? '',
        }));
    case 'openfabric': {
      // The text has the same form in all versions of FRR, unlike the JSON.
      const entry = /(?<!\S)(\S+)\s+Interface: (\S+), Level: \d, State: (\w+).*\n.*Last: (\S+)/g;
      return [...(await frr.show('openfabric neighbor detail')).matchAll(entry)].flatMap(
        ([, neighbor = '', device = '', status = '', uptime = '']) =>
          devices.includes(device) ? [{ neighbor, status, uptime }] : [],
      );
    }
  }
}

/** WireGuard discards a session this long after its handshake. */
const sessionSeconds = 180;

async function wireguardNeighbors(device: string): Promise<Neighbor[]> {
  const { stdout } = await runTool('wg', ['show', device, 'latest-handshakes']);
  return rowsOf(stdout).flatMap(([neighbor, time]) =>
    neighbor
      ? [{ neighbor, status: Date.now() / 1000 - Number(time) < sessionSeconds ? 'Up' : 'Idle', uptime: '' }]
      : [],
  );
}

interface EvpnPath {
  readonly ip?: string;
  readonly mac?: string;
  readonly bestpath?: boolean;
  readonly nexthops?: readonly { readonly ip: string }[];
}

export async function learnedAddresses(paths: DataPaths, vni: number) {
  const text = await new Frr(paths).show(`bgp l2vpn evpn route vni ${vni} type macip json`);
  return Object.values(JSON.parse(text.trim() || '{}') as Record<string, number | { paths?: EvpnPath[][] }>)
    .flatMap((route) => (typeof route === 'number' ? [] : (route.paths ?? []).flat()))
    .flatMap(({ ip = '', mac, bestpath, nexthops }) =>
      mac && bestpath ? [{ ip, mac, nexthop: nexthops?.[0]?.ip ?? '' }] : [],
    );
}

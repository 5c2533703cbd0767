/** One interface to the addresses of a subnet in NetBox and phpIPAM. */
import type { Ipam } from '../../model.ts';
import { canonicalIp } from '../state.ts';
import { jsonClient, requireList, unexpectedResponse } from './http.ts';

export interface RemoteAddress {
  readonly id: number | string;
  readonly ip: string;
  /** `mac:` and the MAC address, as Proxmox VE writes it to NetBox. Without a MAC address, the description. */
  readonly owner: string;
}

export interface RemoteSubnet {
  list(): Promise<RemoteAddress[]>;
  /** Also creates the subnet if the server lacks it. */
  add(ip: string, owner: string, hostname: string): Promise<void>;
  rename(address: RemoteAddress, hostname: string): Promise<unknown>;
  remove(address: RemoteAddress): Promise<unknown>;
}

export const gatewayOwner = 'gateway (Ryokan)';
export const ownerOf = (mac: string | undefined): string =>
  mac ? `mac:${mac.toUpperCase()}` : 'reserved (Ryokan)';
const macIn = (owner: string) => /^mac:([\da-f:]{17})/i.exec(owner)?.[1];

export const remoteSubnet = (server: Ipam, cidr: string, signal: AbortSignal): RemoteSubnet =>
  (server.type === 'netbox' ? netbox : phpIpam)(server, cidr, signal);

function netbox(server: Ipam, cidr: string, signal: AbortSignal): RemoteSubnet {
  const scheme = server.token?.startsWith('nbt_') ? 'Bearer' : 'Token';
  const request = jsonClient(server, { authorization: `${scheme} ${server.token}` }, signal);
  const path = '/ipam/ip-addresses/';
  type Page = { next: string | null; results: { id: number; address: string; description: string }[] };
  return {
    async list() {
      const addresses: RemoteAddress[] = [];
      // The link to the next page is not followed, because the token must go only to the configured URL.
      while (addresses.length < 100_000) {
        const page = await request<Page>(
          'GET',
          `${path}?parent=${cidr}&limit=1000&offset=${addresses.length}`,
        );
        for (const { id, address, description } of requireList(page?.results)) {
          const mac = macIn(description);
          addresses.push({
            id,
            ip: canonicalIp(address.split('/')[0] ?? ''),
            owner: mac ? ownerOf(mac) : description,
          });
        }
        if (!page?.next) return addresses;
        if (page.results.length === 0) break;
      }
      throw unexpectedResponse();
    },
    async add(ip, description, hostname) {
      const prefixes = await request<{ results: unknown[] }>('GET', `/ipam/prefixes/?prefix=${cidr}`);
      if (requireList(prefixes?.results).length === 0)
        await request('POST', '/ipam/prefixes/', { prefix: cidr });
      await request('POST', path, {
        address: `${ip}/${cidr.split('/')[1]}`,
        description,
        dns_name: hostname,
      });
    },
    rename: ({ id }, hostname) => request('PATCH', `${path}${id}/`, { dns_name: hostname }),
    remove: ({ id }) => request('DELETE', `${path}${id}/`),
  };
}

function phpIpam(server: Ipam, cidr: string, signal: AbortSignal): RemoteSubnet {
  const request = jsonClient(server, { token: server.token ?? '' }, signal);
  type Id = RemoteAddress['id'];
  const search = async <T>(path: string): Promise<T[]> => {
    const response = await request<{ data?: T[]; message?: string }>('GET', path);
    return /^No \w+ found/i.test(response?.message ?? '') ? [] : requireList(response?.data);
  };
  const change = async (method: 'POST' | 'PATCH' | 'DELETE', path: string, body?: object) => {
    const response = await request<{ success?: boolean; id?: Id }>(method, path, body);
    if (!response?.success) throw unexpectedResponse();
    return response.id;
  };
  const findSubnet = async () =>
    (await search<{ id: Id; sectionId: Id }>(`/subnets/cidr/${cidr}/`)).find(
      ({ sectionId }) => Number(sectionId) === server.section,
    )?.id;
  return {
    async list() {
      const subnetId = await findSubnet();
      if (subnetId === undefined) return [];
      const rows = await search<{ id: Id; ip: string; mac: string | null; description: string | null }>(
        `/subnets/${subnetId}/addresses/`,
      );
      return rows.map(({ id, ip, mac, description }) => ({
        id,
        ip: canonicalIp(ip),
        owner: mac ? ownerOf(mac) : (description ?? ''),
      }));
    },
    async add(ip, description, hostname) {
      const [subnet, mask] = cidr.split('/');
      const subnetId =
        (await findSubnet()) ??
        (await change('POST', '/subnets/', { subnet, mask, sectionId: server.section }));
      await change('POST', '/addresses/', {
        subnetId,
        ip,
        hostname,
        description,
        mac: macIn(description),
        is_gateway: Number(description === gatewayOwner),
      });
    },
    rename: ({ id }, hostname) => change('PATCH', `/addresses/${id}/`, { hostname }),
    remove: ({ id }) => change('DELETE', `/addresses/${id}/`),
  };
}

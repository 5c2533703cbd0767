/** Compiles the user's prefix lists and route maps. */
import { routeExitFields, routeMatchFields, routeSetFields } from '@ryokan/api/schema/sdn/routing.ts';
import { parsePrefixEntries } from '../config/prefix-entries.ts';
import { parseEach, type SdnConfig } from '../model.ts';
import { type FrrBlock, familyOf, networkOf } from './frr-config.ts';

/** FRR spells the other keys as the API does. */
const keywords: Readonly<Record<string, string>> = {
  'route-type': 'evpn route-type',
  vni: 'evpn vni',
  'ip-address-prefix-list': 'ip address prefix-list',
  'ip6-address-prefix-list': 'ipv6 address prefix-list',
  'ip-next-hop-prefix-list': 'ip next-hop prefix-list',
  'ip6-next-hop-prefix-list': 'ipv6 next-hop prefix-list',
  'ip-next-hop-address': 'ip next-hop address',
  'ip6-next-hop-address': 'ipv6 next-hop address',
  'ip-next-hop': 'ip next-hop',
  'ip-next-hop-peer-address': 'ip next-hop peer-address',
  'ip-next-hop-unchanged': 'ip next-hop unchanged',
  'ip6-next-hop': 'ipv6 next-hop global',
  'ip6-next-hop-peer-address': 'ipv6 next-hop peer-address',
  'ip6-next-hop-prefer-global': 'ipv6 next-hop prefer-global',
  'on-match-next': 'on-match next',
  'on-match-goto': 'on-match goto',
  continue: 'on-match goto',
};

const clause = (key: string, value: string | number = '') => `${keywords[key] ?? key} ${value}`.trimEnd();

export function addFilters(frr: FrrBlock, { prefixLists, routeMaps }: SdnConfig): void {
  for (const { id, entries } of prefixLists)
    for (const { seq, action, prefix, ge, le } of parsePrefixEntries(entries)) {
      const { ip, bits } = familyOf(prefix);
      // FRR treats `ge 0` as unset, which would match only the default route.
      const longest = ge === 0 ? (le ?? bits) : le;
      const lengths = `${ge ? ` ge ${ge}` : ''}${longest ? ` le ${longest}` : ''}`;
      frr.add(`${ip} prefix-list ${id} seq ${seq} ${action} ${networkOf(prefix)}${lengths}`);
    }
  for (const entry of [...routeMaps].sort((a, b) => a.order - b.order)) {
    const name = entry['route-map-id'];
    // The API counts from 0 and FRR from 1.
    const offset = routeMaps.some((other) => other['route-map-id'] === name && other.order === 0) ? 1 : 0;
    const [exit] = parseEach(routeExitFields, entry['exit-action'] ? [entry['exit-action']] : []);
    frr
      .block(`route-map ${name} ${entry.action} ${entry.order + offset}`)
      .add(
        ...parseEach(routeMatchFields, entry.match).map(({ key, value }) => `match ${clause(key, value)}`),
        ...parseEach(routeSetFields, entry.set).map(({ key, value }) => `set ${clause(key, value)}`),
        entry.call && `call ${entry.call}`,
        exit && clause(exit.key, exit.key === 'on-match-next' ? '' : (exit.value ?? 0) + offset),
      );
  }
}

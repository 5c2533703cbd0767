/**
 * Checks that CRUSH can place all copies of a pool. Ceph accepts a pool that it cannot place. Such a pool never
 * becomes clean, and Ceph then never confirms that a failed OSD is safe to destroy.
 */
import { type AnyText, msg } from '@ryokan/api/text.ts';
import { type CephOptions, cephQuery } from '../command.ts';
import type { CephConf } from '../config/ceph-conf.ts';
import { type CrushNode, type CrushTree, readCrushTree } from '../osd/osd-map.ts';
import type { ConfigEntry } from '../osd/request.ts';
import { type Rule, readRules } from './read.ts';

export interface Placement {
  /** The number of copies or chunks. */
  readonly size: number;
  /** Buckets such as `default`, or `default~ssd` for one device class. */
  readonly roots: readonly string[];
  /** The type of bucket that holds at most one copy. */
  readonly domain: string;
}

export interface Crush {
  readonly tree: CrushTree;
  readonly rules: readonly Rule[];
}

export async function readCrush(options?: CephOptions): Promise<Crush> {
  const [tree, rules] = await Promise.all([readCrushTree(options), readRules(options)]);
  return { tree, rules };
}

/** In a rule with several levels, such as racks and then hosts, the lowest level counts as the failure domain. */
export function placementOfRule(rule: Rule | undefined, size: number): Placement | undefined {
  const domain = rule?.steps.findLast(({ op }) => op.startsWith('choose'))?.type;
  const roots = rule?.steps.flatMap(({ op, item_name = '' }) => (op === 'take' ? item_name : [])) ?? [];
  return domain === undefined ? undefined : { size, roots, domain };
}

/** `profile` has the keys of an erasure code profile. */
export function placementOfProfile(profile: Readonly<Record<string, string | undefined>>): Placement {
  const { k, m, 'crush-root': root = 'default', 'crush-device-class': deviceClass } = profile;
  return {
    size: Number(k) + Number(m),
    roots: [deviceClass ? `${root}~${deviceClass}` : root],
    domain: profile['crush-failure-domain'] ?? 'host',
  };
}

/** Returns the rule of a replicated pool that names none. ceph.conf takes precedence over the database. */
export function defaultRule(
  rules: readonly Rule[],
  conf: CephConf,
  database: readonly ConfigEntry[],
): Rule | undefined {
  const option = 'osd_pool_default_crush_rule';
  const sections = ['mon', 'global'];
  const id = [
    ...sections.map((section) => conf.get(section, option)),
    ...sections.map(
      (wanted) => database.find(({ section, name }) => section === wanted && name === option)?.value,
    ),
  ].find((value) => value !== undefined);
  return rules.find(({ rule_id }) => String(rule_id) === id) ?? rules.find(({ type }) => type === 1);
}

export const readConfigDatabase = (options?: CephOptions): Promise<ConfigEntry[]> =>
  cephQuery(['config', 'dump'], options);

/** An OSD that is down or out counts, because it is expected to return or to be replaced. */
export function countDomains({ nodes }: CrushTree, { roots, domain }: Placement): number {
  const byId = new Map(nodes.map((node) => [node.id, node]));
  const below = (node: CrushNode): CrushNode[] => [
    node,
    ...(node.children ?? []).flatMap((id) => byId.get(id) ?? []).flatMap(below),
  ];
  const domains = roots.flatMap((root) => {
    const [name, deviceClass] = root.split('~');
    const takesData = ({ type, crush_weight = 0, device_class }: CrushNode) =>
      type === 'osd' && crush_weight > 0 && (!deviceClass || device_class === deviceClass);
    return nodes
      .filter((node) => node.name === name)
      .flatMap(below)
      .filter((node) => node.type === domain && below(node).some(takesData));
  });
  return new Set(domains).size;
}

/** Returns why the pool would never have all its copies, or undefined if it can have them. */
export function placementObjection(
  name: string,
  placement: Placement | undefined,
  tree: CrushTree,
): AnyText | undefined {
  if (!placement) return undefined;
  const available = countDomains(tree, placement);
  if (available >= placement.size) return undefined;
  return msg`[ceph.poolNotPlaceable] the pool '${name}' needs ${placement.size} failure domains of the type '${placement.domain}' with suitable OSDs, but there are only ${available}. It would never become healthy, and the replacement of a failed disk could not finish. Add OSDs or choose fewer copies or chunks`;
}

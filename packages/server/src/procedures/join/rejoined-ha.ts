/**
 * Returns the HA settings that a node's guests had before the node left. The cluster removed them at that time
 * (departed-guests.ts), but the node kept them.
 */

import { catalog } from '../../config-store/catalog/catalog.ts';
import {
  formatSections,
  parseSections,
  type Section,
  sectionValue,
  withValues,
} from '../../config-store/documents/section-document.ts';
import { haPaths, vmidOf } from '../../ha/configuration.ts';
import { isRejoin, type Renames } from './join-plan.ts';
import type { Documents, PlanParts } from './plan-parts.ts';

type Parts = Pick<PlanParts, 'node' | 'own' | 'cluster'>;

const sectionsOf = (store: Documents, path: string): Section[] => parseSections(store.get(path)?.text ?? '');
const resourcesOf = (rule: Section): string[] =>
  (sectionValue(rule, 'resources') ?? '').split(/[,;\s]+/).filter(Boolean);

/** Returns the merged HA documents. Settings that the cluster has for a VMID are kept as they are. */
export function rejoinedHaDocuments(
  parts: Parts,
  { vmids, omitted }: Renames,
): [path: string, text: string][] {
  const { own, cluster } = parts;
  if (!isRejoin(parts)) return [];
  const resources = sectionsOf(cluster, haPaths.resources);
  const newId = (vmid: number) => String(vmids.get(vmid) ?? vmid);
  const added = sectionsOf(own, haPaths.resources).filter(
    ({ id }) =>
      own.get(catalog.guestClaim.path(id)) &&
      !omitted.has(Number(id)) &&
      !resources.some((known) => known.id === newId(Number(id))),
  );
  if (added.length === 0) return [];
  const rules = sectionsOf(cluster, haPaths.rules);
  for (const rule of sectionsOf(own, haPaths.rules)) {
    const sids = resourcesOf(rule)
      .filter((sid) => added.some(({ id }) => Number(id) === vmidOf(sid)))
      .map((sid) => `${sid.split(':')[0]}:${newId(vmidOf(sid))}`);
    const known = rules.find(({ id }) => id === rule.id);
    if (sids.length === 0 || (known && known.type !== rule.type)) continue;
    const merged = withValues(known ?? rule, {
      resources: [[...(known ? resourcesOf(known) : []), ...sids].join(',')],
    });
    if (known) rules[rules.indexOf(known)] = merged;
    else rules.push(merged);
  }
  const renamed = added.map((section) => ({ ...section, id: newId(Number(section.id)) }));
  return [
    [haPaths.resources, formatSections([...resources, ...renamed], cluster.get(haPaths.resources)?.text)],
    [haPaths.rules, formatSections(rules, cluster.get(haPaths.rules)?.text)],
  ];
}

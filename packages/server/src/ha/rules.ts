/** HA rules define which nodes a service may run on and which services must be kept together or apart. */
import { splitList } from '@ryokan/api/schema/formats.ts';
import { parseSections, type Section, sectionValue } from '../config-store/documents/section-document.ts';
import { isSet } from './flags.ts';
import type { ServiceConfig } from './status.ts';

interface RuleBase {
  readonly id: string;
  /** Service IDs. */
  readonly resources: readonly string[];
  readonly disabled: boolean;
  readonly comment?: string;
}

export interface NodeRule extends RuleBase {
  readonly type: 'node-affinity';
  /** Priority by node. The available node with the highest priority is preferred. */
  readonly nodes: ReadonlyMap<string, number>;
  /** If true, the services never run on other nodes, even if none of the listed nodes is available. */
  readonly strict: boolean;
  /** With 'negative', the services avoid the listed nodes. */
  readonly affinity: Affinity;
}

export interface ResourceRule extends RuleBase {
  readonly type: 'resource-affinity';
  /** With 'positive', all resources run on the same node. With 'negative', each runs on a different node. */
  readonly affinity: Affinity;
}

export type Affinity = 'positive' | 'negative';
export type Rule = NodeRule | ResourceRule;

export function parseRules(text: string): Rule[] {
  return parseSections(text).flatMap((section) => ruleFrom(section) ?? []);
}

export function ruleFrom(section: Section): Rule | undefined {
  const value = (key: string) => sectionValue(section, key);
  const comment = value('comment');
  const base = {
    id: section.id,
    resources: resourcesOf(section),
    disabled: isSet(section, 'disable'),
    ...(comment === undefined ? {} : { comment }),
  };
  const affinity = value('affinity') === 'negative' ? 'negative' : 'positive';
  if (section.type === 'resource-affinity') return { ...base, type: section.type, affinity };
  if (section.type !== 'node-affinity') return undefined;
  const strict = isSet(section, 'strict');
  return { ...base, type: section.type, affinity, strict, nodes: parseNodes(value('nodes') ?? '') };
}

export const resourcesOf = (section: Section): string[] => [
  ...new Set(splitList(sectionValue(section, 'resources') ?? '')),
];

/** Parses a node list with optional priorities, such as `n1:2,n2:1,n3`. */
export function parseNodes(text: string): Map<string, number> {
  return new Map(
    splitList(text).map((entry) => {
      const [name = '', priority = '0'] = entry.split(':');
      return [name, Number(priority) || 0];
    }),
  );
}

/** Converts legacy HA groups to node affinity rules, one for each group that has services. */
export function groupsAsRules(groups: readonly Section[], services: readonly ServiceConfig[]): Rule[] {
  return groups.flatMap((section): Rule[] => {
    const resources = services.filter(({ group }) => group === section.id).map(({ sid }) => sid);
    if (resources.length === 0) return [];
    return [
      {
        type: 'node-affinity',
        id: `ha-group-${section.id}`,
        resources,
        disabled: false,
        affinity: 'positive',
        nodes: parseNodes(sectionValue(section, 'nodes') ?? ''),
        strict: isSet(section, 'restricted'),
      },
    ];
  });
}

/** Parses the document of legacy HA groups. */
export const groupsIn = (text = ''): Section[] => parseSections(text).filter(({ type }) => type === 'group');

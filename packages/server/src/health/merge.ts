/** Pure functions that merge the results of all nodes into the findings of the cluster. */
import { maxListed } from '../host/health-check.ts';
import type { ReportedFinding } from '../host/health-reader.ts';
import { type CheckResult, rankOf, type SeenFinding, type Severity } from './results.ts';

/** A result with the node that has produced it. */
export interface NodeResult extends CheckResult {
  readonly node: string;
}

export interface MergedFinding extends ReportedFinding {
  /** For a shared finding, the node that has seen it. Only that node's check can show that it is resolved. */
  readonly seenBy?: string;
}

export interface ClusterHealth {
  readonly findings: readonly MergedFinding[];
  readonly results: readonly NodeResult[];
}

/** Returns each finding once, the most severe first. Of a shared finding, the most severe report counts. */
export function mergeFindings(results: readonly NodeResult[]): MergedFinding[] {
  const merged = new Map<string, MergedFinding>();
  for (const { node, check, scope, findings } of results)
    for (const found of findings) {
      const next = scope === 'cluster' ? { check, ...found } : withOrigin(found, check, node);
      const other = merged.get(next.id);
      const worst = !other || rankOf(next.severity) > rankOf(other.severity) ? next : other;
      merged.set(
        next.id,
        found.shared && found.common ? { ...worst, nodes: [...(other?.nodes ?? []), node] } : worst,
      );
    }
  return [...merged.values()].sort((a, b) => rankOf(b.severity) - rankOf(a.severity));
}

const withOrigin = (
  { shared, common: _common, ...found }: SeenFinding,
  check: string,
  node: string,
): MergedFinding => ({
  ...found,
  check,
  ...(shared ? { seenBy: node } : { node, id: `${node}:${found.id}` }),
});

/** Returns the IDs that a finding with a common cause has on a standalone node. */
export const idsOnNodes = ({ id, nodes = [] }: Pick<ReportedFinding, 'id' | 'nodes'>): string[] =>
  nodes.map((node) => `${node}:${id}`);

export type Status = 'ok' | Exclude<Severity, 'info'>;

export function statusOf(findings: readonly ReportedFinding[]): Status {
  let worst: Severity = 'info';
  for (const { severity, 'muted-until': mutedUntil } of findings)
    if (mutedUntil === undefined && rankOf(severity) > rankOf(worst)) worst = severity;
  return worst === 'info' ? 'ok' : worst;
}

function withoutEvidence({
  evidence: _evidence,
  texts = {},
  ...found
}: Omit<ReportedFinding, 'guests'>): Omit<ReportedFinding, 'guests'> {
  const { evidence: _translatable, ...others } = texts;
  return { ...found, texts: others };
}

/** Returns the API response for a caller who may see what `isVisible` accepts. */
export function reportOf(
  { findings, results }: ClusterHealth,
  isVisible: (origin: Pick<ReportedFinding, 'node' | 'subject'>) => boolean,
) {
  const visible = findings.filter(isVisible).flatMap((found): MergedFinding[] => {
    const nodes = found.nodes?.filter((node) => isVisible({ node }));
    if (!nodes) return [found];
    return nodes.length === 0 ? [] : [{ ...found, nodes }];
  });
  const checks = results.map(({ check, scope, node, time, complete, findings: own }) => {
    const shared = new Set(own.filter((found) => found.shared).map(({ id }) => id));
    const isOwn = (found: MergedFinding) =>
      found.check === check && (scope === 'cluster' || found.node === node || shared.has(found.id));
    const listed = visible.filter(isOwn);
    const status = statusOf(listed);
    const muted = listed.filter((found) => found['muted-until'] !== undefined).length;
    return {
      check,
      ...(scope === 'cluster' ? {} : { node }),
      status: status === 'ok' && !complete ? ('unknown' as const) : status,
      ...(muted > 0 ? { muted } : {}),
      time,
    };
  });
  return {
    status: statusOf(visible),
    findings: visible.map(({ seenBy: _seenBy, magnitude: _magnitude, guests = [], ...found }) =>
      guests.slice(0, maxListed).every((vmid) => isVisible({ subject: `guest/${vmid}` }))
        ? found
        : withoutEvidence(found),
    ),
    checks: checks.filter(isVisible),
  };
}

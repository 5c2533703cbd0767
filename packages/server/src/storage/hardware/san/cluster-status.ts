/** Combines the SAN reports of all nodes. */
import { textOf } from '@ryokan/api/errors.ts';
import type { ResultOf } from '@ryokan/api/method.ts';
import {
  type clusterSanStatus,
  lunStates,
  type SanReport,
  sanReport,
} from '@ryokan/api/methods/storage/san.ts';
import { joinSentences, textIn, withTexts } from '@ryokan/api/text.ts';
import { readMembers } from '../../../cluster/members-document.ts';
import { clusterClient } from '../../../cluster/rpc/cluster-client.ts';
import type { SanContext } from './configured.ts';
import { duplicateInitiators } from './initiator.ts';
import { readEntries } from './multipath-config.ts';
import { readReport } from './report.ts';

export type SanStatus = ResultOf<typeof clusterSanStatus>;

export const nodeNamesOf = ({ store, settings }: SanContext): string[] =>
  Object.keys(readMembers(store)?.nodes ?? { [settings.node]: true }).sort();

export function readClusterStatus(services: SanContext): Promise<SanStatus> {
  const client = clusterClient(services, { signal: AbortSignal.timeout(10_000) });
  return combineReports(services, nodeNamesOf(services), (node) =>
    node === services.settings.node ? readReport(services) : client.getOnce(node, sanReport, { node }),
  );
}

export async function combineReports(
  { store }: SanContext,
  names: readonly string[],
  reportOf: (node: string) => Promise<SanReport>,
): Promise<SanStatus> {
  const luns = new Map<string, SanStatus['luns'][number]>();
  for (const { wwid, alias } of readEntries(store))
    luns.set(wwid, { wwid, name: alias, explicit: 1, native: 0, state: 'unknown', nodes: {} });
  const nodes: SanStatus['nodes'] = {};
  for (const [index, result] of (await Promise.allSettled(names.map(reportOf))).entries()) {
    const node = names[index] ?? '';
    if (result.status === 'rejected') {
      nodes[node] = { state: 'no-report', ...withTexts({ error: textOf(result.reason) }) };
      continue;
    }
    const { luns: seen, ...facts } = result.value;
    nodes[node] = {
      state: facts.error ? 'unavailable' : 'ok',
      time: Math.floor(Date.now() / 1000),
      ...facts,
    };
    for (const {
      wwid,
      native,
      'used-by-storage': consumer,
      'multipath-storage': provider,
      ...health
    } of seen) {
      const lun: SanStatus['luns'][number] = luns.get(wwid) ?? {
        wwid,
        native,
        explicit: 0,
        state: 'unknown',
        nodes: {},
      };
      if (lunStates.indexOf(health.state) > lunStates.indexOf(lun.state)) lun.state = health.state;
      lun.name ??= health.name;
      lun.size ??= health.size;
      lun['used-by-storage'] ??= consumer;
      lun['multipath-storage'] ??= provider;
      lun.nodes[node] = health;
      luns.set(wwid, lun);
    }
  }
  return { luns: [...luns.values()], nodes: withDuplicatesFlagged(nodes) };
}

/** Covers the protocols without a storage too, because administrators read the names here before they add one. */
function withDuplicatesFlagged(nodes: SanStatus['nodes']): SanStatus['nodes'] {
  const duplicates = duplicateInitiators(nodes);
  const flag = (name: string, node: SanStatus['nodes'][string]): typeof node => {
    const problems = duplicates.flatMap(({ owners, text, remedy }) =>
      owners.includes(name) ? [text, remedy] : [],
    );
    if (problems.length === 0) return node;
    const error = joinSentences([textIn(node, 'error') ?? [], problems].flat());
    return {
      ...node,
      state: 'unavailable',
      ...withTexts({ error, 'apply-error': textIn(node, 'apply-error') }),
    };
  };
  return Object.fromEntries(Object.entries(nodes).map(([name, node]) => [name, flag(name, node)]));
}

/** Reduces the consequences of a dry run to those that the caller may see, and counts the others. */
import type { Consequence, ConsequenceAction, ConsequenceReport } from '@ryokan/api/dry-run/consequences.ts';
import { withTexts } from '@ryokan/api/text.ts';
import type { PlannedConsequence } from '../../config-store/dry-run.ts';
import type { Call } from '../handler-table.ts';

/** `ownVmid` is the guest that the request addresses. Whoever may send the request may know what it does to that guest. */
export function visibleConsequences(
  planned: readonly PlannedConsequence[],
  call: Pick<Call, 'can'>,
  ownVmid: number | undefined,
): Required<Pick<ConsequenceReport, 'consequences'>> & Pick<ConsequenceReport, 'unnamed'> {
  const consequences: Consequence[] = [];
  const unnamed: Partial<Record<ConsequenceAction, number>> = {};
  const seen = new Set<string>();
  for (const { visibleWith, name, detail, ...facts } of planned) {
    const key = [facts.action, facts.kind, facts.id, facts.vmid].join('\n');
    if (seen.has(key)) continue;
    seen.add(key);
    const { vmid, action } = facts;
    const isVisible = visibleWith
      ? call.can(visibleWith.path, visibleWith.privileges, true)
      : vmid === undefined || vmid === ownVmid || call.can(`/vms/${vmid}`, ['VM.Audit']);
    if (isVisible) consequences.push({ ...facts, ...withTexts({ name, detail }) });
    else unnamed[action] = (unnamed[action] ?? 0) + 1;
  }
  return { consequences, ...(Object.keys(unnamed).length > 0 ? { unnamed } : {}) };
}

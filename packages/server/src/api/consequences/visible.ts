/** Reduces the consequences of a dry run to those that the caller may see, and counts the others. */
import type { Consequence, ConsequenceAction, ConsequenceReport } from '@ryokan/api/dry-run/consequences.ts';
import { type AnyText, withTexts } from '@ryokan/api/text.ts';
import type { PlannedConsequence } from '../../config-store/dry-run.ts';
import type { Call } from '../handler-table.ts';

export interface Viewer extends Pick<Call, 'can'> {
  /** The guest that an accepted request addresses. An authorized caller may know what it does to that guest. */
  readonly ownVmid: number | undefined;
  seesRulesOn(path: string): boolean;
  guestName(vmid: number): AnyText;
}

/** Lists each object once, with the first detail that was reported for it. */
export function visibleConsequences(
  planned: readonly PlannedConsequence[],
  viewer: Viewer,
): Required<Pick<ConsequenceReport, 'consequences'>> & Pick<ConsequenceReport, 'unnamed'> {
  const unique = new Map<string, PlannedConsequence>();
  for (const item of planned) {
    const key = [item.action, item.kind, item.id, item.vmid].join('\n');
    const first = unique.get(key);
    unique.set(key, { ...item, ...first, detail: first?.detail ?? item.detail });
  }
  const consequences: Consequence[] = [];
  const unnamed: Partial<Record<ConsequenceAction, number>> = {};
  for (const item of unique.values()) {
    const { visibleWith: _visibleWith, name, detail, ...facts } = item;
    if (isVisible(item, viewer))
      consequences.push({
        ...facts,
        ...withTexts({ name: name ?? viewer.guestName(Number(item.id)), detail }),
      });
    else unnamed[item.action] = (unnamed[item.action] ?? 0) + 1;
  }
  return { consequences, ...(Object.keys(unnamed).length > 0 ? { unnamed } : {}) };
}

function isVisible({ visibleWith, vmid }: PlannedConsequence, viewer: Viewer): boolean {
  if (!visibleWith)
    return vmid === undefined || vmid === viewer.ownVmid || viewer.can(`/vms/${vmid}`, ['VM.Audit']);
  return 'aclPath' in visibleWith
    ? viewer.seesRulesOn(visibleWith.aclPath)
    : viewer.can(visibleWith.path, visibleWith.privileges, true);
}

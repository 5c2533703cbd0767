/** Checks that a dry run has named exactly what its request then deleted, overwrote or moved to the trash. */
import type { Action } from '../action.ts';
import type { Inventory } from './check-trash.ts';
import { isSetAside } from './volumes.ts';

export interface DryRunReport {
  readonly accepted: 0 | 1;
  readonly blocked: readonly unknown[];
  readonly consequences: readonly { action: string; kind: string; id: string; vmid?: number }[];
}

/** The kinds of object that the model describes. */
const kinds = ['guest', 'volume', 'snapshot', 'backup'];

function namedIn({ consequences }: DryRunReport, before: Inventory): string[] {
  return consequences
    .filter(({ action, kind }) => ['delete', 'overwrite', 'trash'].includes(action) && kinds.includes(kind))
    .map(({ action, kind, id, vmid }) => {
      if (before.trash.has(id)) return `${action} entry ${id}`;
      return kind === 'snapshot' ? `${action} snapshot ${vmid}@${id}` : `${action} ${kind} ${id}`;
    });
}

function observed({ guest: change, trash }: Action, before: Inventory, after: Inventory): string[] {
  const facts: string[] = [];
  const added = [...after.trash.values()].filter(({ id }) => !before.trash.has(id));
  for (const { kind, vmid, volumes } of added) {
    // The state that a rollback or an undo replaces is named as a whole.
    const isState = kind === 'rollback' || trash?.restores !== undefined;
    if (isState || kind === 'guest') facts.push(`trash guest ${vmid}`);
    if (!isState) facts.push(...volumes.map((volid) => `trash volume ${volid}`));
  }
  const trashed = added.flatMap(({ volumes }) => volumes);
  for (const gone of before.volids.filter((id) => !after.volids.includes(id) && !isSetAside(id))) {
    const [volid = '', snapshot] = gone.split('@');
    if (snapshot === undefined && !trashed.includes(volid)) facts.push(`delete volume ${volid}`);
    // The snapshots of a volume that an overwritten guest keeps do not go to the trash.
    if (snapshot !== undefined && change?.overwrites && after.volids.includes(volid))
      facts.push(`delete snapshot ${change.vmid}@${snapshot}`);
  }
  for (const volid of before.backups)
    if (!after.backups.includes(volid)) facts.push(`delete backup ${volid}`);
  for (const id of before.trash.keys())
    if (!after.trash.has(id) && id !== trash?.restores) facts.push(`delete entry ${id}`);
  for (const [vmid, { snapshots }] of before.guests) {
    const present = after.guests.get(vmid);
    // Snapshots share the fate of a guest that is named as a whole.
    if (facts.includes(`trash guest ${vmid}`)) continue;
    if (!present) facts.push(`delete guest ${vmid}`);
    else if (change?.vmid === vmid && change.overwrites) facts.push(`overwrite guest ${vmid}`);
    else
      for (const name of snapshots.keys())
        if (!present.snapshots.has(name)) facts.push(`delete snapshot ${vmid}@${name}`);
  }
  return facts;
}

/** Returns the violations. After a fault, a request may have done less than its dry run named, but never more. */
export function checkDryRun(
  report: DryRunReport,
  action: Action,
  { before, after }: { readonly before: Inventory; readonly after: Inventory },
  hadFault: boolean,
): string[] {
  if (!report.accepted)
    return hadFault ? [] : [`the dry run was refused, unlike the request: ${JSON.stringify(report.blocked)}`];
  const [named, done] = [namedIn(report, before), observed(action, before, after)];
  return [
    ...done.filter((fact) => !named.includes(fact)).map((fact) => `the dry run did not name: ${fact}`),
    ...named
      .filter((fact) => !hadFault && !done.includes(fact))
      .map((fact) => `the dry run named what did not happen: ${fact}`),
  ];
}

/** Reports the guests of this node whose update has failed, until they are rolled back, repaired or accepted. */
import { msg, textIn } from '@ryokan/api/text.ts';
import type { BackupServices } from '../backup/core/services.ts';
import { guestOwner } from '../guests/core/guest-store.ts';
import { guestName } from '../guests/guest-name.ts';
import { finding, type HealthCheck } from '../host/health-check.ts';
import { interrupted, type LastUpdate, readState, readStates, unresolvedUpdate } from './state.ts';

const findingId = (vmid: number): string => `guest-update-${vmid}`;

export function failedUpdatesCheck({ store, settings, tasks }: BackupServices): HealthCheck {
  const unresolved = () =>
    [...readStates(store)].flatMap(([vmid, state = {}]) => {
      if (!unresolvedUpdate(state) || guestOwner(store, vmid)?.node !== settings.node) return [];
      const last = unresolvedUpdate(readState(store, vmid));
      return last ? { vmid, last } : [];
    });
  const isRunning = ({ result, upid }: LastUpdate) => {
    const task = result === 'running' ? tasks.get(upid) : undefined;
    return task !== undefined && task.endtime === undefined;
  };
  return {
    id: 'guest-updates',
    // Another attempt has resolved nothing until it ends.
    canCheck: ({ id }) => !unresolved().some(({ vmid, last }) => id === findingId(vmid) && isRunning(last)),
    run: () =>
      unresolved()
        .filter(({ last }) => !isRunning(last))
        .map(({ vmid, last }) =>
          finding(
            findingId(vmid),
            'warning',
            msg`[patch.unresolved] The last update of ${guestName(store, vmid)} has failed.`,
            {
              subject: `guest/${vmid}`,
              evidence: textIn(last, 'problem') ?? interrupted,
              remedy: msg`[patch.unresolvedRemedy] 'ryokan updates ${vmid}' shows the way back. Or repair the guest and update it again, or keep it as it is with 'ryokan updates ${vmid} --accept'.`,
            },
          ),
        ),
  };
}

/** Renames a guest's volumes to match its new VMID. The guest works with the old names until then. */

import { textOf } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { update } from '../../config-store/store.ts';
import { settleRenameUndo } from '../../guests/core/copy/undo-names.ts';
import { guestLock } from '../../guests/core/guest-lock.ts';
import { guestOwner, guestPath } from '../../guests/core/guest-store.ts';
import { assertNoOtherUser } from '../../guests/core/owned-volumes.ts';
import type { Services } from '../../node/services.ts';
import type { TaskContext } from '../../tasks/task.ts';

/** Returns the IDs of the volumes named after a VMID, from all sections of a config. */
export function volumesNamedAfter(text: string, vmid: number): string[] {
  const found = text.matchAll(
    new RegExp(`(?<=[ ,=])[A-Za-z][\\w.-]+:[^\\s,]*\\b(?:vm|subvol)-${vmid}-[\\w.-]+`, 'gm'),
  );
  return [...new Set([...found].map(([volid]) => volid))];
}

export async function renameVolumes(
  services: Services,
  [from, to]: readonly [from: number, to: number],
  task: TaskContext,
): Promise<void> {
  const { store, storage, settings } = services;
  const owner = guestOwner(store, to);
  if (owner?.node !== settings.node) return;
  const path = guestPath(owner.type, owner.node, to);
  await guestLock(services, owner.type, to, task, async () => {
    for (const volid of volumesNamedAfter(store.get(path)?.text ?? '', from)) {
      try {
        assertNoOtherUser(services, to, volid);
        const name = volid.split('/').at(-1)?.split(':').at(-1)?.replace(`-${from}-`, `-${to}-`);
        const renamed = await storage.rename(volid, to, {
          ...(name === undefined ? {} : { name }),
          onPlaced: (placed) =>
            task.undo(settleRenameUndo, { from: volid, to: placed, vmid: to, formerly: from }),
        });
        await update(store, path, (text) => text?.replaceAll(volid, renamed) ?? null, { author: task.user });
        task.keep();
        task.log(msg`[join.renamedVolume] Renamed volume '${volid}' to '${renamed}'`);
      } catch (error) {
        task.warn(msg`[join.keptVolume] Volume '${volid}' keeps its name: ${textOf(error)}`);
      }
    }
  });
}

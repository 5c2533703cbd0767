/** Moves a guest to the trash. Until its config is gone, an interruption gives it all its volumes back. */

import { textOf } from '@ryokan/api/errors.ts';
import { everyNodeHas } from '../../../cluster/features.ts';
import { readMembers } from '../../../cluster/members-document.ts';
import { catalog } from '../../../config-store/catalog/catalog.ts';
import type { ConfigStore } from '../../../config-store/store.ts';
import { entryWrite, type TrashRecord } from '../../../storage/trash/entries.ts';
import type { TaskContext } from '../../../tasks/task.ts';
import type { GuestServices } from '../guest-services.ts';
import { type GuestType, guestPath, removeGuest } from '../guest-store.ts';
import {
  type Disposal,
  deleteUnkept,
  entryGuest,
  inTrashUntil,
  moveToTrash,
  newEntry,
  type TrashHost,
} from './move-in.ts';
import { settleEntryUndo } from './rename.ts';

/** Returns the option with which a request deletes a temporary guest on any node. */
export function withoutTrash(store: ConfigStore): { readonly permanent?: true } {
  const members = readMembers(store);
  return !members || everyNodeHas(members, 'trash') ? { permanent: true } : {};
}

/** Returns the identity and the documents of a local guest as they are now. */
export function guestContent(services: TrashHost, type: GuestType, vmid: number) {
  const { store, settings } = services;
  return {
    guest: entryGuest(services, vmid),
    config: store.get(guestPath(type, settings.node, vmid))?.text,
    firewall: store.get(catalog.guestFirewall.path(vmid))?.text,
  };
}

/** The caller must hold the guest lock and must have checked that the removal is allowed. */
export async function trashGuest(
  services: GuestServices,
  {
    type,
    vmid,
    links,
  }: { readonly type: GuestType; readonly vmid: number; readonly links: TrashRecord['links'] },
  disposal: Disposal,
  task: TaskContext,
): Promise<void> {
  const { store, settings } = services;
  const backupState = store.get(catalog.backupState.path(vmid))?.text;
  const standbyMark = store.get(catalog.standbyMark.path(vmid))?.text;
  const content = {
    ...guestContent(services, type, vmid),
    backupState,
    standbyMark,
    links,
    volumes: [...disposal.kept],
  };
  const entry = newEntry(services, { kind: 'guest', ...content }, task);
  task.undo(settleEntryUndo, { id: entry.id });
  await moveToTrash(services, {
    ...entry,
    unfinished: { step: 'removal', node: entry.node, upid: task.upid },
  });
  await services.beforeConfigRemoval(vmid, task.user);
  await removeGuest(store, type, settings.node, vmid, task.user, { relatedWrites: [entryWrite(entry)] });
  task.log(inTrashUntil(entry));
  // The guest is gone, so the caller must go on to remove its permissions.
  await deleteUnkept(services, disposal, task).catch((error: unknown) => task.warn(textOf(error)));
}

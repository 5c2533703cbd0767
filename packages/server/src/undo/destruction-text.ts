/** Says in words what a destructive action or task has done, and to which object. */
import { msg, type Text } from '@ryokan/api/text.ts';
import { catalog } from '../config-store/catalog/catalog.ts';
import type { ActionWrite, HistoryIndex } from '../config-store/store.ts';
import { salvageConfigFile } from '../guests/core/config/config-file.ts';
import { parseGuestPath } from '../guests/core/guest-store.ts';
import { describeEntry, guestTitle } from '../storage/trash/entries.ts';
import type { RecordedAction } from './actions.ts';
import { removedKind } from './removed-kinds.ts';

type History = Pick<HistoryIndex, 'upTo'> | undefined;

/** Returns the document as the write found it, or as it left a new one. */
function formerText(history: History, { path, revision }: ActionWrite): string {
  const [written, previous] = history?.upTo(path, revision) ?? [];
  return previous?.text ?? written?.text ?? '';
}

/** The name comes from the history, because another guest may have the VMID now. */
function guestOf(history: History, { writes }: RecordedAction): string | undefined {
  const write = writes.findLast(({ path }) => parseGuestPath(path));
  const guest = write && parseGuestPath(write.path);
  if (!write || !guest) return undefined;
  const { name, hostname } = salvageConfigFile(formerText(history, write)).file.properties;
  return guestTitle({ ...guest, name: name ?? hostname });
}

function trashEntryOf(history: History, { writes, target }: RecordedAction): Text | undefined {
  const write = writes.findLast(({ path }) => target && catalog.trashEntry.match(path)?.word === target);
  const entry = write && catalog.trashEntry.inspect(formerText(history, write)).value;
  return entry && describeEntry(entry);
}

/** `operation` is the destructive one of the action's API methods. */
export function describeDestruction(history: History, action: RecordedAction, operation: string): Text {
  const { target } = action;
  const title = guestOf(history, action);
  const guest = title ?? msg`[undo.someGuest] a guest`;
  const verb = /^(?:qemu|lxc)\.(.*)/.exec(operation)?.[1];
  if (verb === 'snapshot.rollback') return msg`[undo.rollback] rollback of ${guest}`;
  if (verb === 'resize') return msg`[undo.resized] resize of a disk of ${guest}`;
  if (verb === 'template') return msg`[undo.template] conversion of ${guest} to a template`;
  if (verb === 'create' || operation.startsWith('backup.restore'))
    return msg`[undo.restore] restore of ${guest}`;
  if (verb === 'destroy' && title) return msg`[undo.removed] removal of ${title}`;
  if (verb === 'snapshot.delete' && target !== undefined)
    return msg`[undo.removedSnapshot] removal of the snapshot '${target}' of ${guest}`;
  const entry = operation === 'trash.delete' && trashEntryOf(history, action);
  if (entry) return msg`[undo.removedEntry] removal of a trash entry (${entry})`;
  const kind = removedKind(operation) ?? msg`[undo.kindOther] item`;
  return target === undefined
    ? msg`[undo.removedKind] removal of the ${kind}`
    : msg`[undo.removedNamed] removal of the ${kind} '${target}'`;
}

/** Returns undefined unless the task deletes data without writing a document, so that the history does not have it. */
export function describeDeletingTask(type: string, id: string): Text | undefined {
  if (type === 'prunebackups') return msg`[undo.pruned] pruning of the backups on storage '${id}'`;
  if (type === 'wipedisk') return msg`[undo.wiped] wiping of the disk '${id}'`;
  if (type !== 'imgdel' && type !== 'imgreclaim') return undefined;
  const [, vmid, storage = id] = /^(\d+)@(.*)/.exec(id) ?? [];
  return vmid === undefined
    ? msg`[undo.removedVolume] removal of a volume from storage '${storage}'`
    : msg`[undo.removedGuestVolume] removal of a disk or backup of guest ${vmid} from storage '${storage}'`;
}

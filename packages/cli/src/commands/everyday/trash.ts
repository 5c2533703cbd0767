/** The options that make `ryokan list`, `restore` and `remove` work on the trash. */

import { readableSize } from '@ryokan/api/display/readable-size.ts';
import type { ResultOf } from '@ryokan/api/method.ts';
import type { trashList } from '@ryokan/api/methods/storage/trash.ts';
import type { ParsedArguments } from '../../arguments.ts';
import { ApiError, exitCode, UsageError } from '../../errors.ts';
import { type LocalCommand, singleParam } from '../../local-command.ts';
import { timestamp } from '../../output/render.ts';
import { printable } from '../../output/width.ts';
import type { Session } from '../../session.ts';
import { printRows } from '../template-commands.ts';
import { ask, isConfirmed } from './confirm.ts';
import { foldName, guestPath, listGuests } from './find-guest.ts';
import { note, runTask } from './guest-command.ts';

type Entry = ResultOf<typeof trashList>[number];
type Run = LocalCommand['run'];

const listEntries = async ({ api }: Session) => (await api.call('GET', '/cluster/trash', {})).data as Entry[];
const pathOf = ({ node, id }: Entry) => `/nodes/${encodeURIComponent(node)}/trash/${id}`;
const namesIn = ({ params }: ParsedArguments): string[] => [params.guest ?? []].flat();
const lineOf = ({ id, time, text }: Entry) => `  ${id}  ${timestamp(time)}  ${printable(text)}`;

const matches = ({ id, vmid, name = '' }: Entry, typed: string): boolean =>
  [id, String(vmid), foldName(name)].includes(foldName(typed));

const notInTrash = (typed: string) =>
  new ApiError(404, `'${printable(typed)}' is not in the trash. 'ryokan list --trash' shows what is`);

/** Adds a switch that replaces what the command does. */
function withSwitch(command: LocalCommand, name: string, description: string, run: Run): LocalCommand {
  const { spec, paramHelp } = command;
  return {
    ...command,
    spec: { ...spec, params: { ...spec.params, [name]: { type: 'boolean' } } },
    paramHelp: { ...paramHelp, [name]: { description } },
    run(session, parsed) {
      const { [name]: _switch, ...params } = parsed.params;
      return (singleParam(parsed, name) === '1' ? run : command.run)(session, { ...parsed, params });
    },
  };
}

const list: Run = async (session, parsed) => {
  const names = namesIn(parsed);
  const entries = (await listEntries(session)).filter(
    (entry) => names.length === 0 || names.some((name) => matches(entry, name)),
  );
  if (entries.length === 0 && session.system.stdoutIsTerminal) note(session, 'Nothing in the trash.');
  return printRows(session, entries, ['ID', 'TIME', 'EXPIRES', 'SIZE', 'NODE', 'CONTENT'], (row) => {
    const { id, time, expires, size, node, text } = row as Entry;
    return [
      id,
      timestamp(time),
      expires === undefined ? '' : timestamp(expires),
      readableSize(size),
      node,
      text,
    ];
  });
};

/** Returns an option that only the restore of a backup supports. */
const backupOptionOf = ({ params }: ParsedArguments): string | undefined =>
  Object.keys(params).find((name) => name !== 'guest' && name !== 'start');

const restore: Run = async (session, parsed) => {
  const option = backupOptionOf(parsed);
  if (option) throw new UsageError(`--${option} cannot be combined with --from-trash`, 'ryokan restore');
  const [typed = ''] = namesIn(parsed);
  // A name means the removed guest. Another entry replaces a present state, so it must be named by its ID.
  const found = (await listEntries(session)).filter((entry) => matches(entry, typed));
  const exact = found.filter(({ id, kind }) => kind === 'guest' || id === typed);
  const [entry] = exact;
  if (found.length === 0) throw notInTrash(typed);
  if (!entry || exact.length > 1)
    throw new ApiError(400, `nothing was restored. Use the ID of an entry:\n${found.map(lineOf).join('\n')}`);
  const starts = singleParam(parsed, 'start') === '1';
  if (starts && (entry.kind !== 'guest' || session.rawOptions.detach === '1'))
    throw new UsageError(
      '--start needs a removed guest, and cannot be combined with --detach',
      'ryokan restore',
    );
  note(session, `Restoring ${printable(entry.text)} from the trash`);
  const before = starts ? await listGuests(session) : [];
  const code = await runTask(session, 'POST', pathOf(entry));
  if (code !== exitCode.ok || !starts) return code;
  // The guest may have got another VMID than the list announced.
  const restored = (await listGuests(session)).find(
    ({ vmid, uid }) =>
      !before.some((guest) => guest.vmid === vmid) &&
      (entry.uid === undefined ? vmid === entry['restore-vmid'] : uid === entry.uid),
  );
  if (!restored) throw new ApiError(500, "the guest is restored, but was not started. Use 'ryokan start'");
  return runTask(session, 'POST', `${guestPath(restored)}/status/start`);
};

const remove: Run = async (session, parsed) => {
  const ids = namesIn(parsed);
  const all = await listEntries(session);
  const unknown = ids.find((typed) => typed !== 'all' && !all.some(({ id }) => id === typed));
  if (unknown !== undefined)
    throw new ApiError(
      404,
      `'${printable(unknown)}' is not the ID of an entry. 'ryokan list --trash' shows the IDs`,
    );
  const entries = all.filter(({ id }) => ids.includes('all') || ids.includes(id));
  if (entries.length > 0 && !isConfirmed(parsed)) {
    session.system.err(`This deletes the following permanently.\n${entries.map(lineOf).join('\n')}\n`);
    await ask(session, { command: 'ryokan remove', verb: 'Delete', outcome: 'nothing was deleted' });
  }
  let result: number = exitCode.ok;
  // Deleting an entry also deletes the older ones that depend on it, such as the clones of a template.
  for (const entry of entries.toReversed().sort((a, b) => a.time - b.time)) {
    note(session, `Deleting ${printable(entry.text)}`);
    const code = await runTask(session, 'DELETE', pathOf(entry));
    if (code === exitCode.interrupted) return code;
    if (code !== exitCode.ok) result = code;
  }
  return result;
};

export const withTrashList = (command: LocalCommand): LocalCommand =>
  withSwitch(command, 'trash', 'List the trash instead.', list);

/** The trash has the last state of a guest, and a backup only an earlier one. */
async function restoreNewest(fromBackup: Run, session: Session, parsed: ParsedArguments): Promise<number> {
  const [typed = ''] = namesIn(parsed);
  // A node of the previous release lacks the flag `trash`.
  const entries = await listEntries(session).catch((error: unknown) => {
    if (error instanceof ApiError && [404, 501].includes(error.status)) return [];
    throw error;
  });
  const removed = entries.filter((entry) => entry.kind === 'guest' && matches(entry, typed));
  const [newest] = removed;
  if (!newest) return fromBackup(session, parsed);
  const isBack = (await listGuests(session)).some(
    ({ uid, name, template }) =>
      (uid !== undefined && uid === newest.uid) ||
      (!template && name !== undefined && foldName(name) === foldName(newest.name ?? '')),
  );
  if (isBack || backupOptionOf(parsed) !== undefined) {
    note(session, `The trash has its last state. To restore that: ryokan restore ${newest.id} --from-trash`);
    return fromBackup(session, parsed);
  }
  // A VMID means the last guest that had it, as it does for backups.
  const guest = String(newest.vmid) === foldName(typed) ? newest.id : typed;
  return restore(session, { ...parsed, params: { ...parsed.params, guest } });
}

export function withTrashRestore(command: LocalCommand): LocalCommand {
  const description =
    'Restore only from the trash, which also takes the ID of an entry. With 0, restore the newest backup.';
  const explicit = withSwitch(command, 'from-trash', description, restore);
  return {
    ...explicit,
    run: (session, parsed) =>
      'from-trash' in parsed.params
        ? explicit.run(session, parsed)
        : restoreNewest(command.run, session, parsed),
  };
}

export const withTrashRemoval = (command: LocalCommand): LocalCommand =>
  withSwitch(
    command,
    'from-trash',
    "Permanently delete the entries of the trash with these IDs, or 'all'.",
    remove,
  );

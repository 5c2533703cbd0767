/** `ryokan undo` and `ryokan rollback`. */
import type { UndoableAction } from '@ryokan/api/methods/node/undo.ts';
import { ApiError, exitCode } from '../../errors.ts';
import { type LocalCommand, singleParam } from '../../local-command.ts';
import { timestamp } from '../../output/render.ts';
import { printable } from '../../output/width.ts';
import type { Session } from '../../session.ts';
import { followAndReport } from '../../task-follow.ts';
import { dryRun, printConsequences } from '../operations/consequences.ts';
import { printRows } from '../template-commands.ts';
import { ask, isConfirmed } from './confirm.ts';
import { findGuest, type GuestRow, guestLabel, guestPath } from './find-guest.ts';
import { currentStatus, guestHelp, guestSpec, note, runTask } from './guest-command.ts';

const yes = { description: 'Do not ask.' };

const listActions = async ({ api }: Session, query: Record<string, string>) =>
  (await api.call('GET', '/cluster/undo', query)).data as UndoableAction[];

function describe({ id, time, user, text, changes, note: remark }: UndoableAction): string {
  const origin = [timestamp(time), user, `ID ${id}`].filter(Boolean).join(', ');
  const lines = [
    `Undo the ${text} (${origin})`,
    ...changes.map((line) => `  ${line}`),
    ...(remark ? [remark] : []),
  ];
  return lines.map((line) => `${printable(line)}\n`).join('');
}

const undo: LocalCommand = {
  spec: {
    words: 'ryokan undo',
    args: ['id'],
    params: { id: { type: 'string' }, list: { type: 'boolean' }, yes: { type: 'boolean' } },
    required: [],
    implied: [],
  },
  description:
    'Reverts your last removal, rollback, restore, or change of a guest, firewall, job or permission. Repeat it to go further back.',
  paramHelp: {
    id: { description: "An action of any user, as 'ryokan timeline' or 'ryokan list --trash' shows it." },
    list: { description: 'Only list your actions with their IDs, newest first.' },
    yes,
  },
  plain: true,
  async run(session, parsed) {
    const { api, system, output, rawOptions } = session;
    const id = singleParam(parsed, 'id');
    if (singleParam(parsed, 'list') === '1') {
      const actions = await listActions(
        session,
        id ? { id } : { limit: String(Math.min(output.limit ?? 20, 100)) },
      );
      return printRows(session, actions, ['ID', 'TIME', 'ACTION'], (row) => [
        String(row.id),
        timestamp(Number(row.time)),
        `${row.text}${row.blocked ? ' (blocked)' : ''}`,
      ]);
    }
    const [action] = await listActions(session, id === undefined ? { limit: '1' } : { id });
    if (!action)
      throw new ApiError(
        404,
        id === undefined
          ? "you have nothing to undo. 'ryokan timeline' shows the IDs of other users' actions"
          : `'${printable(id)}' is not an action that can be undone. 'ryokan timeline' shows the IDs of those that can`,
      );
    if (!output.quiet || !isConfirmed(parsed)) system.err(describe(action));
    if (action.blocked)
      throw new ApiError(
        500,
        `${action.blocked}. 'ryokan undo --list' shows earlier actions, and 'ryokan undo ID' reverts one`,
      );
    const path = `/nodes/${encodeURIComponent(action.node)}/undo`;
    if (!isConfirmed(parsed)) {
      if (system.askLine)
        printConsequences(session, [await dryRun(session, 'POST', path, { id: action.id })]);
      await ask(session, { command: 'ryokan undo', verb: 'Undo', outcome: 'nothing was undone' });
    }
    const { data, warnings = [] } = (await api.call('POST', path, { id: action.id })) as {
      data: { upid?: string };
      warnings?: string[];
    };
    for (const warning of warnings) system.err(`warning: ${printable(warning)}\n`);
    if (data.upid === undefined) note(session, 'Undone.');
    else if (rawOptions.detach === '1') system.out(`${data.upid}\n`);
    else return followAndReport(session, data.upid, output.quiet ? () => {} : system.err);
    return exitCode.ok;
  },
};

interface Snapshot {
  readonly name: string;
  readonly parent?: string;
  readonly snaptime?: number;
}

/** Without a name, returns the snapshot that the guest's present state descends from. */
async function findSnapshot({ api }: Session, guest: GuestRow, typed: string | undefined): Promise<Snapshot> {
  const rows = (await api.call('GET', `${guestPath(guest)}/snapshot`, {})).data as Snapshot[];
  const snapshots = rows.filter(({ name }) => name !== 'current');
  const wanted = typed ?? rows.find(({ name }) => name === 'current')?.parent;
  const found = snapshots.find(({ name }) => name === wanted);
  if (found) return found;
  const names = snapshots.map(({ name }) => name).join(', ');
  if (names === '') throw new ApiError(404, `${guestLabel(guest)} has no snapshots`);
  throw new ApiError(404, `name one of the snapshots of ${guestLabel(guest)}: ${names}`);
}

const rollbackSpec = guestSpec('rollback', 'one', {
  snapname: { type: 'string' },
  start: { type: 'boolean' },
  yes: { type: 'boolean' },
});

const rollback: LocalCommand = {
  spec: { ...rollbackSpec, args: ['guest', 'snapname'] },
  description: 'Returns a guest to a snapshot, after a confirmation.',
  paramHelp: {
    ...guestHelp,
    snapname: {
      description: 'Name of the snapshot.',
      default: 'the last one that was taken or rolled back to',
    },
    start: { description: 'Start the guest afterwards.', default: 'if it is running' },
    yes,
  },
  async run(session, parsed) {
    const guest = await findGuest(session, singleParam(parsed, 'guest') ?? '');
    const { name, snaptime } = await findSnapshot(session, guest, singleParam(parsed, 'snapname'));
    const path = `${guestPath(guest)}/snapshot/${encodeURIComponent(name)}/rollback`;
    const isRunning = (await currentStatus(session, guest)).status === 'running';
    const params = { start: singleParam(parsed, 'start') ?? (isRunning ? '1' : '0') };
    const what = `${guestLabel(guest)} to the snapshot ${name}${snaptime ? ` of ${timestamp(snaptime)}` : ''}`;
    if (!isConfirmed(parsed)) {
      session.system.err(`This returns ${what}.\n`);
      if (session.system.askLine) printConsequences(session, [await dryRun(session, 'POST', path, params)]);
      await ask(session, {
        command: rollbackSpec.words,
        verb: 'Roll back',
        outcome: 'nothing was rolled back',
      });
      // The question may have been open for hours, in which a VMID can pass to another guest.
      if ((await findGuest(session, String(guest.vmid))).uid !== guest.uid)
        throw new ApiError(500, `${guestLabel(guest)} has changed meanwhile, so nothing was rolled back`);
    }
    note(session, `Rolling back ${what}`);
    return runTask(session, 'POST', path, params);
  },
};

export const undoCommands: readonly LocalCommand[] = [rollback, undo];

/** `ryokan updates` and `ryokan update`, for the packages and images of guests. */
import type { GuestUpdates } from '@ryokan/api/methods/guests/guest-updates.ts';
import type { ParamValues, ParsedArguments } from '../../arguments.ts';
import { exitCode, UsageError } from '../../errors.ts';
import { type LocalCommand, singleParam } from '../../local-command.ts';
import { printable } from '../../output/width.ts';
import type { Session } from '../../session.ts';
import { printRows } from '../template-commands.ts';
import { type GuestRow, guestLabel } from './find-guest.ts';
import { apiParams, forEachGuest, guestSpec, namedGuests, note, runTask } from './guest-command.ts';

const base = '/cluster/guest-updates';

const pathOf = ({ node, vmid }: Pick<GuestRow, 'node' | 'vmid'>): string =>
  `/nodes/${encodeURIComponent(node)}/guest-updates/${vmid}`;

const vmsOf = (guests: readonly GuestRow[]): ParamValues =>
  guests.length > 0 ? { vms: guests.map(({ vmid }) => String(vmid)) } : {};

const optionalGuests = async (session: Session, parsed: ParsedArguments): Promise<GuestRow[]> =>
  parsed.params.guest === undefined ? [] : namedGuests(session, parsed);

async function readRows({ api }: Session, guests: readonly GuestRow[]): Promise<GuestUpdates[]> {
  const rows = (await api.call('GET', base, {})).data as GuestUpdates[];
  return guests.length === 0 ? rows : rows.filter(({ vmid }) => guests.some((guest) => guest.vmid === vmid));
}

async function readLog({ api }: Session, guest: Pick<GuestRow, 'node' | 'vmid'>): Promise<string[]> {
  const { text } = (await api.call('GET', `${pathOf(guest)}/log`, {})).data as { text: string };
  // A carriage return overwrites a line of progress.
  return text
    .trimEnd()
    .split(/\r*\n/)
    .map((line) => printable(line.slice(line.lastIndexOf('\r') + 1)));
}

function ageOf(time: number | undefined): string {
  if (time === undefined) return 'never';
  const minutes = Math.max(0, Math.floor((Date.now() / 1000 - time) / 60));
  if (minutes < 120) return `${minutes} min ago`;
  return minutes < 48 * 60 ? `${Math.floor(minutes / 60)} h ago` : `${Math.floor(minutes / 1440)} days ago`;
}

function cellsOf(row: GuestUpdates): string[] {
  const ofPackages = (value: string | number | undefined) =>
    row.kind === 'application' ? '-' : String(value ?? 'unknown');
  const heldSecurity = row['held-security'];
  return [
    String(row.vmid),
    row.name ?? '',
    row.state,
    ofPackages(row.held ? `${row.updates} (+${row.held} held)` : row.updates),
    ofPackages(
      row.held && heldSecurity !== 0 ? `${row.security} (+${heldSecurity ?? '?'} held)` : row.security,
    ),
    ofPackages(row.reboot === undefined ? undefined : row.reboot ? 'needed' : 'no'),
    row.kind === 'system' ? '-' : String(row.images?.length ?? 'unknown'),
    ageOf(row.checked),
  ];
}

/** Explains the rows below the table, where a long reason fits. */
function explain(session: Session, rows: readonly GuestUpdates[], isDetailed: boolean): void {
  for (const row of rows) {
    const names = isDetailed ? [...(row.packages ?? []), ...(row.images ?? [])].join(' ') : '';
    const held = isDetailed && row['held-packages'] ? `held: ${row['held-packages'].join(' ')}` : '';
    const wayBack = row.snapshot && `To go back: ryokan rollback ${row.vmid} ${row.snapshot}`;
    for (const line of [names, held, row.checked === undefined ? '' : row.reason, row.failure, wayBack])
      if (line) note(session, `${guestLabel(row)}: ${printable(line)}`);
  }
  if (rows.some(({ checked, permitted }) => checked === undefined && permitted))
    note(
      session,
      "Nothing runs in a guest until you ask. To look for updates, run 'ryokan updates --refresh'.",
    );
}

const flag = { type: 'boolean' } as const;
const listSpec = {
  ...guestSpec('updates', 'several', { refresh: flag, log: flag, accept: flag }),
  required: [],
};

const updates: LocalCommand = {
  spec: listSpec,
  description: "Shows the pending updates of guests, as last checked. 'ryokan update' installs them.",
  paramHelp: {
    guest: { description: 'Name or VMID of a guest, on any node.', default: 'all guests' },
    refresh: { description: 'Check first. This refreshes the package lists inside the guests.' },
    log: { description: "Show what the guest's package manager has printed." },
    accept: { description: 'Keep the guest as a failed update has left it.' },
  },
  plain: true,
  async run(session, parsed) {
    const guests = await optionalGuests(session, parsed);
    const [refresh, log, accept] = ['refresh', 'log', 'accept'].map(
      (name) => singleParam(parsed, name) === '1',
    );
    if ((log || accept) && guests.length === 0)
      throw new UsageError(`--${log ? 'log' : 'accept'} needs the name of a guest`, listSpec.words);
    if (log)
      return forEachGuest(session, guests, async (guest) => {
        const heading = guests.length > 1 ? [`==> ${guestLabel(guest)} <==`] : [];
        const lines = await readLog(session, guest);
        if (lines.some(Boolean)) session.system.out(`${[...heading, ...lines].join('\n')}\n`);
        else note(session, `${guestLabel(guest)}: no package manager has printed anything`);
        return exitCode.ok;
      });
    if (accept) for (const guest of guests) await session.api.call('POST', `${pathOf(guest)}/accept`, {});
    const code = refresh
      ? await runTask(session, 'POST', `${base}/check`, vmsOf(guests), { alwaysWaits: true })
      : exitCode.ok;
    const rows = await readRows(session, guests);
    const titles = ['VMID', 'NAME', 'STATE', 'UPDATES', 'SECURITY', 'REBOOT', 'IMAGES', 'CHECKED'];
    await printRows(session, rows, titles, (row) => cellsOf(row as GuestUpdates));
    if (session.output.format === 'text') explain(session, rows, guests.length > 0);
    return code;
  },
};

/** Tasks never contain the output of a guest, so it is fetched if a reason refers to it. */
async function printFailedOutput(session: Session, guests: readonly GuestRow[]): Promise<void> {
  const failed = (await readRows(session, guests)).find(({ failure }) => failure?.includes('--log'));
  if (!failed) return;
  note(session, `The last lines of the package manager in ${guestLabel(failed)}:`);
  for (const line of (await readLog(session, failed)).slice(-15)) note(session, `| ${line}`);
}

const updateSpec = { ...guestSpec('update', 'several'), required: [] };

const update: LocalCommand = {
  spec: updateSpec,
  inherits: { method: 'guestUpdates.run', except: ['vms'] },
  description:
    "Updates guests one at a time, each after a snapshot, and stops at the first failure. 'ryokan cluster update' updates nodes.",
  paramHelp: {
    guest: { description: 'Name or VMID of a guest, on any node. The first one tries the update.' },
  },
  async run(session, parsed) {
    const guests = await optionalGuests(session, parsed);
    if (guests.length > 0 === (singleParam(parsed, 'all') === '1'))
      throw new UsageError('name the guests to update, or use --all', updateSpec.words);
    const code = await runTask(session, 'POST', base, { ...apiParams(parsed), ...vmsOf(guests) });
    // The error of the task already says where the output is.
    if (code === exitCode.refused) await printFailedOutput(session, guests).catch(() => {});
    return code;
  },
};

export const updateCommands: readonly LocalCommand[] = [updates, update];

/** Implements `pvenode disk replace`, which asks for what is missing, shows the plan and follows the task. */

import { readableSize } from '@ryokan/api/display/readable-size.ts';
import { exitCode, LocalError, UsageError } from '../../errors.ts';
import { type LocalCommand, singleParam } from '../../local-command.ts';
import { isRecord, machineReadableText } from '../../output/render.ts';
import { printable } from '../../output/width.ts';
import type { Session } from '../../session.ts';
import { finishTask } from '../../task-follow.ts';

type Row = Readonly<Record<string, unknown>>;

const words = 'pvenode disk replace';
const listOf = (value: unknown): unknown[] => (Array.isArray(value) ? value : []);

function ask({ system }: Session, prompt: string): Promise<string> {
  if (!system.askLine)
    throw new UsageError('without a terminal, give the member, the new disk and --yes', words);
  return system.askLine(printable(prompt));
}

async function choose(
  session: Session,
  title: string,
  rows: readonly Row[],
  cells: (row: Row) => unknown[],
): Promise<Row> {
  const lines = rows.map((row, index) => `  ${index + 1}) ${cells(row).filter(Boolean).join('  ')}\n`);
  const row = rows[Number(await ask(session, `${title}\n${lines.join('')}Number: `)) - 1];
  if (!row) throw new LocalError('that is not a number from the list. Nothing was changed');
  return row;
}

async function chooseMember(session: Session, base: string, member: string | undefined): Promise<Row> {
  const members = listOf((await session.api.call('GET', `${base}/members`, {})).data).filter(isRecord);
  if (member !== undefined) return members.find((row) => row.member === member) ?? { member };
  if (members.length === 0) throw new LocalError('the node has no md array, btrfs mirror or ZFS pool');
  return choose(session, 'Disk to replace:', members, (row) => [row.array, row.state, row.disk, row.label]);
}

async function chooseDisk(session: Session, base: string): Promise<string> {
  const { data } = await session.api.call('GET', `${base}/list`, { type: 'unused', skipsmart: '1' });
  const disks = listOf(data).filter(isRecord);
  if (disks.length === 0)
    throw new LocalError('the node has no empty disk. Connect the new disk, and wipe it if it has been used');
  const cells = (row: Row) => [row.devpath, readableSize(Number(row.size)), row.model, row.serial];
  return String((await choose(session, 'New disk:', disks, cells)).devpath);
}

function planText(plan: unknown): string {
  const { steps, warnings }: Row = isRecord(plan) ? plan : {};
  const lines = [
    ...listOf(steps).map((step, index) => `${index + 1}. ${step}`),
    ...listOf(warnings).map((warning) => `Warning: ${warning}`),
  ];
  return printable(`${lines.join('\n')}\n`);
}

export const diskReplaceCommand: LocalCommand = {
  spec: {
    words,
    args: ['member', 'disk'],
    params: { yes: { type: 'boolean' }, 'dry-run': { type: 'boolean' } },
    required: [],
    implied: ['node'],
  },
  inherits: { method: 'disks.replace', except: [] },
  description:
    'Replaces a disk of the system mirror, boot loaders included, or of a ZFS pool. Without arguments, asks for the old and the new disk.',
  paramHelp: {
    yes: { description: 'Do not ask for confirmation.' },
    'dry-run': { description: 'Only show the steps.' },
  },
  run: async (session, parsed) => {
    const { api, system, output } = session;
    const node = singleParam(parsed, 'node') ?? 'localhost';
    const base = `/nodes/${encodeURIComponent(node === 'localhost' ? session.localNode : node)}/disks`;
    const member = singleParam(parsed, 'member');
    const newDisk = singleParam(parsed, 'disk');
    const old: Row = member && newDisk ? { member } : await chooseMember(session, base, member);
    const isUnfinished = old.state === 'rebuilding' || old.state === 'unbootable';
    const disk = newDisk ?? (isUnfinished ? String(old.disk) : await chooseDisk(session, base));
    const params = { member: String(old.member), disk };
    const { data: plan } = await api.call('GET', `${base}/replace`, params);
    if (singleParam(parsed, 'dry-run') === '1') {
      system.out((await machineReadableText(plan, output.format)) ?? planText(plan));
      return exitCode.ok;
    }
    const answer =
      singleParam(parsed, 'yes') === '1' ? 'yes' : await ask(session, `${planText(plan)}Continue (yes/no)? `);
    if (!/^y(?:es)?$/i.test(answer.trim())) throw new LocalError('nothing was changed');
    const { data } = await api.call('POST', `${base}/replace`, params);
    return finishTask(session, data, { write: system.out });
  },
};

/**
 * Implements `pvesr list`, `status`, `enable` and `disable`. The output uses the Proxmox VE format that
 * scripts and guides rely on.
 */
import { exitCode } from '../errors.ts';
import { type LocalCommand, singleParam } from '../local-command.ts';
import { isRecord, machineReadableText } from '../output/render.ts';
import { printable } from '../output/width.ts';

const text = (value: unknown, fallback = '-'): string =>
  value === undefined || value === null ? fallback : printable(String(value));

const padTwoDigits = (value: number): string => String(value).padStart(2, '0');

/** Formats a timestamp in local time, such as `2026-01-31_17:33:12`. Returns `-` if it is unset or 0. */
function time(seconds: unknown): string {
  if (!Number(seconds)) return '-';
  const date = new Date(Number(seconds) * 1000);
  const day = [date.getFullYear(), padTwoDigits(date.getMonth() + 1), padTwoDigits(date.getDate())].join('-');
  return `${day}_${[date.getHours(), date.getMinutes(), date.getSeconds()].map(padTwoDigits).join(':')}`;
}

/** Formats a row of fixed-width columns. A positive width aligns left, and a negative width aligns right. */
const row = (widths: readonly number[], cells: readonly string[]): string =>
  `${cells
    .map((cell, index) => {
      const width = widths[index] ?? 0;
      return width < 0 ? cell.padStart(-width) : cell.padEnd(width);
    })
    .join(' ')
    .trimEnd()}\n`;

const listWidths = [20, 20, -10, -5, -8];
const statusWidths = [20, 10, 20, -20, -20, -10, -10, 0];

const listCommand: LocalCommand = {
  spec: { words: 'pvesr list', args: [], params: {}, required: [], implied: [] },
  description: 'Replication jobs of all nodes.',
  paramHelp: {},
  plain: true,
  run: async ({ api, system, output }) => {
    const { data } = await api.call('GET', '/cluster/replication', {});
    const jobs = Array.isArray(data) ? data.filter(isRecord) : [];
    const machine = await machineReadableText(jobs, output.format);
    const lines = jobs.map(({ id, type, target, schedule, rate, disable }) =>
      row(listWidths, [
        text(id),
        `${text(type)}/${text(target)}`,
        text(schedule),
        text(rate),
        disable ? 'no' : 'yes',
      ]),
    );
    system.out(
      machine ?? [row(listWidths, ['JobID', 'Target', 'Schedule', 'Rate', 'Enabled']), ...lines].join(''),
    );
    return exitCode.ok;
  },
};

const statusCommand: LocalCommand = {
  spec: {
    words: 'pvesr status',
    args: [],
    params: { guest: { type: 'integer', format: 'pve-vmid' } },
    required: [],
    implied: [],
  },
  description: 'State of the replication jobs of this node.',
  paramHelp: { guest: { description: 'Only jobs of this guest.' } },
  plain: true,
  run: async ({ api, system, output, localNode }, parsed) => {
    const guest = singleParam(parsed, 'guest');
    const path = `/nodes/${encodeURIComponent(localNode)}/replication`;
    const { data } = await api.call('GET', path, guest === undefined ? {} : { guest });
    const jobs = Array.isArray(data) ? data.filter(isRecord) : [];
    const machine = await machineReadableText(jobs, output.format);
    const head = ['JobID', 'Enabled', 'Target', 'LastSync', 'NextSync', 'Duration', 'FailCount', 'State'];
    const lines = jobs.map((job) =>
      row(statusWidths, [
        text(job.id),
        job.disable ? 'No' : 'Yes',
        `${text(job.type)}/${text(job.target)}`,
        time(job.last_sync),
        job.next_sync === undefined
          ? '-'
          : Number(job.next_sync) * 1000 <= Date.now()
            ? 'pending'
            : time(job.next_sync),
        text(job.duration),
        text(job.fail_count, '0'),
        job.pid === undefined ? text(job.error, 'OK') : 'SYNCING',
      ]),
    );
    system.out(machine ?? [row(statusWidths, head), ...lines].join(''));
    return exitCode.ok;
  },
};

const toggleCommand = (word: 'enable' | 'disable'): LocalCommand => ({
  spec: {
    words: `pvesr ${word}`,
    args: ['id'],
    params: { id: { type: 'string' } },
    required: ['id'],
    implied: [],
  },
  description: word === 'enable' ? 'Enables a replication job.' : 'Disables a replication job.',
  paramHelp: { id: { description: 'Job ID.' } },
  plain: true,
  run: async ({ api }, parsed) => {
    const path = `/cluster/replication/${encodeURIComponent(singleParam(parsed, 'id') ?? '')}`;
    await api.call('PUT', path, { disable: word === 'disable' ? '1' : '0' });
    return exitCode.ok;
  },
});

export const replicationCommands: readonly LocalCommand[] = [
  listCommand,
  statusCommand,
  toggleCommand('enable'),
  toggleCommand('disable'),
];

/** Implements `pvesm prune-backups` with the same options and preview format as Proxmox VE. */
import { exitCode } from '../errors.ts';
import { type LocalCommand, singleParam } from '../local-command.ts';
import { isRecord, machineReadableText } from '../output/render.ts';
import { printable } from '../output/width.ts';
import { finishTask } from '../task-follow.ts';

const periods = ['last', 'hourly', 'daily', 'weekly', 'monthly', 'yearly'] as const;
const keepParams = Object.fromEntries(
  periods.map((period) => [`keep-${period}`, { type: 'integer', minimum: 0 }]),
);
const keepHelp = Object.fromEntries(
  periods.map((period) => [
    `keep-${period}`,
    {
      description:
        period === 'last' ? 'Keep this many of the newest backups.' : `Number of ${period} backups to keep.`,
    },
  ]),
);

const preview = (rows: readonly Record<string, unknown>[]): string => {
  if (rows.length === 0) return 'No backups found\n';
  const order = (row: Record<string, unknown>) => [Number(row.vmid ?? 0), Number(row.ctime)] as const;
  const sorted = [...rows].sort((a, b) => order(a)[0] - order(b)[0] || order(a)[1] - order(b)[1]);
  const lines = [
    ['Backup', 'Backup-ID', 'Prune-Mark'],
    ...sorted.map(({ volid, type, vmid, mark }) => [
      volid,
      vmid === undefined ? type : `${type}/${vmid}`,
      mark,
    ]),
  ].map((cells) => cells.map((cell) => printable(String(cell))));
  const width = Math.max(...lines.map(([name = '']) => name.length)) + 1;
  const table = lines.map(([name = '', id = '', mark = '']) =>
    [name.padEnd(width), id.padStart(15), mark.padStart(10)].join(' '),
  );
  return `This is a preview. The result may differ if backups are added or removed in the meantime.\n\n${table.join('\n')}\n`;
};

export const pruneCommand: LocalCommand = {
  spec: {
    words: 'pvesm prune-backups',
    args: ['storage'],
    params: {
      storage: { type: 'string', format: 'pve-storage-id' },
      'dry-run': { type: 'boolean' },
      'keep-all': { type: 'boolean' },
      ...keepParams,
      type: { type: 'string', enum: ['qemu', 'lxc'] },
      vmid: { type: 'integer', format: 'pve-vmid' },
      job: { type: 'string' },
    },
    required: ['storage'],
    implied: [],
  },
  description:
    'Removes backups that the retention settings do not keep: those given as options, or those of the storage.',
  paramHelp: {
    storage: { description: 'The storage.' },
    'dry-run': { description: 'Only show what would be removed.' },
    'keep-all': { description: 'Keep all backups.' },
    ...keepHelp,
    type: { description: 'Only backups of this type of guest.' },
    vmid: { description: 'Only backups of this guest.' },
    job: {
      description: 'Only backups of this job and of no job. The given retention replaces that of the job.',
    },
  },
  plain: true,
  run: async (session, parsed) => {
    const { api, system, output, localNode } = session;
    const given = (names: readonly string[]) =>
      names.flatMap((name) => {
        const value = singleParam(parsed, name);
        return value === undefined ? [] : [[name, value] as const];
      });
    const retention = given(['keep-all', ...Object.keys(keepParams)]).map((pair) => pair.join('='));
    const params = {
      ...Object.fromEntries(given(['type', 'vmid', 'job'])),
      ...(retention.length > 0 ? { 'prune-backups': retention.join(',') } : {}),
    };
    const storage = encodeURIComponent(singleParam(parsed, 'storage') ?? '');
    const path = `/nodes/${encodeURIComponent(localNode)}/storage/${storage}/prunebackups`;
    if (singleParam(parsed, 'dry-run') === '1') {
      const { data } = await api.call('GET', path, params);
      const rows = Array.isArray(data) ? data.filter(isRecord) : [];
      system.out((await machineReadableText(rows, output.format)) ?? preview(rows));
      return exitCode.ok;
    }
    const { data } = await api.call('DELETE', path, params);
    return finishTask(session, data, { write: system.out });
  },
};

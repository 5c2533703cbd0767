/** `ryokan top`. */
import { readableSize } from '@ryokan/api/display/readable-size.ts';
import type { GuestUsage } from '@ryokan/api/methods/guests/guest-usage.ts';
import { UsageError } from '../../errors.ts';
import type { LocalCommand } from '../../local-command.ts';
import { printRows } from '../template-commands.ts';
import { note } from './guest-command.ts';

const titles = ['VMID', 'NAME', 'NODE', 'CPUS', 'MEMORY', 'READ/S', 'WRITE/S', 'PRESSURE', 'SIZING'];
const screenRows = 20;

const size = (bytes: number | undefined): string => (bytes === undefined ? '-' : readableSize(bytes));

/** Names the resource that the guest waits for most. */
function pressureOf(row: GuestUsage): string {
  const values = { cpu: row.pressurecpusome, memory: row.pressurememorysome, io: row.pressureiosome };
  const [resource, percent] = Object.entries(values).sort(([, a = -1], [, b = -1]) => b - a)[0] ?? [];
  if (percent === undefined) return '-';
  return percent < 0.5 ? '0%' : `${Math.round(percent)}% ${resource}`;
}

const cellsOf = (row: GuestUsage, withReason: boolean): string[] => [
  String(row.vmid),
  row.name ?? '',
  row.status === 'unknown' ? `${row.node} (offline)` : row.node,
  `${row.cpus?.toFixed(2) ?? '-'}/${row.maxcpu}`,
  `${size(row.mem)}/${size(row.maxmem)}`,
  size(row['read-rate']),
  size(row['write-rate']),
  pressureOf(row),
  withReason && row.reason ? `${row.sizing}: ${row.reason}` : row.sizing,
];

export const topCommand: LocalCommand = {
  spec: {
    words: 'ryokan top',
    args: [],
    params: { limit: { type: 'integer' } },
    required: [],
    implied: [],
  },
  description:
    'Ranks the running guests of all nodes by their usage. With --sizing, also lists stopped guests, and the reason for each verdict.',
  paramHelp: {
    limit: {
      description: `Number of guests to show, or 0 for all. Default: ${screenRows} in a table on a terminal, otherwise all.`,
    },
  },
  inherits: { method: 'cluster.guest-usage', except: [] },
  plain: true,
  async run(session, parsed) {
    const { api, system, output } = session;
    const { limit: given, ...params } = parsed.params;
    if (given !== undefined && !/^\d+$/.test(String(given)))
      throw new UsageError(`--limit must be a number of rows, not '${given}'`, topCommand.spec.words);
    const isBySizing = params.sizing !== undefined;
    const { data } = await api.call('GET', '/cluster/guest-usage', params);
    const rows = (data as GuestUsage[]).filter(({ status }) => isBySizing || status !== 'stopped');
    const isScreen = system.stdoutIsTerminal && output.format === 'text';
    const limit = Number(given ?? (isScreen ? screenRows : 0)) || rows.length;
    const code = await printRows(session, rows.slice(0, limit), titles, (row) =>
      cellsOf(row as GuestUsage, isBySizing),
    );
    if (output.format === 'text' && rows.length === 0)
      note(
        session,
        isBySizing
          ? 'No guest has this verdict. A verdict needs 7 days of running time.'
          : 'No guest is running.',
      );
    if (isScreen && rows.length > limit)
      note(session, `${rows.length - limit} more guests. '--limit 0' shows all.`);
    return code;
  },
};

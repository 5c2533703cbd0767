/**
 * Implements `ha-manager status`, in the Proxmox VE output format that scripts and guides rely on, and
 * `ha-manager what-if`.
 */
import { ApiError, exitCode } from '../errors.ts';
import { type LocalCommand, singleParam } from '../local-command.ts';
import { freezeLine } from '../output/freeze-text.ts';
import { isRecord, machineReadableText, tableStyle } from '../output/render.ts';
import { type Column, table } from '../output/table.ts';
import { printable } from '../output/width.ts';

const text = (value: unknown): string => printable(String(value ?? ''));

type Row = Readonly<Record<string, unknown>>;

const statusLine = ({ type, status }: Row): string => `${text(type)} ${text(status)}\n`;

/** The warning has a line of its own, because scripts parse the service lines. */
function warningLine(row: Row): string {
  const warning = (problem: string) => `warning ${text(row.sid)} ${problem}\n`;
  if (row.advice !== undefined) return `warning ${text(row.type)} ${text(row.advice)}\n`;
  if (row['recovery-in'] !== undefined)
    return warning(
      `waits another ${text(row['recovery-in'])} s for node ${text(row.node)}; 'ha-manager recover-now' ends the wait`,
    );
  if (row['recovery-blocker'] !== undefined)
    return warning(`cannot be recovered: ${text(row['recovery-blocker'])}`);
  const isUnprotected = row.protected === 0 && row.request_state === 'started';
  return isUnprotected ? warning(`is unprotected: ${text(row['unprotected-reason'])}`) : '';
}

const maintenanceLine = (row: Row): string =>
  row['maintenance-blocker'] === undefined
    ? ''
    : `warning ${text(row.sid)} cannot leave node ${text(row.node)} for maintenance: ${text(row['maintenance-blocker'])}\n`;

/**
 * Prints lines such as `quorum OK`, `lrm pve1 (active, Mon Nov 21 07:23:22 2016)` and
 * `service vm:100 (pve1, started)`.
 */
const statusCommand: LocalCommand = {
  spec: { words: 'ha-manager status', args: [], params: {}, required: [], implied: [] },
  description:
    'Shows the state of high availability. With --verbose, also shows the complete status of the manager and agents.',
  paramHelp: {},
  plain: true,
  run: async ({ api, system, output }) => {
    const { data } = await api.call('GET', '/cluster/ha/status/current', {});
    const rows = Array.isArray(data) ? data.filter(isRecord) : [];
    const machine = await machineReadableText(rows, output.format);
    system.out(
      machine ??
        [
          ...rows.map(statusLine),
          ...rows.map((row) => freezeLine(row, text(row.sid), '')),
          ...rows.map(warningLine),
          ...rows.map(maintenanceLine),
        ].join(''),
    );
    if (machine !== undefined || !output.verbose) return exitCode.ok;
    const all = await api.call('GET', '/cluster/ha/status/manager_status', {});
    system.out(`full cluster state:\n${JSON.stringify(all.data, null, 3)}\n`);
    return exitCode.ok;
  },
};

const forecastColumns: readonly Column[] = [
  { title: 'GUEST' },
  { title: 'NAME' },
  { title: 'STARTS ON' },
  { title: 'AFTER', align: 'right' },
  { title: 'OUTAGE LIMIT', align: 'right' },
  { title: 'WHY NOT' },
];

const whatIfCommand: LocalCommand = {
  spec: {
    words: 'ha-manager what-if',
    args: ['node'],
    params: { node: { type: 'string', format: 'pve-node' } },
    required: ['node'],
    implied: [],
  },
  description:
    'Shows what would happen if a node failed now: which guests would start where and when, and which would not. Nothing is changed.',
  paramHelp: { node: { description: 'The node that fails.' } },
  plain: true,
  run: async ({ api, system, output }, parsed) => {
    const { data } = await api.call('GET', '/cluster/ha/what-if', {
      node: singleParam(parsed, 'node') ?? '',
    });
    const machine = await machineReadableText(data, output.format);
    if (machine !== undefined) {
      system.out(machine);
      return exitCode.ok;
    }
    const { guests, nodes } = isRecord(data) ? data : {};
    const rows = Array.isArray(guests) ? guests.filter(isRecord) : [];
    if (rows.length === 0) system.out('No guest is running on this node.\n');
    else
      system.out(
        table(
          forecastColumns,
          rows.map(({ type, vmid, name, target, seconds, reason, 'outage-limit': limit }) => [
            `${type === 'lxc' ? 'CT' : 'VM'} ${text(vmid)}`,
            text(name),
            target === undefined ? '-' : text(target),
            seconds === undefined ? '-' : `${text(seconds)} s`,
            limit === undefined ? 'none' : `${text(limit)} s`,
            text(reason),
          ]),
          tableStyle(output),
        ),
      );
    const overcommitted = Array.isArray(nodes)
      ? nodes.filter(isRecord).filter(({ memory }) => Number(memory) > 1)
      : [];
    for (const { node, memory } of overcommitted)
      system.out(
        `Node ${text(node)} would not have enough memory: its guests could use ${Math.round(Number(memory) * 100)} % of it.\n`,
      );
    return exitCode.ok;
  },
};

/** Throws if rules prevent a migration. The API reports that in a successful response, as in Proxmox VE. */
export function assertMoveNotBlocked(data: unknown): void {
  if (!isRecord(data) || !Array.isArray(data['blocking-resources'])) return;
  const rules = data['blocking-resources']
    .filter(isRecord)
    .map(({ cause, sid }) => `${text(cause)} rule of ${text(sid)}`);
  throw new ApiError(
    500,
    `cannot move '${text(data.sid)}' to node '${text(data['requested-node'])}': blocked by the ${rules.join(', ')}`,
  );
}

export const haCommands: readonly LocalCommand[] = [statusCommand, whatIfCommand];

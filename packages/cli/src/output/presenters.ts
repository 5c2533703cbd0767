/**
 * Text formatters for commands whose output must match `qm`, `pct` and `pvesm` of Proxmox VE in columns,
 * units and wording. All other results are rendered from their schema (render.ts).
 */

import { explanation, permissionTable } from './access-presenters.ts';
import { adoptionPlanText } from './adoption-presenter.ts';
import { cleanableList } from './cleanup-presenter.ts';
import { freezeLine } from './freeze-text.ts';
import { missingDisksTable } from './missing-disks-presenter.ts';
import { firewallStatus, networkStatus } from './network-presenters.ts';
import type { Presenter } from './presenter.ts';
import { quotaTable } from './quota-presenter.ts';
import { adoptionList, reclaimableList } from './reclaim-presenters.ts';
import { cell, isRecord, keyValueLines, resultText, tableStyle } from './render.ts';
import { sanProbe, sanStatus } from './san-presenters.ts';
import { scriptPresenters } from './script-presenters.ts';
import { sdnChanged, sdnCreated, sdnDiff, sdnStatus } from './sdn-presenters.ts';
import { type Column, table } from './table.ts';
import { printable } from './width.ts';

type Row = Readonly<Record<string, unknown>>;

interface ListColumn extends Column {
  readonly value: (row: Row) => string;
}

const text = (value: unknown): string => (value === undefined || value === null ? '' : String(value));
const toNumber = (value: unknown): number => (typeof value === 'number' ? value : Number(value ?? 0) || 0);
const MiB = 1024 ** 2;
const GiB = 1024 ** 3;

const plainList =
  (columns: readonly ListColumn[], sortBy: (row: Row) => number | string): Presenter =>
  (data, { session }) => {
    if (!Array.isArray(data)) return undefined;
    if (data.length === 0) return '';
    const rows = data.filter(isRecord).sort((a, b) => compare(sortBy(a), sortBy(b)));
    const cells = rows.map((row) => columns.map((column) => column.value(row)));
    // Never wrap these lines, because scripts parse them.
    return table(columns, cells, { ...tableStyle(session.output), width: undefined });
  };

const compare = (a: number | string, b: number | string): number => (a < b ? -1 : a > b ? 1 : 0);

/** Adds the display names only on a terminal, because scripts split the lines at spaces and read the last field. */
const guestList =
  (columns: readonly ListColumn[], title: string): Presenter =>
  (data, context) => {
    const value = (row: Row) => text(row['display-name']);
    const hasNames = Array.isArray(data) && data.filter(isRecord).some(value);
    const shown =
      hasNames && context.session.system.stdoutIsTerminal ? [...columns, { title, value }] : columns;
    return plainList(shown, (row) => toNumber(row.vmid))(data, context);
  };

const guestColumns: readonly ListColumn[] = [
  { title: 'VMID', align: 'right', value: (row) => text(row.vmid) },
  { title: 'NAME', value: (row) => text(row.name) || '-' },
  { title: 'STATUS', value: (row) => text(row.status) },
  { title: 'MEM(MB)', align: 'right', value: (row) => String(Math.round(toNumber(row.maxmem) / MiB)) },
  { title: 'BOOTDISK(GB)', align: 'right', value: (row) => (toNumber(row.maxdisk) / GiB).toFixed(2) },
  { title: 'PID', align: 'right', value: (row) => text(row.pid ?? 0) },
];

const containerColumns: readonly ListColumn[] = [
  { title: 'VMID', value: (row) => text(row.vmid) },
  { title: 'Status', value: (row) => text(row.status) },
  { title: 'Lock', value: (row) => text(row.lock) },
  { title: 'Name', value: (row) => text(row.name) },
];

const kib = (value: unknown): string => String(Math.floor(toNumber(value) / 1024));

const storageColumns: readonly ListColumn[] = [
  { title: 'Name', value: (row) => text(row.storage) },
  { title: 'Type', align: 'right', value: (row) => text(row.type) },
  { title: 'Status', align: 'right', value: storageState },
  { title: 'Total (KiB)', align: 'right', value: (row) => kib(row.total) },
  { title: 'Used (KiB)', align: 'right', value: (row) => kib(row.used) },
  { title: 'Available (KiB)', align: 'right', value: (row) => kib(row.avail) },
  {
    title: '%',
    align: 'right',
    value: (row) =>
      toNumber(row.total) > 0 ? `${((toNumber(row.used) * 100) / toNumber(row.total)).toFixed(2)}%` : 'N/A',
  },
];

function storageState(row: Row): string {
  if (toNumber(row.enabled ?? 1) === 0) return 'disabled';
  return toNumber(row.active) === 1 ? 'active' : 'inactive';
}

const volumeColumns: readonly ListColumn[] = [
  { title: 'Volid', value: (row) => text(row.volid) },
  { title: 'Format', value: (row) => text(row.format) },
  { title: 'Type', value: (row) => text(row.content) },
  { title: 'Size', align: 'right', value: (row) => text(row.size) },
  { title: 'VMID', align: 'right', value: (row) => text(row.vmid) },
];

/** Prints a config as sorted `key: value` lines. The digest is omitted because only programs need it. */
const configLines: Presenter = (data) => {
  if (!isRecord(data)) return undefined;
  const names = Object.keys(data).filter((name) => name !== 'digest' && name !== 'lxc');
  // The raw LXC lines of a container follow in the order of the file.
  const raw: unknown[][] = Array.isArray(data.lxc) ? data.lxc : [];
  return keyValueLines([
    ...names.sort().map((name) => [name, cell(data[name], undefined, false)] as const),
    ...raw.map(([key, value]) => [text(key), text(value)] as const),
  ]);
};

/**
 * Prints `cur`, `new` and `del` lines. A changed value has both a `cur` and a `new` line. A `why` line
 * explains why the change could not be applied to the running guest.
 */
const pendingLines: Presenter = (data) => {
  if (!Array.isArray(data)) return undefined;
  const lines: string[] = [];
  for (const row of data.filter(isRecord)) {
    const key = text(row.key);
    const line = (kind: string, value: unknown) =>
      lines.push(`${kind} ${key}: ${printable(text(value).replaceAll('\n', '%0A'))}\n`);
    if (row.value !== undefined) line('cur', row.value);
    if (row.pending !== undefined) line('new', row.pending);
    if (toNumber(row.delete) > 0) lines.push(`del ${key}${toNumber(row.delete) === 2 ? ' (force)' : ''}\n`);
    if (row.reason !== undefined) line('why', row.reason);
  }
  return lines.join('');
};

const guestStatus: Presenter = (data, { session, method }) => {
  if (!isRecord(data)) return undefined;
  // Scripts compute with these values, so units appear only on request.
  if (session.output.verbose)
    return resultText(data, method.result, undefined, {
      ...session.output,
      border: false,
      human: session.rawOptions['human-readable'] === '1',
    });
  // Scripts compare the status line, and mail whatever else is printed. Only a terminal gets a past freeze.
  if (data['ha-frozen'] === 1 || (data['ha-frozen'] === 0 && session.system.stderrIsTerminal))
    session.system.err(freezeLine(data, `${data.type === 'lxc' ? 'CT' : 'VM'} ${text(data.vmid)}`));
  // The API reports a paused container as running. A freeze by HA has the warning above instead.
  if (data.frozen === 1 && data['ha-frozen'] !== 1) return 'status: paused\n';
  // Like Proxmox VE, `qm status` prints the run state of QEMU, such as `paused`.
  return `status: ${text(data.qmpstatus) || text(data.status)}\n`;
};

/**
 * Prints snapshots as a tree, with children indented below their parent and oldest first. `current` is the
 * present state of the guest.
 */
const snapshotTree: Presenter = (data) => {
  if (!Array.isArray(data)) return undefined;
  const rows = data.filter(isRecord);
  const names = new Set(rows.map((row) => row.name));
  const lines: string[] = [];
  const walk = (parent: unknown, indent: string) => {
    const children = rows.filter((row) => (names.has(row.parent) ? row.parent : undefined) === parent);
    for (const row of children.sort((a, b) => snapshotAge(a) - snapshotAge(b))) {
      const prefix = `${indent}\`-> `;
      const name = text(row.name).padEnd(Math.max(0, 30 - prefix.length));
      const expiry = row.expire === undefined ? '' : ` (expires ${localTime(row.expire)})`;
      const excluded = row.excluded === undefined ? '' : ` (without ${text(row.excluded)})`;
      const [description] = (text(row.description) || 'no-description').split('\n');
      lines.push(
        `${prefix}${name} ${localTime(row.snaptime).padEnd(23)} ${printable(description ?? '')}${expiry}${excluded}\n`,
      );
      walk(row.name, `${indent} `);
    }
  };
  walk(undefined, '');
  return lines.join('');
};

const snapshotAge = (row: Row): number =>
  row.snaptime === undefined ? Number.MAX_VALUE : toNumber(row.snaptime);

/**
 * Formats a timestamp in local time, such as `2026-11-22 05:11:00`. Returns '' for the `current` entry, which
 * has no timestamp.
 */
function localTime(seconds: unknown): string {
  // The Swedish locale formats dates and times in ISO 8601 style.
  return seconds === undefined ? '' : new Date(toNumber(seconds) * 1000).toLocaleString('sv-SE');
}

const logLines: Presenter = (data) =>
  Array.isArray(data)
    ? data
        .filter(isRecord)
        .map((row) => `${printable(text(row.t))}\n`)
        .join('')
    : undefined;

/** Prints the `result` field of a guest agent response as JSON, or nothing if the result is empty. */
const agentResponse: Presenter = (data) => {
  if (!isRecord(data) || !('result' in data)) return undefined;
  const { result } = data;
  const isEmpty = result === null || (isRecord(result) && Object.keys(result).length === 0);
  return isEmpty ? '' : `${JSON.stringify(result, null, 3)}\n`;
};

/** Prints one line per scan result. There is no header, because scripts read the first word of each line. */
const scanLines =
  (...keys: readonly string[]): Presenter =>
  (data) => {
    if (!Array.isArray(data)) return undefined;
    const rows = data.filter(isRecord).map((row) => keys.map((key) => printable(text(row[key]))));
    const width = Math.max(0, ...rows.map(([first = '']) => first.length));
    return rows
      .map(([first = '', ...rest]) => `${[first.padEnd(width), ...rest].join(' ').trimEnd()}\n`)
      .join('');
  };

/**
 * Prints entries in section config format: a header built from the ID in `key`, followed by indented
 * `key value` lines.
 */
const sectionLines =
  (key: string, head: (id: string) => string): Presenter =>
  (data) => {
    if (!Array.isArray(data)) return undefined;
    const rows = data.filter(isRecord).sort((a, b) => compare(text(a[key]), text(b[key])));
    return rows
      .map((row) => {
        const names = Object.keys(row).filter((name) => ![key, 'type', 'digest'].includes(name));
        const lines = names.sort().map((name) => `\t${name} ${printable(text(row[name]))}\n`);
        return `${head(printable(text(row[key])))}\n${lines.join('')}\n`;
      })
      .join('');
  };

const joinCheck: Presenter = (data) => {
  if (!isRecord(data) || !isRecord(data.files)) return undefined;
  const sections = {
    Checks: data.checks,
    'To fix before joining': data.blockers,
    'Conflicts that --resolve 1 resolves': data.conflicts,
    'What else changes': data.notes,
    Kept: data.files.keep,
    "Merged with the cluster's": data.files.merge,
    "Replaced by the cluster's, and saved on this node": data.files.replace,
  };
  const line = (item: unknown) =>
    `  ${printable(isRecord(item) ? [item.state, item.text].filter(Boolean).join(': ') : text(item))}\n`;
  return Object.entries(sections)
    .flatMap(([title, items]) =>
      Array.isArray(items) && items.length > 0 ? `${title}:\n${items.map(line).join('')}` : [],
    )
    .join('\n');
};

/** Prints the options of a job, and its runs as a table with one row per node. */
const jobWithRuns: Presenter = (data, { session: { output }, method }) => {
  if (!isRecord(data) || !Array.isArray(data.runs)) return undefined;
  const { runs, ...options } = data;
  const rows = (runs as { time: number; nodes: Row[] }[]).flatMap(({ time, nodes }) =>
    nodes.map((node) => ({ ...node, time: localTime(time) })),
  );
  const runTable = resultText(
    rows,
    { kind: 'list' },
    ['time', 'node', 'status', 'guests', 'problem'],
    output,
  );
  return [resultText(options, method.result, undefined, output), runTable].filter(Boolean).join('\n');
};

const asJson: Presenter = (data) => `${JSON.stringify(data, null, 3)}\n`;

const presentersByCommand: Readonly<Record<string, Presenter>> = {
  ...scriptPresenters,
  'qm list': guestList(guestColumns, 'DISPLAY NAME'),
  'qm config': configLines,
  'qm pending': pendingLines,
  'qm cloudinit pending': pendingLines,
  'qm status': guestStatus,
  'qm firewall status': firewallStatus,
  'qm listsnapshot': snapshotTree,
  'qm guest exec-status': asJson,
  'qm guest passwd': agentResponse,
  'pct list': guestList(containerColumns, 'Display name'),
  'pct config': configLines,
  'pct pending': pendingLines,
  'pct status': guestStatus,
  'pct firewall status': firewallStatus,
  'pct listsnapshot': snapshotTree,
  'pvesm status': plainList(storageColumns, (row) => text(row.storage)),
  'pvesm list': plainList(volumeColumns, (row) => text(row.volid)),
  'pvesm alloc': (data) => (typeof data === 'string' ? `successfully created '${data}'\n` : undefined),
  'pvenode updates cleanable': cleanableList,
  'ryokan import adopt-plan': adoptionPlanText,
  'vzdump missing-disks': missingDisksTable,
  'vzdump recovery-key': (data) =>
    isRecord(data) && typeof data.key === 'string' ? `${data.key}\n` : undefined,
  'pvesm reclaimable': reclaimableList,
  'pvesm adopt-backups': adoptionList('adopted'),
  'pvesm adoptable': adoptionList('pvesm adopt-backups would adopt'),
  'pvesm san probe': sanProbe,
  'pvesm san status': sanStatus,
  'pvesm scan nfs': scanLines('path', 'options'),
  'pvesm scan cifs': scanLines('share', 'description'),
  'pvesm scan iscsi': scanLines('target', 'portal'),
  'pvesm scan nvmeof': scanLines('subsysnqn', 'portals'),
  'pvesm scan lvm': scanLines('vg'),
  'pvesm scan lvmthin': scanLines('lv'),
  'pvesm scan zfs': scanLines('pool'),
  'pvecm join-check': joinCheck,
  'pvenode task log': logLines,
  'ha-manager config': sectionLines('sid', (sid) => sid),
  'ha-manager groupconfig': sectionLines('group', (group) => `group: ${group}`),
  'ryokan power-job show': jobWithRuns,
  'ryokan snapshot-job show': jobWithRuns,
  'ryokan update-job show': jobWithRuns,
  'ryokan network status': networkStatus,
  'ryokan sdn create': sdnCreated,
  'ryokan sdn set': sdnChanged,
  'ryokan sdn remove': sdnChanged,
  'ryokan sdn diff': sdnDiff,
  'ryokan sdn status': sdnStatus,
  'pveum user permissions': permissionTable,
  'pveum quota list': quotaTable,
  'pveum why': explanation,
};

/** Returns the presenter for a command, if it has one. All guest agent commands share the same presenter. */
export function presenterOf(command: string): Presenter | undefined {
  if (Object.hasOwn(presentersByCommand, command)) return presentersByCommand[command];
  return command.startsWith('qm agent ') ? agentResponse : undefined;
}

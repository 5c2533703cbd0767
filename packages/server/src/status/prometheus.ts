/**
 * Formats the state of the cluster for Prometheus. The `pve_` metrics have the names and labels of
 * prometheus-pve-exporter, so that its dashboards work. All inputs are in memory: a scrape asks no other node.
 */

import type { Protection } from '../backup/check/protection/protection.ts';
import type { BackupTimes } from '../backup/core/guest-state.ts';
import type { Members } from '../cluster/members-document.ts';
import type { ReportedFinding } from '../host/health-reader.ts';
import { apiVersion, runningVersion } from '../host/version.ts';
import { TimeSlices } from '../util/time-slices.ts';
import type { ResourceRow } from './resource-row.ts';

export interface ClusterState {
  /** Seconds since the epoch. */
  readonly now: number;
  readonly rows: readonly ResourceRow[];
  /** Undefined on a standalone node. */
  readonly members: Members | undefined;
  readonly hasQuorum: boolean;
  readonly findings: readonly ReportedFinding[];
  /** By VMID. Only the guests in `rows` are reported. */
  readonly protections: ReadonlyMap<number, BackupTimes & Pick<Protection, 'status' | 'findings'>>;
}

type Labels = Readonly<Record<string, string | number | undefined>>;
/** A sample without a value is omitted. */
type Sample = readonly [labels: string, value: number | undefined];
type UsageKey = 'cpu' | 'maxcpu' | 'mem' | 'maxmem' | 'disk' | 'maxdisk' | 'uptime';
type CounterKey = 'netin' | 'netout' | 'diskread' | 'diskwrite';

const usageMetrics: readonly (readonly [key: UsageKey | CounterKey, name: string, help: string])[] = [
  ['cpu', 'pve_cpu_usage_ratio', 'CPU usage as a fraction of all CPUs of the node or guest.'],
  ['maxcpu', 'pve_cpu_usage_limit', 'CPUs of the node or guest.'],
  ['mem', 'pve_memory_usage_bytes', 'Used memory.'],
  ['maxmem', 'pve_memory_size_bytes', 'Total memory.'],
  ['disk', 'pve_disk_usage_bytes', 'Used space of the storage or root file system. 0 for a VM.'],
  ['maxdisk', 'pve_disk_size_bytes', 'Size of the storage, root file system or boot disk.'],
  ['uptime', 'pve_uptime_seconds', 'Time since the node or guest started.'],
  ['netin', 'pve_network_receive_bytes_total', 'Network traffic to the guest since it started.'],
  ['netout', 'pve_network_transmit_bytes_total', 'Network traffic from the guest since it started.'],
  ['diskread', 'pve_disk_read_bytes_total', 'Data that the guest has read since it started.'],
  ['diskwrite', 'pve_disk_written_bytes_total', 'Data that the guest has written since it started.'],
  ['netin', 'pve_network_receive_bytes', 'Earlier name of pve_network_receive_bytes_total.'],
  ['netout', 'pve_network_transmit_bytes', 'Earlier name of pve_network_transmit_bytes_total.'],
  ['diskread', 'pve_disk_read_bytes', 'Earlier name of pve_disk_read_bytes_total.'],
  ['diskwrite', 'pve_disk_write_bytes', 'Earlier name of pve_disk_written_bytes_total.'],
];

const upStatuses: ReadonlySet<string | undefined> = new Set(['online', 'running', 'available']);
const severities = ['danger', 'warning', 'unknown', 'info'] as const;

const isGuest = ({ type }: ResourceRow): boolean => type === 'qemu' || type === 'lxc';

/** The figures of an object whose node is offline are stale or missing. */
const isMeasured = ({ status }: ResourceRow): boolean =>
  status !== 'unknown' && status !== 'offline' && status !== 'disabled';

/** Yields to other requests between two metrics, because each has a line per guest. */
export async function prometheusText(state: ClusterState): Promise<string> {
  return (await new TimeSlices().map(families(state), (text) => text)).join('');
}

function* families(state: ClusterState): Generator<string> {
  const rows = state.rows.filter((row) => isGuest(row) || row.type === 'node' || row.type === 'storage');
  yield* usageFamilies(rows, state);
  yield* infoFamilies(rows, state);
  yield* backupFamilies(rows, state);
  yield* findingFamilies(state.findings);
}

function* usageFamilies(
  rows: readonly ResourceRow[],
  { members, hasQuorum }: ClusterState,
): Generator<string> {
  const labeled = rows.map((row) => ({ row, labels: labelText({ id: row.id }) }));
  const measured = labeled.filter(({ row }) => isMeasured(row));
  const quorum: Sample[] = members ? [[labelText({ id: `cluster/${members.name}` }), Number(hasQuorum)]] : [];
  yield family('pve_up', '1 if the cluster has quorum, or the node, guest or storage is online.', [
    ...quorum,
    ...labeled
      .filter(({ row }) => row.status !== 'disabled')
      .map(({ row, labels }): Sample => [labels, Number(upStatuses.has(row.status))]),
  ]);
  for (const [key, name, help] of usageMetrics)
    yield family(
      name,
      help,
      measured.map(({ row, labels }) => [labels, row[key]]),
    );
  yield family(
    'pve_storage_shared',
    '1 if the storage is shared between nodes.',
    labeled.map(({ row, labels }) => [labels, row.shared]),
  );
}

function infoFamilies(rows: readonly ResourceRow[], { members, hasQuorum }: ClusterState): string[] {
  const info = (name: string, help: string, items: readonly Labels[]) =>
    family(
      name,
      help,
      items.map((labels) => [labelText(labels), 1]),
    );
  const guests = rows.filter(isGuest);
  const states = (key: 'hastate' | 'lock') =>
    guests.filter((row) => row[key] !== undefined).map((row) => ({ id: row.id, state: row[key] }));
  const nodes = rows
    .filter(({ type }) => type === 'node')
    .map(({ id, node = '' }) => ({ id, name: node, level: '', nodeid: members?.nodes[node]?.id ?? 0 }));
  const storages = rows
    .filter(({ type }) => type === 'storage')
    .map(({ id, node, storage, plugintype, content }) => ({ id, node, storage, plugintype, content }));
  const cluster = members && {
    id: `cluster/${members.name}`,
    nodes: Object.keys(members.nodes).length,
    quorate: Number(hasQuorum),
    version: members.version,
  };
  const { release, repoid, version } = apiVersion;
  return [
    info(
      'pve_guest_info',
      'Name, node and tags of the guest.',
      guests.map(({ id, node, name, type, template, tags, pool }) => ({
        id,
        node,
        name,
        type,
        template,
        tags,
        pool,
      })),
    ),
    info('pve_node_info', 'Name and ID of the node.', nodes),
    info('pve_storage_info', 'Name, node and type of the storage.', storages),
    info('pve_cluster_info', 'Size and quorum of the cluster.', cluster ? [cluster] : []),
    info('pve_ha_state', 'Current state of a guest under HA.', states('hastate')),
    info('pve_lock_state', 'Current lock of a locked guest.', states('lock')),
    info('pve_version_info', 'Version of the API.', [{ release, repoid, version }]),
    info('ryokan_build_info', 'Version of Ryokan on the scraped node.', [{ version: runningVersion }]),
  ];
}

function backupFamilies(rows: readonly ResourceRow[], { now, protections }: ClusterState): string[] {
  const guests = rows.filter(isGuest).flatMap(({ id, vmid = 0 }) => {
    const protection = protections.get(vmid);
    return protection ? [{ id, labels: labelText({ id }), protection }] : [];
  });
  const each = (name: string, help: string, value: (times: BackupTimes) => number | undefined) =>
    family(
      name,
      help,
      guests.map(({ labels, protection }) => [labels, value(protection)]),
    );
  return [
    each(
      'ryokan_backup_last_success_timestamp_seconds',
      'Time of the last successful backup of the guest, or 0 if none is on record.',
      ({ lastGood = 0 }) => lastGood,
    ),
    each('ryokan_backup_age_seconds', 'Age of the last successful backup of the guest.', ({ lastGood }) =>
      lastGood === undefined ? undefined : Math.max(0, now - lastGood),
    ),
    each('ryokan_backup_last_failed', '1 if the last backup of the guest failed.', (times) =>
      times.lastAttempt === undefined ? undefined : Number(times.lastAttemptFailed),
    ),
    each(
      'ryokan_boot_test_last_success_timestamp_seconds',
      'Time of the last boot test of a backup of the guest, if it passed.',
      ({ lastGoodTest }) => lastGoodTest,
    ),
    family(
      'ryokan_backup_status',
      '1 for the status of the newest backup of the guest.',
      guests.map(({ id, protection: { status } }) => [labelText({ id, status }), 1]),
    ),
    family(
      'ryokan_backup_finding',
      '1 for each gap in the protection of the guest.',
      guests.flatMap(({ id, protection }) =>
        protection.findings.map((finding): Sample => [labelText({ id, finding }), 1]),
      ),
    ),
  ];
}

/** The text of a finding is not a label, because each change of a figure in it would start a new series. */
function findingFamilies(reported: readonly ReportedFinding[]): string[] {
  const findings = [...new Map(reported.map((found) => [found.id, found])).values()];
  const isMuted = (found: ReportedFinding) => found['muted-until'] !== undefined;
  return [
    family(
      'ryokan_health_finding',
      '1 for each current finding of the health checks.',
      findings.map((found) => {
        const { id, check, severity, node, subject } = found;
        return [labelText({ finding: id, check, severity, node, subject, muted: Number(isMuted(found)) }), 1];
      }),
    ),
    family(
      'ryokan_health_findings',
      'Number of findings that are not muted.',
      severities.map((severity) => [
        labelText({ severity }),
        findings.filter((found) => found.severity === severity && !isMuted(found)).length,
      ]),
    ),
  ];
}

function family(name: string, help: string, samples: readonly Sample[]): string {
  let lines = '';
  for (const [labels, value] of samples) if (Number.isFinite(value)) lines += `${name}{${labels}} ${value}\n`;
  const type = name.endsWith('_total') ? 'counter' : 'gauge';
  return lines === '' ? '' : `# HELP ${name} ${help}\n# TYPE ${name} ${type}\n${lines}`;
}

const escapeLabel = (value: string): string =>
  value.replace(/["\\\n]/g, (character) => (character === '\n' ? '\\n' : `\\${character}`));

function labelText(labels: Labels): string {
  return Object.entries(labels)
    .filter(([, value]) => value !== undefined)
    .map(([name, value]) => `${name}="${escapeLabel(String(value))}"`)
    .join(',');
}

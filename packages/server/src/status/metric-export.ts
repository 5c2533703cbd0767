/**
 * Keeps the last 30 minutes of this node's metrics for `/cluster/metrics/export`. Unlike the graphs, the export
 * has raw counters, from which the client derives rates. The history is in memory only.
 */
import { existsSync } from 'node:fs';
import type { ResultOf } from '@ryokan/api/method.ts';
import type { clusterMetricsExport } from '@ryokan/api/methods/node/metrics.ts';
import { loadAverage, networkTraffic } from '../host/process/procfs.ts';
import type { NodeSample } from '../metrics/sampler.ts';
import type { ResourceRow } from './resource-row.ts';

export type ExportedMetric = ResultOf<typeof clusterMetricsExport>['data'][number];

type Values = Readonly<Record<string, number | undefined>>;

interface Generation {
  readonly timestamp: number;
  /** Rows are immutable, so generations share the rows that have not changed. */
  readonly rows: readonly ResourceRow[];
  readonly node: Values;
}

const historySeconds = 1800;
const counters: ReadonlySet<string> = new Set(['net_in', 'net_out', 'disk_read', 'disk_write']);

export class MetricExport {
  private generations: readonly Generation[] = [];

  /** `rows` are this node's own resources. `timestamp` is in seconds since the epoch. */
  record(timestamp: number, rows: readonly ResourceRow[], sample: NodeSample): void {
    // The upper bound keeps the history sorted if the clock is set back.
    const isKept = (old: Generation) =>
      old.timestamp >= timestamp - historySeconds && old.timestamp < timestamp;
    this.generations = [...this.generations.filter(isKept), { timestamp, rows, node: nodeValues(sample) }];
  }

  /** Returns the latest metrics or, with `history`, all of them. Only those after `startTime` are included. */
  read(history: boolean, startTime = 0): ExportedMetric[] {
    return (history ? this.generations : this.generations.slice(-1))
      .filter(({ timestamp }) => timestamp > startTime)
      .flatMap(({ timestamp, rows, node }) =>
        rows.flatMap((row) =>
          Object.entries(valuesOf(row, node)).flatMap(([metric, value]): ExportedMetric[] =>
            value === undefined
              ? []
              : [{ id: row.id, metric, timestamp, type: counters.has(metric) ? 'derive' : 'gauge', value }],
          ),
        ),
      );
  }
}

function nodeValues({ wait, memory }: NodeSample): Values {
  // Bridges, bonds and VLANs would count the traffic of their ports again.
  const physical = [...networkTraffic()].filter(
    ([name]) => !/^(?:tap|veth)\d/.test(name) && existsSync(`/sys/class/net/${name}/device`),
  );
  const [avg1, avg5, avg15] = loadAverage();
  return {
    cpu_avg1: avg1,
    cpu_avg5: avg5,
    cpu_avg15: avg15,
    cpu_iowait: wait,
    swap_total: memory.swapTotal,
    swap_used: memory.swapTotal - memory.swapFree,
    net_in: physical.reduce((sum, [, { received }]) => sum + received, 0),
    net_out: physical.reduce((sum, [, { sent }]) => sum + sent, 0),
  };
}

function valuesOf(row: ResourceRow, node: Values): Values {
  const disk = { disk_total: row.maxdisk, disk_used: row.disk };
  if (row.type === 'storage') return row.status === 'available' ? disk : {};
  const sizes = { uptime: row.uptime, cpu_max: row.maxcpu, mem_total: row.maxmem, disk_total: row.maxdisk };
  const usage = { cpu_current: row.cpu, mem_used: row.mem };
  if (row.type === 'node') return { ...sizes, ...usage, ...disk, ...node };
  if (row.status === 'stopped') return sizes;
  return {
    ...sizes,
    ...usage,
    ...(row.type === 'lxc' ? disk : {}),
    net_in: row.netin,
    net_out: row.netout,
    disk_read: row.diskread,
    disk_write: row.diskwrite,
  };
}

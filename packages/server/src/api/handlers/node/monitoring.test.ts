import { clusterMetricsExport } from '@ryokan/api/methods/node/metrics.ts';
import { expect, it } from 'vitest';
import { memoryInfo } from '../../../host/process/procfs.ts';
import { testServices } from '../../../node/testing/services.ts';
import { type ExportedMetric, MetricExport } from '../../../status/metric-export.ts';
import type { ResourceRow } from '../../../status/resource-row.ts';
import { type Call, HandlerTable } from '../../handler-table.ts';
import { monitoringHandlers } from './monitoring.ts';

const rows: ResourceRow[] = [
  { id: 'node/pve1', type: 'node', status: 'online', cpu: 0.5 },
  { id: 'qemu/100', type: 'qemu', status: 'running', netin: 7, disk: 0 },
  { id: 'qemu/101', type: 'qemu', status: 'stopped', netin: 0, maxmem: 64 },
  { id: 'storage/pve1/local', type: 'storage', status: 'available', disk: 3 },
  { id: 'storage/pve1/down', type: 'storage', status: 'unknown', disk: 0 },
];

async function exported(params: Record<string, unknown>): Promise<ExportedMetric[]> {
  const metricExport = new MetricExport();
  const sample = { cpu: 0.5, wait: 0, memory: memoryInfo(), root: { total: 1, free: 1, available: 1 } };
  for (const time of [100, 2000, 2010, 2020]) metricExport.record(time, rows, sample);
  const table = new HandlerTable();
  monitoringHandlers(
    table,
    testServices({
      metricExport,
      membership: { members: { nodes: { pve1: {}, pve2: {} } } },
      peers: { isOnline: () => false },
    }),
  );
  const entry = table.get(clusterMetricsExport.id);
  if (entry?.kind !== 'call') throw new Error('no handler');
  return ((await entry.handle(params, {} as Call)) as { data: ExportedMetric[] }).data;
}

it('exports the latest values, without the usage of stopped guests and unavailable storages', async () => {
  const metrics = await exported({});
  const gauge = { timestamp: 2020, type: 'gauge' };
  expect(metrics).toContainEqual({ id: 'node/pve1', metric: 'cpu_current', value: 0.5, ...gauge });
  expect(metrics.filter(({ id }) => id !== 'node/pve1')).toEqual([
    { id: 'qemu/100', metric: 'net_in', value: 7, timestamp: 2020, type: 'derive' },
    { id: 'qemu/101', metric: 'mem_total', value: 64, ...gauge },
    { id: 'storage/pve1/local', metric: 'disk_used', value: 3, ...gauge },
  ]);
});

it.each([
  [{ history: true }, [2000, 2010, 2020]],
  [{ history: true, 'start-time': 2000 }, [2010, 2020]],
  [{ 'node-list': 'pve2' }, []],
])('exports for %j the times %j', async (params, times) => {
  expect([...new Set((await exported(params)).map(({ timestamp }) => timestamp))]).toEqual(times);
});

it('rejects an unknown node', async () => {
  await expect(exported({ 'node-list': 'pve1,pve9' })).rejects.toThrow("no such node 'pve9'");
});

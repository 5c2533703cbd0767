import { gunzipSync } from 'node:zlib';
import { expect, it } from 'vitest';
import { packLines } from './exporter.ts';
import { graphiteLines } from './graphite.ts';
import { influxdbExporter, influxdbLines } from './influxdb.ts';
import { opentelemetryExporter } from './opentelemetry.ts';
import { sampleSnapshot } from './testing/snapshot.fixture.ts';
import { serverUrl } from './transports.ts';

const settings = { server: '127.0.0.1', port: 1, reach: 'any' } as const;

it('writes the measurements and tags of Proxmox VE for InfluxDB, and keeps names as text', () => {
  expect(influxdbLines(sampleSnapshot())).toEqual(
    [
      'system,object=nodes,host=pve1 uptime=60',
      'cpustat,object=nodes,host=pve1 cpu=0.25,user=700',
      'nics,object=nodes,host=pve1,instance=eth0.5 receive=10,type="virtual"',
      'system,object=qemu,vmid=100,nodename=pve1,host=123 name="123",pid=7,mem=64',
      'blockstat,object=qemu,vmid=100,nodename=pve1,host=123,instance=scsi0 rd_bytes=512',
      'system,object=lxc,vmid=101,nodename=pve1,host=a\\ b\\,c\\=d__ name="a \\"b\\"\\\\ ",netin=5',
      'system,object=storages,nodename=pve1,host=local,type=dir type="dir",used=3',
    ].map((line) => `${line} 1700000000000000000\n`),
  );
});

it('writes only measured numbers for Graphite', () => {
  expect(graphiteLines(sampleSnapshot(), 'a.b')).toEqual(
    [
      'nodes.pve1.uptime 60',
      'nodes.pve1.cpustat.cpu 0.25',
      'nodes.pve1.cpustat.user 700',
      'nodes.pve1.nics.eth0-5.receive 10',
      'qemu.100.mem 64',
      'qemu.100.blockstat.scsi0.rd_bytes 512',
      'qemu.100.vmid 100',
      'lxc.101.netin 5',
      'lxc.101.vmid 101',
      'storages.pve1.local.used 3',
    ].map((line) => `a.b.${line} 1700000000\n`),
  );
});

interface Metric {
  readonly name: string;
  readonly unit: string;
  readonly sum?: unknown;
}

const metricsOf = (json: Buffer): Metric[] =>
  JSON.parse(String(json)).resourceMetrics[0].scopeMetrics[0].metrics;

it('writes the names, units and types of Proxmox VE for OpenTelemetry', async () => {
  const bodies = await opentelemetryExporter(settings).encode(sampleSnapshot());
  const metrics = bodies.flatMap((body) => metricsOf(gunzipSync(body)));
  expect(metrics.map(({ name, unit, sum }) => `${name} ${unit} ${sum ? 'sum' : 'gauge'}`)).toEqual([
    'proxmox_node_uptime seconds gauge',
    'proxmox_node_cpustat_cpu percent gauge',
    'proxmox_node_cpustat_user_total seconds sum',
    'proxmox_node_network_receive_total bytes sum',
    'proxmox_vm_mem bytes gauge',
    'proxmox_vm_blockstat_scsi0_rd_bytes_total 1 sum',
    'proxmox_vm_netin_total bytes sum',
    'proxmox_storage_used bytes gauge',
  ]);
});

it('splits OpenTelemetry requests at the size limit without losing a metric', async () => {
  const exporter = opentelemetryExporter({
    ...settings,
    'otel-compression': 'none',
    'otel-max-body-size': 1024,
  });
  const bodies = await exporter.encode(sampleSnapshot());
  expect(Math.max(...bodies.map(({ length }) => length))).toBeLessThanOrEqual(1024);
  expect(bodies.flatMap(metricsOf)).toHaveLength(8);
});

it('keeps UDP packets within the MTU', async () => {
  const packets = await influxdbExporter({ ...settings, mtu: 512 }).encode(sampleSnapshot());
  expect(Math.max(...packets.map(({ length }) => length))).toBeLessThanOrEqual(462);
  expect(packets.join('')).toBe(influxdbLines(sampleSnapshot()).join(''));
});

it('packs lines by their size in bytes and never splits one', () => {
  expect(packLines(['too long\n', 'a\n', 'b\n', '日\n', 'c\n'], 5).map(String)).toEqual([
    'too long\n',
    'a\nb\n',
    '日\n',
    'c\n',
  ]);
});

it.each(['@other.example/', '//other.example/', '.other.example'])(
  'keeps the host with the path %s',
  (path) => {
    expect(new URL(serverUrl('http', { ...settings, server: '::1' }, path)).host).toBe('[::1]:1');
  },
);

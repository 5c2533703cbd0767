import { partial } from '@ryokan/api/testing/partial.ts';
import { expect, it } from 'vitest';
import type { Members } from '../cluster/members-document.ts';
import { prometheusText } from './prometheus.ts';

const found = { check: 'disks', text: 'text', since: 1 };
const never = {
  lastGood: undefined,
  lastAttempt: undefined,
  lastAttemptFailed: false,
  lastGoodTest: undefined,
};

const text = await prometheusText({
  now: 1000,
  rows: [
    { id: 'node/pve2', type: 'node', node: 'pve2', status: 'offline' },
    {
      id: 'qemu/100',
      type: 'qemu',
      vmid: 100,
      name: 'a"b\\\n',
      status: 'running',
      netin: 7,
      hastate: 'started',
    },
    { id: 'lxc/101', type: 'lxc', vmid: 101, status: 'unknown', netin: 0 },
    { id: 'storage/pve1/off', type: 'storage', status: 'disabled', disk: 0 },
    { id: '/pool/one', type: 'pool' },
  ],
  members: partial<Members>({ name: 'office', version: 2, nodes: { pve2: { id: 2 } } }),
  hasQuorum: false,
  findings: [
    { ...found, id: 'pve1:a', severity: 'danger', node: 'pve1', subject: 'disk/sda' },
    { ...found, id: 'b', severity: 'danger', 'muted-until': 2000 },
  ],
  protections: new Map()
    .set(100, {
      ...never,
      lastGood: 400,
      lastAttempt: 900,
      lastAttemptFailed: true,
      status: 'failed',
      findings: [],
    })
    .set(101, { ...never, status: 'none', findings: ['no-job'] }),
});
const lines = text.split('\n');

const samples = (name: string) =>
  lines.filter((line) => line.startsWith(`${name}{`)).map((line) => line.slice(name.length));

it('reports lost quorum and offline objects as down, but not a disabled storage', () => {
  expect(samples('pve_up')).toEqual([
    '{id="cluster/office"} 0',
    '{id="node/pve2"} 0',
    '{id="qemu/100"} 1',
    '{id="lxc/101"} 0',
  ]);
});

it('omits the usage of a guest whose node is offline', () => {
  expect(samples('pve_network_receive_bytes_total')).toEqual(['{id="qemu/100"} 7']);
});

it('escapes guest names', () => {
  expect(samples('pve_guest_info')[0]).toBe('{id="qemu/100",name="a\\"b\\\\\\n",type="qemu"} 1');
});

it('reports the age of the last good backup, also after a failed one', () => {
  expect(samples('ryokan_backup_age_seconds')).toEqual(['{id="qemu/100"} 600']);
  expect(samples('ryokan_backup_last_failed')).toEqual(['{id="qemu/100"} 1']);
  expect(samples('ryokan_backup_last_success_timestamp_seconds')).toContain('{id="lxc/101"} 0');
});

it('reports the backup status and the gaps in the protection of each guest', () => {
  expect(samples('ryokan_backup_status')).toContain('{id="qemu/100",status="failed"} 1');
  expect(samples('ryokan_backup_finding')).toEqual(['{id="lxc/101",finding="no-job"} 1']);
});

it('lists muted findings but does not count them', () => {
  expect(samples('ryokan_health_finding')).toEqual([
    '{finding="pve1:a",check="disks",severity="danger",node="pve1",subject="disk/sda",muted="0"} 1',
    '{finding="b",check="disks",severity="danger",muted="1"} 1',
  ]);
  expect(samples('ryokan_health_findings')).toContain('{severity="danger"} 1');
});

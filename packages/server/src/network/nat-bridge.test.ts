import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { dataPaths } from '../host/paths.ts';
import { handOverNatBridge, natBridge } from './nat-bridge.ts';

function newHost(bridge?: { name: string; address: string; prefix: number }) {
  const paths = dataPaths(mkdtempSync(join(tmpdir(), 'ryokan-nat-')));
  onTestFinished(() => rmSync(paths.root, { recursive: true }));
  mkdirSync(paths.run);
  if (bridge) writeFileSync(join(paths.root, 'nat-bridge.json'), JSON.stringify(bridge));
  return { paths };
}

const bridge = { name: 'handover0', address: '10.77.0.1', prefix: 24 };

test('hands the bridge and its leases to a node that has none', async () => {
  const [former, next] = [newHost(bridge), newHost()];
  writeFileSync(join(former.paths.run, 'dnsmasq-handover0.leases'), 'leases');
  await handOverNatBridge(former, next);
  expect(natBridge(next)).toEqual(bridge);
  expect(natBridge(former)).toEqual(bridge);
  expect(readFileSync(join(next.paths.run, 'dnsmasq-handover0.leases'), 'utf8')).toBe('leases');
});

test('keeps the subnet of a node that has its own bridge', async () => {
  const own = { ...bridge, address: '10.77.5.1' };
  const next = newHost(own);
  await handOverNatBridge(newHost(bridge), next);
  expect(natBridge(next)).toEqual(own);
});

import { once } from 'node:events';
import { chmodSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { type AddressInfo, createServer } from 'node:net';
import { join } from 'node:path';
import { type DataPaths, dataPaths } from '@ryokan/server/host/paths.ts';
import { claimPidFile } from '@ryokan/server/host/process/pidfile.ts';
import { afterEach, beforeEach, expect, onTestFinished, test } from 'vitest';
import { daemonPidFile } from '../node-settings.ts';
import { oldUnitDataDir } from '../old-service.ts';
import { dataDropIn, serviceDataDir } from '../systemd.ts';
import { checkServiceNode } from './install-service.ts';

let folder: string;
let current: DataPaths;

beforeEach(() => {
  // The path must be short enough for sockets, and the system users must be able to traverse it.
  folder = mkdtempSync('/tmp/ryokan-service-');
  chmodSync(folder, 0o755);
  current = dataPaths(join(folder, 'old'));
  mkdirSync(current.qemuRun, { recursive: true });
});
afterEach(() => rmSync(folder, { recursive: true }));

test('switches to another data folder while the former node holds the port', async () => {
  const gateway = createServer().listen(0, '127.0.0.1');
  onTestFinished(() => void gateway.close());
  await once(gateway, 'listening');
  const { port } = gateway.address() as AddressInfo;
  writeFileSync(current.nodeJson, JSON.stringify({ port }));
  claimPidFile(daemonPidFile(current));
  const args = ['--data', join(folder, 'new'), '--listen', '127.0.0.1', '--port', String(port)];

  await expect(checkServiceNode(args, undefined)).rejects.toThrow('is taken');
  expect((await checkServiceNode(args, current.root)).former?.root).toBe(current.root);
});

test('refuses to leave a data folder that has running guests', async () => {
  claimPidFile(join(current.qemuRun, '100.pid'));
  const check = checkServiceNode(['--data', join(folder, 'new')], current.root);
  await expect(check).rejects.toThrow('while guests run there (100)');
});

test('does not switch to the default data folder when --data is omitted', async () => {
  await expect(checkServiceNode([], current.root)).rejects.toThrow(`add '--data ${current.root}'`);
});

test('reads the data folder from the unit or its drop-in', () => {
  expect(serviceDataDir(folder)).toBeUndefined();
  const unit = join(folder, 'ryokan.service');
  writeFileSync(unit, 'ExecStart="/opt/old/ryokan" "up" "--data" "/srv/old"\n');
  expect(oldUnitDataDir(unit)).toBe('/srv/old');
  writeFileSync(unit, 'ExecStart="/opt/ryokan" serve\n');
  expect(serviceDataDir(folder)).toBe('/var/lib/ryokan');
  mkdirSync(`${unit}.d`);
  writeFileSync(`${unit}.d/data.conf`, dataDropIn('/srv/50% "a$b'));
  expect(serviceDataDir(folder)).toBe('/srv/50% "a$b');
});

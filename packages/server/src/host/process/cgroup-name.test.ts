import { mkdirSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { type DataPaths, dataPaths } from '../paths.ts';
import { chooseControlGroup, controlGroupName, uniqueCgroupName } from './cgroup-name.ts';
import { claimPidFile, removePidFile } from './pidfile.ts';

let paths: DataPaths;
beforeEach(() => {
  paths = dataPaths(mkdtempSync(join(tmpdir(), 'control-group-')));
  mkdirSync(paths.qemuRun, { recursive: true });
});
afterEach(() => rmSync(paths.root, { recursive: true, force: true }));

test('adds a hash of the data directory to the cgroup name, except for the default directory', () => {
  expect(uniqueCgroupName('/var/lib/ryokan/', 'pve1')).toBe('ryokan-pve1');
  expect(uniqueCgroupName('/tmp/a', 'pve1')).toMatch(/^ryokan-pve1-[0-9a-f]{8}$/);
  expect(uniqueCgroupName('/tmp/a', 'pve1')).not.toBe(uniqueCgroupName('/tmp/b', 'pve1'));
});

test('keeps the legacy cgroup name until the node starts with no guests running', async () => {
  const guest = join(paths.qemuRun, '100.pid');
  claimPidFile(guest);
  await chooseControlGroup(paths, 'pve1');
  expect(controlGroupName(paths, 'pve1')).toBe('ryokan-pve1');
  removePidFile(guest);
  await chooseControlGroup(paths, 'pve1');
  expect(controlGroupName(paths, 'pve1')).toBe(uniqueCgroupName(paths.root, 'pve1'));
  claimPidFile(guest);
  await chooseControlGroup(paths, 'pve1');
  expect(controlGroupName(paths, 'pve1')).toBe(uniqueCgroupName(paths.root, 'pve1'));
});

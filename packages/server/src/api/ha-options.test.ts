import type { Method } from '@ryokan/api/method.ts';
import { lxcMigrate } from '@ryokan/api/methods/migration/lxc-migration.ts';
import { qemuMigrate } from '@ryokan/api/methods/migration/qemu-migration.ts';
import { qemuShutdown, qemuStart, qemuStop } from '@ryokan/api/methods/qemu/qemu.ts';
import { expect, it, vi } from 'vitest';
import { lostOptions, reportLostOptions } from './ha-options.ts';

const facts = { localStorages: () => ['ssd'], migrationDefaults: 'type=insecure' };

it.each<[object, string | undefined, string | undefined, unknown]>([
  [{ online: true, 'with-local-disks': true }, undefined, undefined, qemuMigrate],
  [{ targetstorage: 'pool', bwlimit: 100 }, 'targetstorage', 'bwlimit', qemuMigrate],
  [{ targetstorage: '1' }, undefined, 'targetstorage', qemuMigrate],
  [{ targetstorage: 'other:pool' }, undefined, 'targetstorage', qemuMigrate],
  [{ migration_type: 'secure' }, 'migration_type', undefined, qemuMigrate],
  [{ 'target-storage': 'ssd:pool', restart: true, timeout: 180 }, 'target-storage', undefined, lxcMigrate],
  [{ timeout: 5 }, undefined, 'timeout', lxcMigrate],
  [{ machine: 'q35', timeout: 5, skiplock: false }, 'machine', 'timeout', qemuStart],
  [{ 'overrule-shutdown': true, keepActive: false }, undefined, undefined, qemuStop],
  [{ forceStop: true, keepActive: true }, undefined, 'keepActive', qemuShutdown],
])('reports of %j the unmet options %s and the unused options %s', (options, unmet, unused, method) => {
  const lost = lostOptions(method as Method, { vmid: 100, ...options }, { vmid: 100 }, facts);
  expect(lost).toEqual({ 'unmet-options': unmet, 'unused-options': unused });
});

it('warns about unmet options and only logs unused ones', () => {
  const task = { log: vi.fn(), warn: vi.fn() };
  reportLostOptions({ 'unused-options': 'bwlimit', 'unmet-options': 'targetstorage' }, task);
  expect(String(task.log.mock.calls)).toContain('bwlimit');
  expect(String(task.warn.mock.calls)).toContain('targetstorage');
});

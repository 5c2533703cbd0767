import { expect, test } from 'vitest';
import { backupOutcome } from './backup-log.ts';

test('attributes successes, warnings and failures to their guests, and infers no success', () => {
  const lines = [
    'INFO: Starting Backup of VM 100 (qemu)',
    'WARN: no agent',
    'INFO: Finished Backup of VM 100 (00:00:01)',
    'INFO: Starting Backup of VM 1010 (qemu)',
    'INFO: Finished Backup of VM 1010 (00:00:01)',
    'ERROR: Backup of CT 200 failed - no space - retry',
    'INFO: Starting Backup of VM 101 (qemu)',
  ].map((t, n) => ({ n, t }));
  expect([100, 1010, 200, 101].map((vmid) => backupOutcome(lines, vmid))).toEqual([
    { state: 'warned', reasons: ['no agent'] },
    { state: 'done', reasons: [] },
    { state: 'failed', reasons: ['no space - retry'] },
    undefined,
  ]);
});

/** @module-tag safety */
import { expect, test } from 'vitest';
import type { QmpClient } from '../../guests/qemu/qmp/client.ts';
import { streamDisks } from './stream-disks.ts';

test('flushes the copied data of each disk before QEMU removes its backing file, and again afterwards', async () => {
  const keys = ['scsi0', 'scsi1'];
  const statuses = new Map<string, string>();
  const steps: string[] = [];
  const detach = (job: string) => {
    statuses.set(job, 'concluded');
    steps.push(`detach ${job}`);
  };
  const execute = async (command: string, args: Record<string, unknown> = {}) => {
    if (command === 'query-blockstats')
      return keys.map((key) => ({ 'node-name': `drive-${key}`, parent: { 'node-name': `image-${key}` } }));
    if (command === 'query-jobs') return [...statuses].map(([id, status]) => ({ id, status }));
    if (command === 'blockdev-reopen')
      steps.push(`flush ${(args.options as Record<string, string>[])[0]?.['node-name']}`);
    if (command === 'job-finalize') detach(String(args.id));
    if (command !== 'block-stream') return {};
    if (args['auto-finalize'] === false) statuses.set(String(args['job-id']), 'pending');
    else detach(String(args['job-id']));
    return {};
  };
  const qmp = { execute, onEvent: () => () => {} } as unknown as QmpClient;
  await streamDisks(qmp, keys, undefined, {});
  expect(steps).toEqual(
    keys.flatMap((key) => [`flush image-${key}`, `detach restore-${key}`, `flush image-${key}`]),
  );
});

import { expect, test } from 'vitest';
import { MemoryStore } from '../config-store/memory-store.ts';
import { setSummarySchedule, summarySchedule } from './summary.ts';

test('refuses a schedule without a next run, and keeps the previous one', async () => {
  const store = new MemoryStore();
  await setSummarySchedule(store, 'mon 08:00', 'root@pam');
  await expect(setSummarySchedule(store, '2020-01-01 08:00', 'root@pam')).rejects.toMatchObject({
    code: 'parameter',
  });
  expect(summarySchedule(store).schedule).toBe('mon 08:00');
});

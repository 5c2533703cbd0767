import { parseCalendarEvent } from '@ryokan/api/schema/calendar-event.ts';
import { expect, test } from 'vitest';
import { sectionValue, withValues } from '../../config-store/documents/section-document.ts';
import { MemoryStore } from '../../config-store/memory-store.ts';
import { changeJob, isEnabled, jobs, removeJob } from './jobs.ts';
import { parseVzdumpCron } from './vzdump-cron.ts';

const file = `# cluster wide vzdump cron schedule
PATH="/usr/sbin:/usr/bin:/sbin:/bin"

30 2 * * 6           root vzdump 100 101 --quiet 1 --storage nas --exclude-path '/srv/a b' --exclude-path /tmp
0 4 * * *           root #vzdump --all --mode=stop\r
`;

test('reads the jobs that Proxmox VE writes', () => {
  const { jobs: found, problems } = parseVzdumpCron(file);
  expect(problems).toEqual([]);
  expect(found.map(({ lines }) => lines.map((line) => line.join(' ')))).toEqual([
    [
      'schedule sat 02:30',
      'enabled 1',
      'vmid 100,101',
      'quiet 1',
      'storage nas',
      'exclude-path /srv/a b',
      'exclude-path /tmp',
    ],
    ['schedule 04:00', 'enabled 0', 'all 1', 'mode stop'],
  ]);
});

test.each([
  ['0 1 * * 1-3,7', 'mon,tue,wed,sun 01:00'],
  ['0 1 * * FRI-SUN', 'fri,sat,sun 01:00'],
  ['*/30 * * * *', '*:00,30'],
  ['5 3 1,15 * *', '*-01,15 03:05'],
])('converts the cron time %s', (time, schedule) => {
  const [job] = parseVzdumpCron(`${time} root /usr/bin/vzdump 100`).jobs;
  expect(job && sectionValue(job, 'schedule')).toBe(schedule);
  expect(() => parseCalendarEvent(schedule)).not.toThrow();
});

test.each([
  '61 2 * * * root vzdump 100',
  '0 2 1 * 1 root vzdump 100',
  '0 2 * * * root rm -rf /tmp/x',
  '0 2 * * * root vzdump 100 --mode fast',
  '0 2 * * * root vzdump 100 && reboot',
  "0 2 * * * root vzdump 100 --storage 'nas",
])('reports the line %s', (line) => {
  const { jobs: found, problems } = parseVzdumpCron(`\n${line}\n`);
  expect(found).toEqual([]);
  expect(problems).toMatchObject([{ line: 2 }]);
});

test('moves a changed job to jobs.cfg, and removes the line of a deleted one', async () => {
  const store = new MemoryStore();
  await store.commit([], [{ path: 'vzdump.cron', text: file }]);
  const [first = '', second = ''] = jobs(store, 'vzdump').map(({ id }) => id);
  await changeJob(store, 'vzdump', second, (job) => withValues(job, { enabled: ['1'] }), 'test');
  expect(jobs(store).map((job) => [job.id, isEnabled(job)])).toEqual([
    [second, true],
    [first, true],
  ]);
  await removeJob(store, 'vzdump', first, 'test');
  expect(jobs(store).map(({ id }) => id)).toEqual([second]);
  expect(store.get('vzdump.cron')?.text).not.toContain('root');
});

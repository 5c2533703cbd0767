import { expect, onTestFinished, test } from 'vitest';
import { jobRuns } from '../tasks/jobs/history.ts';
import { describeJob } from './describe.ts';
import { removeStandbyJob } from './job-changes.ts';
import { nowSeconds } from './records.ts';
import { rehearse } from './rehearsal.ts';
import { rehearsalJob } from './rehearsal-reports.ts';
import { StandbyBed } from './testing/standby-testbed.ts';

test('records updates and rehearsals in the job history, and removes them with the job', async () => {
  const site = await StandbyBed.make();
  onTestFinished(() => site.cleanup());
  const { services, job } = site;
  const rehearsal = site.task((task) => rehearse(services, job, { node: 'pve1', id: 'dr' }, task));
  await expect(rehearsal).rejects.toThrow('no standby to rehearse');
  await site.backUp('abc');
  await site.update();
  const history = [job.section, rehearsalJob('dr')].map((section) =>
    jobRuns(services.store, section, () => true, nowSeconds()),
  );
  expect(history).toMatchObject([
    [{ status: 'ok', nodes: [{ node: 'pve1' }] }],
    [{ status: 'failed', nodes: [{ problem: expect.stringContaining('no standby to rehearse') }] }],
  ]);
  expect(describeJob(services, job)).toMatchObject({
    status: 'ok',
    'last-run': history[0]?.[0]?.time,
    'last-contact': expect.any(Number),
  });
  await removeStandbyJob(services, 'dr', 'root@pam');
  expect(services.store.list('jobs-state/')).toEqual([]);
}, 120_000);

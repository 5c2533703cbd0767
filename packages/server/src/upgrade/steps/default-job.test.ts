import { expect, test } from 'vitest';
import { testServices } from '../../node/testing/services.ts';
import { jobs } from '../../tasks/jobs/jobs.ts';
import { defaultBackupJob } from './default-job.ts';

test.each([
  [{ isUpgrade: false, isNewInstallation: true }, 1],
  [{ isUpgrade: true }, 0],
  [{ isUpgrade: false }, 0],
])('with %j, two runs leave %i jobs', async (context, count) => {
  const services = testServices();
  await defaultBackupJob.run(services, context);
  await defaultBackupJob.run(services, context);
  expect(jobs(services.store)).toHaveLength(count);
});

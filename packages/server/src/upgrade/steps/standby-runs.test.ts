import { expect, test } from 'vitest';
import { testServices } from '../../node/testing/services.ts';
import { standbyCheck } from '../../standby/health.ts';
import { requireStandbyJob } from '../../standby/job.ts';
import { lastUpdate, recordUpdate } from '../../standby/runs.ts';
import { jobsCheck } from '../../tasks/jobs/health.ts';
import { standbyRuns } from './standby-runs.ts';

const time = Math.floor(Date.now() / 1000) - 60;
const run = { time, upid: 'UPID:1', status: 'failed', problem: 'unreachable', contact: 7, isSilent: true };
const path = 'standby/dr/last-run.json';

async function upgrade(node: string, text = JSON.stringify(run)) {
  const services = testServices({ settings: { node: 'pve1' } });
  const { store } = services;
  await store.commit(
    [],
    [
      { path: 'jobs.cfg', text: `standby: dr\n\tnode ${node}\n\tsource main\n` },
      { path, text },
    ],
  );
  await standbyRuns.run(services, { isUpgrade: true });
  return { services, store, job: requireStandbyJob(store, 'dr') };
}

test('moves the last run into the history, where one health check reports its failure', async () => {
  const { store, job } = await upgrade('pve1');
  expect([lastUpdate(store, job), store.get(path)]).toEqual([expect.objectContaining(run), undefined]);
  const findings = [...(await standbyCheck(store).run()), ...(await jobsCheck(store, () => true).run())];
  expect(findings.map(({ id }) => id)).toEqual(['standby-source-dr']);
});

test('keeps a later run, and the last contact, when the document returns', async () => {
  const { services, store, job } = await upgrade('pve1');
  await recordUpdate(services, job, { time: time + 1, status: 'failed' });
  await store.commit([], [{ path, text: JSON.stringify(run) }]);
  await standbyRuns.run(services, { isUpgrade: true });
  expect(lastUpdate(store, job)).toMatchObject({ time: time + 1, contact: 7 });
});

test('leaves the job of another node to that node', async () => {
  const { store, job } = await upgrade('pve2');
  expect([lastUpdate(store, job), store.get(path)?.text]).toEqual([undefined, JSON.stringify(run)]);
});

test('removes a damaged document', async () => {
  const { store } = await upgrade('pve1', '{"time');
  expect(store.get(path)).toBeUndefined();
});

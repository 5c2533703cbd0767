/** Starts and shuts down guests and a class on a schedule, on an untouched node and with the command line. */
import { afterAll, beforeAll, expect, test } from 'vitest';
import { ensureTiny } from '../support/images/built-in-image.ts';
import { type Journey, startJourney } from '../support/node/journey.ts';

const timeout = 600_000;
let journey: Journey;

const ryokan = (line: string, ...more: string[]) => journey.ryokan(line, ...more);
const running = async () =>
  (await journey.json<{ name: string; status: string }[]>('list'))
    .filter(({ status }) => status === 'running')
    .map(({ name }) => name);
/** Returns a schedule for one run in a few seconds. */
const soon = () => `${new Date(Date.now() + 8000).toISOString().slice(0, 19).replace('T', ' ')} UTC`;
const waitForResult = (id: string) =>
  expect.poll(async () => (await journey.json<{ status?: string }>(`power-job show ${id}`)).status, {
    timeout: 90_000,
    interval: 1000,
  });

beforeAll(async () => {
  await ensureTiny();
  journey = await startJourney();
  for (const name of ['web', 'db']) await ryokan(`launch tiny ${name} --container --disk 1`);
}, timeout);
afterAll(() => journey?.stop(), timeout);

test('shuts guests down at their time, and starts them in their order', { timeout }, async () => {
  await ryokan('pct set 101 --startup order=1');
  await ryokan('power-job add evening --action shutdown --vmid 100,101 --schedule', soon());
  await waitForResult('evening').toBe('ok');
  expect(await running()).toEqual([]);
  await ryokan('power-job add morning --action start --all 1 --schedule 2099-01-01');
  expect(await ryokan('power-job run morning')).toMatch(/Guest 101: done.*Guest 100: done/s);
});

test('waits for a locked guest, and spares a new guest that has a listed VMID', { timeout }, async () => {
  await ryokan('stop web');
  await ryokan('pct destroy 100');
  await ryokan('launch tiny wiki --container --disk 1');
  expect(await ryokan('pct config 100')).toContain('wiki');
  await ryokan('pct set 101 --lock backup');
  await ryokan('power-job set evening --schedule', soon());
  await waitForResult('evening').toBe('running');
  expect(await running()).toEqual(['wiki', 'db']);
  await ryokan('pct unlock 101');
  await waitForResult('evening').toBe('warning');
  expect(await running()).toEqual(['wiki']);
});

test('fails, and leaves a VM running that ignores the shutdown', { timeout }, async () => {
  await ryokan('qm create 200 --name deaf --memory 32 --start 1');
  await ryokan('power-job add deaf --action shutdown --vmid 200 --timeout 1 --schedule 2099-01-01');
  expect(await journey.withCodes([1, 255], 'power-job run deaf')).toContain('failed for 1 of 1 guests');
  expect(await running()).toContain('deaf');
  await ryokan('power-job set deaf --force-stop 1');
  await ryokan('power-job run deaf');
  expect(await running()).not.toContain('deaf');
});

test('names a guest for which the owner has lost the permission, and starts the others', {
  timeout,
}, async () => {
  const kim = await journey.addUser('kim@pve');
  await ryokan('pveum acl modify / --users kim@pve --roles Administrator');
  await ryokan('stop wiki');
  const job = { id: 'both', action: 'start', vmid: '101,100', schedule: '2099-01-01' };
  await kim.call('POST', '/cluster/jobs/power', job);
  await kim.call('PUT', '/cluster/jobs/power/both', { schedule: soon() });
  await ryokan('pveum acl modify /vms/101 --users kim@pve --roles NoAccess');
  await waitForResult('both').toBe('failed');
  expect(await running()).toEqual(['wiki']);
  const { runs } = await journey.json<{ runs: { nodes: { upid: string }[] }[] }>('power-job show both');
  expect(await ryokan(`pvenode task log ${runs[0]?.nodes[0]?.upid}`)).toMatch(
    /Guest 101: .*Permission check/,
  );
});

test('lets a teacher schedule only her class, for as long as she has an account', { timeout }, async () => {
  const sato = await journey.addUser('sato@pve');
  await ryokan('pveum user add ann@pve');
  await ryokan('pveum group add pupils');
  await ryokan('pveum user modify ann@pve --groups pupils');
  await ryokan(
    'class create linux --group pupils --teacher sato@pve --image tiny --container --guest-disk 1',
  );
  const [path, job] = ['/cluster/jobs/power', { id: 'lesson', action: 'start', schedule: 'daily' }];
  for (const guests of [{ vmid: 101 }, { class: 'other' }, { all: 1 }])
    expect((await sato.request('POST', path, { ...job, ...guests })).status).toBe(403);
  expect((await sato.request('POST', `${path}/morning/run`)).status).toBe(403);
  await sato.call('POST', path, { ...job, class: 'linux', schedule: soon() });
  expect((await sato.request('PUT', `${path}/lesson`, { all: 1 })).status).toBe(403);
  await waitForResult('lesson').toBe('ok');
  expect(await running()).toHaveLength(2);
  expect(await sato.get(path)).toMatchObject([{ id: 'lesson', owner: 'sato@pve' }]);
  await sato.call('POST', '/cluster/jobs/update', {
    id: 'lesson-updates',
    class: 'linux',
    schedule: '2099-01-01',
  });
  expect(await sato.get('/cluster/jobs/update')).toMatchObject([{ class: 'linux', owner: 'sato@pve' }]);
  await sato.call('PUT', `${path}/lesson`, { action: 'shutdown', schedule: soon() });
  await ryokan('pveum user modify sato@pve --enable 0');
  await waitForResult('lesson').toBe('failed');
  expect(await running()).toHaveLength(2);
  await ryokan('class remove linux --yes');
  for (const type of ['power', 'update']) expect(await ryokan(`${type}-job list`)).not.toContain('lesson');
});

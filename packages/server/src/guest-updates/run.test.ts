import { RyokanError } from '@ryokan/api/errors.ts';
import type { Method } from '@ryokan/api/method.ts';
import { partial } from '@ryokan/api/testing/partial.ts';
import { beforeEach, expect, test, vi } from 'vitest';
import type { Caller } from '../access/caller.ts';
import type { LaunchClient } from '../launch/types.ts';
import { testServices, testTask } from '../node/testing/services.ts';
import { notify } from '../notifications/outbox.ts';
import { checkGuest } from './check.ts';
import { authorizeUpdate } from './permissions.ts';
import { UpdateRun } from './run.ts';
import { readState, saveState } from './state.ts';

const client = vi.hoisted(() => ({ send: vi.fn(), get: vi.fn(), getOnce: vi.fn(), waitForTask: vi.fn() }));
vi.mock('../cluster/rpc/cluster-client.ts', () => ({ clusterClient: () => client }));
vi.mock('../notifications/outbox.ts', () => ({ notify: vi.fn() }));

const application = 'oci-config: x\noci-image: reference=registry.test/app:1\n';

async function setUp(configs: Record<number, string>) {
  const services = testServices({ membership: { catchUp: async () => {} } });
  const writes = Object.entries(configs).flatMap(([vmid, config]) => [
    { path: `vmlist/${vmid}`, text: 'lxc pve1\n' },
    { path: `nodes/pve1/lxc/${vmid}.conf`, text: `hostname: ct${vmid}\n${config}` },
  ]);
  const users = { path: 'user.cfg', text: 'user:ann@pve:1:0::::::\nacl:1:/vms/200:ann@pve:PVEVMAdmin:\n' };
  await services.store.commit([], [...writes, users], { author: 'test' });
  return services;
}

beforeEach(() => {
  vi.resetAllMocks();
  client.getOnce.mockResolvedValue({ status: 'running' });
  client.get.mockResolvedValue({ status: 'stopped' });
  client.send.mockImplementation(async (_node, { id }: Method, { vmid }) => `${id} ${vmid}`);
});

const installs = () =>
  client.send.mock.calls.flatMap(([, { id }, { vmid }]) => (id === 'guestUpdate.install' ? vmid : []));

test('updates no further guest while one is watched, or after it has failed', async () => {
  const services = await setUp({ 101: '', 102: '', 103: '' });
  const vmids = [101, 102, 103];
  const found = { count: 1, held: 0, needsReboot: false, names: ['notes'] };
  for (const vmid of vmids) await saveState(services.store, vmid, { packages: { time: 1, found } });
  let polls = 0;
  const failing = 'guestUpdate.install 102';
  client.get.mockImplementation(async (_node, _method, { upid }) =>
    upid === failing && polls++ < 3
      ? { status: 'running', note: 'checking that the services stay up' }
      : { status: 'stopped' },
  );
  client.waitForTask.mockImplementation(async (upid) => {
    if (upid === failing) throw new RyokanError('failed', 'crashed');
  });
  const run = new UpdateRun(services, { vmids, isListed: true }, testTask());
  await expect(run.update()).rejects.toThrow(/102.*crashed/);
  expect(installs()).toEqual([101, 102]);
});

test('sends no report for an empty selection', async () => {
  await new UpdateRun(await setUp({}), { vmids: [], isListed: false }, testTask()).update();
  expect(notify).not.toHaveBeenCalled();
});

test("updates another user's application only if the job names it", async () => {
  const services = await setUp({ 200: application });
  const run = (isListed: boolean) =>
    new UpdateRun(services, { vmids: [200], isListed, jobId: 'weekly' }, testTask()).update();
  await expect(run(false)).rejects.toThrow('skipped');
  await run(true);
  expect(installs()).toEqual([200]);
});

test('refuses a user who may not query the registry, and keeps the last check', async () => {
  const services = await setUp({ 200: application });
  const { store } = services;
  const caller = partial<Caller>({
    authorize(path: string) {
      if (path.startsWith('/nodes')) throw new RyokanError('forbidden', 'Permission check failed');
    },
  });
  const images = { time: 1, found: ['registry.test/app:1'] };
  await saveState(store, 200, { images });
  expect(() => authorizeUpdate(store, caller, 200)).toThrow('Permission');
  await expect(checkGuest(services, 200, partial<LaunchClient>({ caller }), testTask())).rejects.toThrow(
    'Permission',
  );
  expect(readState(store, 200).images).toEqual(images);
});

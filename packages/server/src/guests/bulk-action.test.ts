import { expect, onTestFinished, test, vi } from 'vitest';
import * as localCall from '../cluster/rpc/local-call.ts';
import { MemoryStore } from '../config-store/memory-store.ts';
import { dataPaths } from '../host/paths.ts';
import { actOnGuests, shutdownAction, startAction } from './bulk-action.ts';
import { registerGuest } from './core/guest-store.ts';
import { stopInOrder } from './startup-order.ts';

test('a bulk shutdown includes an HA guest that is between restarts', () => {
  const { appliesTo } = shutdownAction({}, 1, (vmid) => vmid === 100);
  expect([appliesTo(false, 100), appliesTo(false, 101), appliesTo(true, 101)]).toEqual([true, false, true]);
});

test('stopall warns of an HA guest that is between restarts', async () => {
  const store = new MemoryStore();
  for (const vmid of [100, 101]) await registerGuest(store, 'qemu', 'pve1', vmid, 'memory: 64\n', 'test');
  const services = { store, paths: dataPaths('/nonexistent'), settings: { node: 'pve1' } };
  const warnings: string[] = [];
  const task = { warn: (text: unknown) => warnings.push(String(text)) };
  const options = { only: undefined, timeout: 1, forceStop: true, keptByHa: new Set([100]) };
  await stopInOrder(services as never, options, task as never);
  expect(warnings).toEqual([expect.stringContaining('100 was not shut down')]);
});

test.each([
  ['OK', []],
  ['WARNINGS: 1', ['Guest 100: done with warnings. See task UPID:1']],
])("passes on the outcome '%s' of a guest's task", async (exitstatus, expected) => {
  const store = new MemoryStore();
  await registerGuest(store, 'qemu', 'pve1', 100, '', 'test');
  const call = vi
    .spyOn(localCall, 'callOwnNode')
    .mockResolvedValueOnce({ status: 'running' })
    .mockResolvedValueOnce('UPID:1')
    .mockResolvedValueOnce({ status: 'stopped', exitstatus });
  onTestFinished(() => call.mockRestore());
  const warnings: string[] = [];
  const warn = (text: unknown) => warnings.push(String(text));
  const task = { signal: new AbortController().signal, warn, log() {}, progress() {} };
  const services = { store, settings: { node: 'pve1' } };
  await actOnGuests(
    services as never,
    [100],
    shutdownAction({}, 1, () => false),
    task as never,
    async () => {},
  );
  expect(warnings).toEqual(expected);
});

const shutdown = shutdownAction({ timeout: 180 }, 1, () => false);

test.each([
  ['start resumes a paused VM', startAction(5, 1), 'paused', '', ['resume', {}]],
  ['start skips a running VM', startAction(5, 1), 'running', '', []],
  ['shutdown uses its own timeout by default', shutdown, 'running', '', ['shutdown', { timeout: 180 }]],
  [
    "shutdown prefers the guest's timeout",
    shutdown,
    'running',
    'startup: down=600\n',
    ['shutdown', { timeout: 600 }],
  ],
])('a bulk %s', async (_name, action, qmpstatus, config, expected) => {
  const store = new MemoryStore();
  await registerGuest(store, 'qemu', 'pve1', 100, config, 'test');
  const call = vi
    .spyOn(localCall, 'callOwnNode')
    .mockResolvedValueOnce({ status: 'running', qmpstatus })
    .mockResolvedValueOnce('UPID:1')
    .mockResolvedValueOnce({ status: 'stopped', exitstatus: 'OK' });
  onTestFinished(() => call.mockRestore());
  const task = { signal: new AbortController().signal, warn() {}, log() {}, progress() {} };
  await actOnGuests(
    { store, settings: { node: 'pve1' } } as never,
    [100],
    action,
    task as never,
    async () => {},
  );
  const request = call.mock.calls[1]?.[1];
  expect(request ? [request.path.split('/').at(-1), request.params] : []).toEqual(expected);
});

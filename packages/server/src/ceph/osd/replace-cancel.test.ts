/** @module-tag safety */
import { afterEach, expect, it, vi } from 'vitest';
import { testServices, testTask } from '../../node/testing/services.ts';
import * as command from '../command.ts';
import { CephConf } from '../config/ceph-conf.ts';
import * as localFiles from '../config/local-files.ts';
import { fakeCeph, managedNode } from '../testing/ceph-testbed.ts';
import * as backends from './backends.ts';
import { commandOsd } from './commands.ts';
import * as create from './create.ts';
import * as drain from './drain.ts';
import { labBackend } from './lab-backend.ts';
import * as remove from './remove.ts';
import { replaceOsd } from './replace.ts';
import * as plans from './replacement-plan.ts';

afterEach(() => vi.restoreAllMocks());

it.each([
  ['while the new OSD starts', 'start'],
  ['just before the task marks it out', 'out'],
  ['just as its data has finished moving', 'drain'],
])('keeps an old OSD that is marked in %s', async (_title, phase) => {
  const locks = { with: (_name: string, work: () => Promise<unknown>) => work() };
  const services = testServices({ ...(await managedNode()), locks });
  const osds = ['old', 'new'].map((uuid, osd) => ({ osd, uuid, up: 1, in: 1, up_from: 5 }));
  const nodes = [{ id: 0, crush_weight: phase === 'drain' ? 0 : 2 }];
  const calls = fakeCeph(`echo '${JSON.stringify({ osds, nodes })}'`);
  const markInDuring = (current: string) => async () => {
    if (current === phase) await commandOsd(services, 0, 'in', 'test');
  };
  vi.spyOn(localFiles, 'requireCeph').mockReturnValue(new CephConf());
  const { cephChange } = command;
  vi.spyOn(command, 'cephChange').mockImplementation(async (args) => {
    if (args[1] === 'out') await markInDuring('out')();
    return cephChange(args);
  });
  const dev = '/dev/sdtest';
  vi.spyOn(localFiles, 'syncLocalFiles').mockResolvedValue();
  vi.spyOn(create, 'requireOsdNode').mockReturnValue(new CephConf());
  vi.spyOn(create, 'waitUntilUp').mockImplementation(markInDuring('start'));
  vi.spyOn(backends, 'backendOf').mockReturnValue({ ...labBackend, list: async () => [] });
  vi.spyOn(plans, 'planReplacement').mockResolvedValue({
    id: 0,
    record: { node: 'a', oldUuid: 'old', oldWeight: 2, newUuid: 'new', params: { dev } },
    request: { device: dev, fastDevices: [], encrypted: false, count: 1 },
    removesOldFirst: false,
  });
  vi.spyOn(drain, 'waitUntilDrained').mockImplementation(markInDuring('drain'));
  vi.spyOn(remove, 'stopOsdForGood').mockRejectedValue(new Error('the removal has begun'));
  const task = { user: 'root@pam', signal: new AbortController().signal, log: () => {} };
  await expect(replaceOsd(services, { osdid: 0, dev }, testTask(task))).rejects.toThrow('was cancelled');
  expect(calls().findLast((call) => call.includes('osd.0'))).toBe('osd in osd.0');
});

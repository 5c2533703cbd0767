/** @module-tag safety */
import { afterEach, expect, it, vi } from 'vitest';
import type { TaskContext } from '../../tasks/task.ts';
import type { CephServices } from '../ceph-services.ts';
import { fakeCeph, managedNode } from '../ceph-testbed.ts';
import { CephConf } from '../config/ceph-conf.ts';
import * as localFiles from '../config/local-files.ts';
import * as backends from './backends.ts';
import * as create from './create.ts';
import * as drain from './drain.ts';
import { labBackend } from './lab-backend.ts';
import * as remove from './remove.ts';
import { replaceOsd } from './replace.ts';
import * as plans from './replacement-plan.ts';
import { forgetReplacement } from './replacement-record.ts';

afterEach(() => vi.restoreAllMocks());

it('keeps an old OSD that is marked in just as its data has finished moving', async () => {
  const locks = { with: (_name: string, work: () => Promise<unknown>) => work() };
  const services = { ...(await managedNode()), locks } as unknown as CephServices;
  const osds = ['old', 'new'].map((uuid, osd) => ({ osd, uuid, up: 1, in: 1, up_from: 5 }));
  fakeCeph(`echo '${JSON.stringify({ osds })}'`);
  const dev = '/dev/sdtest';
  vi.spyOn(localFiles, 'syncLocalFiles').mockResolvedValue();
  vi.spyOn(create, 'requireOsdNode').mockReturnValue(new CephConf());
  vi.spyOn(create, 'waitUntilUp').mockResolvedValue();
  vi.spyOn(backends, 'backendOf').mockReturnValue({ ...labBackend, list: async () => [] });
  vi.spyOn(plans, 'planReplacement').mockResolvedValue({
    id: 0,
    record: { node: 'a', oldUuid: 'old', newUuid: 'new', params: { dev } },
    request: { device: dev, fastDevices: [], encrypted: false, count: 1 },
    removesOldFirst: false,
  });
  vi.spyOn(drain, 'waitUntilDrained').mockImplementation(() =>
    forgetReplacement(services.store, 0, 'old', 'test'),
  );
  vi.spyOn(remove, 'stopOsdForGood').mockRejectedValue(new Error('the removal has begun'));
  const task = { user: 'root@pam', signal: new AbortController().signal, log: () => {} };
  await expect(replaceOsd(services, { osdid: 0, dev }, task as unknown as TaskContext)).rejects.toThrow(
    'was cancelled',
  );
});

/** @module-tag safety */
import { partial } from '@ryokan/api/testing/partial.ts';
import { expect, it, onTestFinished, vi } from 'vitest';
import { testTask } from '../../node/testing/services.ts';
import { fakePrograms } from '../testing/fake-programs.fixture.ts';
import * as backends from './backends.ts';
import { createOsd, idAvoiding } from './create.ts';
import { lvmBackend } from './lvm/backend.ts';

const map = {
  fsid: 'ours',
  osds: [0, 3].map((osd) => ({ osd, uuid: `uuid-${osd}`, up: 1, in: 1, up_from: 5 }) as const),
};
const local = (id: number, uuid: string) => ({ id, uuid, clusterFsid: 'any', devices: {} });

it('lets Ceph choose the ID if it knows all OSDs of the node', () => {
  expect(idAvoiding([local(0, 'uuid-0')], map)).toBeUndefined();
});

it("skips the IDs on another cluster's disks, which ceph-volume would erase after a failure", () => {
  expect(idAvoiding([local(1, 'other-1'), local(2, 'other-2')], map)).toBe(4);
});

it.each([
  ["skips the ID of an OSD inside a guest's disk", 'ceph.osd_fsid=nested,ceph.osd_id=1,ceph.type=block', 2],
  ['lets Ceph choose the ID if another volume has none', 'ceph.osd_fsid=null,ceph.osd_id=null', undefined],
])('%s', async (_title, tags, id) => {
  fakePrograms({
    ceph: { 'osd dump': map },
    lvmconfig: { '': '' },
    lvs: { '/dev/zd': { report: [] }, '': `  \n  ceph.osd_id=0,ceph.osd_fsid=uuid-0  \n  ${tags}` },
  });
  const prepare = vi.fn().mockRejectedValue(new Error('the disk has failed'));
  const backendOf = vi.spyOn(backends, 'backendOf').mockReturnValue({ ...lvmBackend(partial({})), prepare });
  onTestFinished(() => backendOf.mockRestore());
  const request = { device: '/dev/sdtesta', fastDevices: [], encrypted: false, count: 1 };
  const task = testTask();
  await expect(createOsd(partial({}), request, 'new', task)).rejects.toThrow('the disk has failed');
  expect(prepare.mock.lastCall?.[1].id).toBe(id);
});

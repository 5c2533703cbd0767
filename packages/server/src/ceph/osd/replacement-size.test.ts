import { partial } from '@ryokan/api/testing/partial.ts';
import { afterEach, expect, it, vi } from 'vitest';
import { testServices } from '../../node/testing/services.ts';
import * as disks from '../../storage/hardware/disks/read.ts';
import { CephConf } from '../config/ceph-conf.ts';
import * as localFiles from '../config/local-files.ts';
import * as layouts from '../status/layout.ts';
import * as snapshots from '../status/snapshot.ts';
import { fakeCeph, managedNode } from '../testing/ceph-testbed.ts';
import * as create from './create.ts';
import { replaceOsd } from './replace.ts';
import * as plans from './replacement-plan.ts';
import * as records from './replacement-record.ts';

afterEach(() => vi.restoreAllMocks());

const tib = 2 ** 40;

// Each letter is the host of an OSD of 1 TiB. The first OSD is replaced.
it.each([
  { hosts: 'abc', storedTib: 0.6, diskTib: 0.5, outcome: 'about 120 % full' },
  { hosts: 'abc', storedTib: 0.4, diskTib: 0.5, outcome: 'accepted' },
  { hosts: 'aabc', storedTib: 0.6, diskTib: 0.25, outcome: 'accepted' },
  { hosts: 'abcd', storedTib: 0.6, diskTib: 0.25, outcome: 'accepted' },
  { hosts: 'abc', storedTib: 0.93, diskTib: 1, outcome: 'accepted' },
])(
  'checks a disk of $diskTib TiB for $storedTib TiB on the hosts $hosts: $outcome',
  async ({ hosts, storedTib, diskTib, outcome }) => {
    const dev = '/dev/sdtest';
    fakeCeph(`echo '{"bluestore_bdev_size":"${tib}"}'`);
    vi.spyOn(localFiles, 'syncLocalFiles').mockResolvedValue();
    vi.spyOn(create, 'requireOsdNode').mockReturnValue(new CephConf());
    const plan = { id: 0, record: { newUuid: 'new' }, request: { device: dev } };
    vi.spyOn(plans, 'planReplacement').mockResolvedValue(partial(plan));
    vi.spyOn(disks, 'readNodeDisks').mockResolvedValue(partial([{ path: dev, size: diskTib * tib }]));
    vi.spyOn(snapshots, 'readSnapshot').mockResolvedValue(partial({}));
    vi.spyOn(layouts, 'layoutOf').mockReturnValue(
      partial({
        osds: [...hosts].map((_host, id) => ({ id, weight: 1 })),
        pools: [
          { size: 3, dataChunks: 1, storedBytes: storedTib * tib, domains: new Map([...hosts].entries()) },
        ],
        backfillFullRatio: 0.9,
      }),
    );
    vi.spyOn(records, 'saveReplacement').mockRejectedValue(new Error('accepted'));
    const locks = { with: (_name: string, work: () => Promise<unknown>) => work() };
    const services = { ...(await managedNode()), locks };
    await expect(replaceOsd(testServices(services), { osdid: 0, dev }, partial({}))).rejects.toThrow(outcome);
  },
);

import { afterEach, expect, it, vi } from 'vitest';
import { CephConf } from '../config/ceph-conf.ts';
import * as localFiles from '../config/local-files.ts';
import { fakeCeph, managedNode } from '../testing/ceph-testbed.ts';
import * as version from '../version.ts';
import { localSummary } from './summary.ts';

afterEach(() => vi.restoreAllMocks());

it('reports an outage although ceph.conf has lost its monitors', async () => {
  fakeCeph('echo "error connecting to the cluster" >&2; exit 1');
  vi.spyOn(version, 'isCephInstalled').mockReturnValue(true);
  vi.spyOn(version, 'installedCephVersion').mockResolvedValue(undefined);
  vi.spyOn(localFiles, 'requireCeph').mockReturnValue(new CephConf());
  vi.spyOn(localFiles, 'hasLostMonitors').mockReturnValue(true);
  expect(await localSummary(await managedNode())).toMatchObject({ state: 'unreachable', health: 'danger' });
});

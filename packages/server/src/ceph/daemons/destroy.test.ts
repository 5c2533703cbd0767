/** @module-tag safety */
import { afterEach, expect, it, vi } from 'vitest';
import { testServices } from '../../node/testing/services.ts';
import { CephConf } from '../config/ceph-conf.ts';
import * as localFiles from '../config/local-files.ts';
import { managedNode } from '../testing/ceph-testbed.ts';
import { planRemoval } from './destroy.ts';

afterEach(() => vi.restoreAllMocks());

async function planWithoutMonitors(type: 'mon' | 'mds', hasLostMonitors: boolean) {
  const conf = new CephConf(`[global]\nfsid = one\n[${type}.a]\nhost = a\n`);
  vi.spyOn(localFiles, 'requireCeph').mockReturnValue(conf);
  vi.spyOn(localFiles, 'syncLocalFiles').mockResolvedValue();
  vi.spyOn(localFiles, 'hasLostMonitors').mockReturnValue(hasLostMonitors);
  return planRemoval(testServices(await managedNode()), { daemon: { type, id: 'a' } });
}

it.each(['mon', 'mds'] as const)('keeps %s.a if ceph.conf has lost its monitors', async (type) => {
  await expect(planWithoutMonitors(type, true)).rejects.toThrow("Run 'pveceph init'");
});

it('allows the removal of a first monitor whose creation was interrupted', async () => {
  expect(await planWithoutMonitors('mon', false)).toMatchObject({ node: 'a' });
});

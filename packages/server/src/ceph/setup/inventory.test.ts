/** @module-tag safety */
import { afterEach, expect, it, vi } from 'vitest';
import { update } from '../../config-store/store.ts';
import * as exec from '../../host/process/exec.ts';
import * as systemd from '../../host/process/systemd.ts';
import { testServices } from '../../node/testing/services.ts';
import { CephConf } from '../config/ceph-conf.ts';
import { cephDocuments, purgedPath } from '../config/documents.ts';
import * as localFiles from '../config/local-files.ts';
import { managedNode } from '../testing/ceph-testbed.ts';
import * as version from '../version.ts';
import { blockerOf, isInstallationComplete } from './inventory.ts';

afterEach(() => vi.restoreAllMocks());

const copy = '[global]\nfsid = one\nmon_host = 192.0.2.1\n';

async function blockerWith(conf: string | null, { purged = '', hasLostMonitors = false } = {}) {
  const services = await managedNode();
  await update(services.store, cephDocuments.conf, () => conf);
  await update(services.store, purgedPath, () => purged);
  // A node without daemons passes this check.
  vi.spyOn(localFiles, 'assertNoForeignFiles').mockReturnValue();
  vi.spyOn(localFiles, 'readLocalCopy').mockReturnValue(new CephConf(copy));
  vi.spyOn(localFiles, 'hasLostMonitors').mockReturnValue(hasLostMonitors);
  return blockerOf(testServices(services), true)?.toString() ?? '';
}

it("blocks the setup on a node that still has the files of its former cluster's Ceph", async () => {
  expect(await blockerWith(null)).toContain('not managed here');
});

it('blocks the setup if ceph.conf has lost the monitors of a running Ceph', async () => {
  expect(await blockerWith('[global]\nfsid = one\n', { hasLostMonitors: true })).toContain(
    "Run 'pveceph init'",
  );
});

it('accepts the files of an unfinished setup and of a purged cluster', async () => {
  expect([await blockerWith(copy), await blockerWith(null, { purged: 'one\n' })]).toEqual(['', '']);
});

it.each([
  [false, 'unpacked'],
  [false, 'half-configured'],
  [true, 'not-installed'],
])(
  'reports a complete installation as %s if all programs exist and a package is %s',
  async (expected, state) => {
    const services = await managedNode();
    vi.spyOn(version, 'isCephInstalled').mockReturnValue(true);
    vi.spyOn(systemd, 'managesMachine').mockReturnValue(true);
    vi.spyOn(exec, 'run').mockResolvedValue({ code: 0, stdout: `installed\n${state}\n`, stderr: '' });
    expect(await isInstallationComplete(services)).toBe(expected);
  },
);

import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, expect, it, onTestFinished, vi } from 'vitest';
import * as mountTable from '../../../host/mount-table.ts';
import type { DriverHost } from '../../core/driver.ts';
import { CephClient } from '../../tools/ceph.ts';
import { recordCluster } from './cephfs-cluster.ts';
import { cephFsMount } from './cephfs-mount.ts';

afterEach(() => vi.restoreAllMocks());

async function mountedStorage(respondingFsid: string) {
  const folder = mkdtempSync(join(tmpdir(), 'ryokan-cephfs-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const host: DriverHost = {
    runFolder: join(folder, 'probe'),
    secret: () => 'key',
    exclusive: (_, work) => work(),
  };
  const configOf = (monhost: string) => ({ storage: 'a', type: 'cephfs', properties: { monhost } });
  vi.spyOn(mountTable, 'readMounts').mockResolvedValue([
    {
      type: 'fuse.ceph-fuse',
      source: 'cephfs:/',
      root: '/',
      point: '/mnt/pve/a',
      isReadOnlyFileSystem: false,
    },
  ]);
  const ceph = vi.spyOn(CephClient.prototype, 'run').mockResolvedValue(`${respondingFsid}\n`);
  await recordCluster(configOf('192.0.2.1'), { ...host, runFolder: join(folder, 'a') }, 'mounted');
  return { ceph, activate: (monhost: string) => cephFsMount(configOf(monhost), host).mount() };
}

it('refuses the monitors of another cluster while the storage is mounted', async () => {
  const { activate } = await mountedStorage('other');
  await expect(activate('192.0.2.2')).rejects.toThrow('still mounted from another Ceph cluster');
  await expect(activate('192.0.2.1')).resolves.toBeUndefined();
});

it('accepts other monitors of the mounted cluster after one request', async () => {
  const { activate, ceph } = await mountedStorage('mounted');
  for (const monhost of ['192.0.2.1', '192.0.2.2', '192.0.2.2']) await activate(monhost);
  expect(ceph).toHaveBeenCalledOnce();
});

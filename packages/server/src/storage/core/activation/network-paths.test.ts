import { afterEach, expect, test, vi } from 'vitest';
import { MemoryStore } from '../../../config-store/memory-store.ts';
import * as mountTable from '../../../host/mount-table.ts';
import * as exec from '../../../host/process/exec.ts';
import { foldersNeedingApproval } from '../config/allowed-directories.ts';

afterEach(() => vi.restoreAllMocks());

test('checks a local storage while a share that is mounted at /mnt does not respond', async () => {
  vi.spyOn(mountTable, 'readMounts').mockResolvedValue([
    { root: '/', point: '/mnt', source: 'nas:/pve', type: 'nfs4', isReadOnlyFileSystem: false },
  ]);
  vi.spyOn(exec, 'run').mockRejectedValue(new Error('the share was accessed'));
  const context = { store: new MemoryStore(), paths: { root: '/nowhere', storage: '/nowhere/storage' } };
  const local = { path: '/nowhere/storage', real: '/nowhere/storage' };
  expect(await foldersNeedingApproval(context, 'storageFolders', [local])).toEqual([]);
});

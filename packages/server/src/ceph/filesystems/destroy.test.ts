/** @module-tag safety */
import { partial } from '@ryokan/api/testing/partial.ts';
import { afterEach, expect, it, vi } from 'vitest';
import { testTask } from '../../node/testing/services.ts';
import * as command from '../command.ts';
import * as localFiles from '../config/local-files.ts';
import * as lock from '../lock.ts';
import * as contents from '../pools/contents.ts';
import * as storages from '../pools/storages.ts';
import { fakePrograms } from '../testing/fake-programs.fixture.ts';
import { destroyFilesystem } from './destroy.ts';

afterEach(() => vi.restoreAllMocks());

function destroy(removesPools = false): Promise<void> {
  vi.spyOn(command, 'cephChange').mockRejectedValue(new Error('the removal has begun'));
  vi.spyOn(localFiles, 'requireCeph').mockReturnValue(partial({}));
  vi.spyOn(storages, 'managedStorages').mockReturnValue([]);
  vi.spyOn(lock, 'withCephLock').mockImplementation((_services, _signal, work) => work(() => {}));
  const task = testTask();
  return destroyFilesystem(partial({}), task, { name: 'files', 'remove-pools': removesPools });
}

it.each([
  ['an empty file is only in the journal', 0, 'contains data'],
  ['the journal cannot be flushed', -30, 'is unknown'],
])('keeps a file system if %s', async (_state, code, message) => {
  const flush = 'tell mds.files:0 flush journal';
  const mdsmap = { fs_name: 'files', in: [0], info: { gid: { state: 'up:active', rank: 0 } } };
  const outputs: Record<string, object> = {
    'fs ls': [{ name: 'files', data_pools: ['data'] }],
    'fs dump': { filesystems: [{ mdsmap }] },
    [flush]: { return_code: code, message: '' },
  };
  const query = vi
    .spyOn(command, 'cephQuery')
    .mockImplementation(async (args) => outputs[args.join(' ')] ?? []);
  vi.spyOn(contents, 'dataObjection').mockImplementation(async () =>
    query.mock.calls.some(([args]) => args.join(' ') === flush) ? 'contains data' : undefined,
  );
  await expect(destroy()).rejects.toThrow(message);
});

function emptyFilesystem(state: object, metadataObject = '1.00000000.inode'): void {
  const mdsmap = {
    fs_name: 'files',
    flags: 18,
    in: [0],
    info: { gid: { state: 'up:active', rank: 0 } },
    ...state,
  };
  fakePrograms({
    ceph: {
      'fs ls': [{ name: 'files', metadata_pool: 'meta', data_pools: ['data'] }],
      'fs dump': { filesystems: [{ mdsmap }] },
      'session ls': [],
      'flush journal': { return_code: 0 },
    },
    rados: { 'pool meta': `\tmds0_inotable\n\t${metadataObject}`, 'pool data': '' },
  });
}

it.each([
  ['keeps a metadata pool that holds a disk', 'rbd_id.vm-100-disk-0', true, "'meta' contains data"],
  ['removes a metadata pool whose disks were deleted', 'rbd_directory', true, 'has begun'],
  ['ignores a disk in a metadata pool that stays', 'rbd_id.vm-100-disk-0', false, 'has begun'],
])('%s', async (_title, object, removesPools, message) => {
  emptyFilesystem({}, object);
  await expect(destroy(removesPools)).rejects.toThrow(message);
});

it.each([
  ['has failed', { info: {} }],
  ['is taking over', { info: { gid: { state: 'up:reconnect', rank: 0 } } }],
])('keeps a file system whose metadata server %s', async (_title, state) => {
  emptyFilesystem(state);
  await expect(destroy()).rejects.toThrow('is not active');
});

it.each([
  ['was shut down', { info: {}, in: [] }],
  ['an interrupted removal has marked as failed', { info: {}, flags: 19 }],
])('removes an empty file system that %s', async (_title, state) => {
  emptyFilesystem(state);
  await expect(destroy()).rejects.toThrow('has begun');
});

import { afterEach, expect, test, vi } from 'vitest';
import * as files from '../host/files.ts';
import { removeUnusedVlanBridges } from './vlan-bridge.ts';

afterEach(() => vi.restoreAllMocks());

function failDeviceReadsWith(code: string): void {
  vi.spyOn(files, 'readTextIfPresent').mockImplementation(() => {
    throw Object.assign(new Error(code), { code });
  });
}

test('skips the device of another guest that is being deleted', async () => {
  failDeviceReadsWith('EINVAL');
  await expect(removeUnusedVlanBridges()).resolves.toBeUndefined();
});

test('reports other errors from reading a device', async () => {
  failDeviceReadsWith('EMFILE');
  await expect(removeUnusedVlanBridges()).rejects.toThrow('EMFILE');
});

import { afterEach, expect, test, vi } from 'vitest';
import * as files from '../../../host/files.ts';
import { sysfsValue } from './array.ts';

afterEach(() => vi.restoreAllMocks());

function failReadsWith(code: string): void {
  vi.spyOn(files, 'readTextIfPresent').mockImplementation(() => {
    throw Object.assign(new Error(code), { code });
  });
}

test('reads no value from a device that a replacement removes during the read', () => {
  failReadsWith('ENODEV');
  expect(sysfsValue('devinfo', '0', 'missing')).toBe('');
});

test('reports other errors from reading a device', () => {
  failReadsWith('EIO');
  expect(() => sysfsValue('devinfo', '0', 'missing')).toThrow('EIO');
});

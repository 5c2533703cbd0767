import { expect, test, vi } from 'vitest';
import * as kernelClient from '../../../storage/tools/nfs/kernel-client.ts';
import { describeStorageType } from './storage-plugins.ts';

test('describes the content types and the required, fixed and secret options of a storage type', () => {
  const { schema, ...plugin } = describeStorageType('cifs');
  expect(plugin).toMatchObject({
    origin: 'builtin',
    'display-name': 'SMB/CIFS',
    content: { default: ['images', 'backup'] },
  });
  expect(schema.share).toMatchObject({ type: 'string', fixed: 1 });
  expect(schema.share).not.toHaveProperty('optional');
  expect(schema).toMatchObject({
    password: { optional: 1, sensitive: 1 },
    'create-subdirs': { type: 'boolean', default: 1 },
    'prune-backups': { format: { 'keep-last': { type: 'integer', optional: 1 } } },
  });
});

test('rejects an unknown storage type', () => {
  expect(() => describeStorageType('constructor')).toThrow();
});

test.each([
  [true, ['images', 'backup']],
  [false, ['images']],
])('proposes backups for NFS only if the kernel can mount it (%s)', (hasNfs, content) => {
  using _ = vi.spyOn(kernelClient, 'kernelHasNfs').mockReturnValue(hasNfs);
  expect(describeStorageType('nfs').content.default).toEqual(content);
});

import { expect, test } from 'vitest';
import { flagRowsOf } from './cluster-qemu.ts';

test('lists each CPU flag with all nodes that support it', async () => {
  const rows = await flagRowsOf(['pve1', 'pve2'], async (node) => ['aes', node === 'pve1' ? 'vmx' : 'svm']);
  expect(Object.fromEntries(rows.map((row) => [row.name, row['supported-on']]))).toEqual({
    aes: ['pve1', 'pve2'],
    vmx: ['pve1'],
    svm: ['pve2'],
  });
});

import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { partial } from '@ryokan/api/testing/partial.ts';
import { expect, onTestFinished, test, vi } from 'vitest';
import type { StorageManager } from '../../core/manager.ts';
import * as lvmTools from '../../tools/lvm.ts';
import { ensureVolumeGroupOnLun } from './group-on-lun.ts';

test('does not initialize a LUN whose data has no signature', async () => {
  const folder = mkdtempSync(join(tmpdir(), 'ryokan-lun-'));
  const report = vi.spyOn(lvmTools, 'lvmReport').mockResolvedValue([]);
  onTestFinished(() => {
    report.mockRestore();
    rmSync(folder, { recursive: true });
  });
  const [path, size] = [join(folder, 'lun'), 8 * 1024 ** 2];
  writeFileSync(path, Buffer.alloc(size, 'records'));
  const manager = partial<StorageManager>({
    config: vi.fn().mockReturnValue({ type: 'iscsi' }),
    info: vi.fn().mockResolvedValue({ size }),
    path: async () => path,
  });
  await expect(ensureVolumeGroupOnLun(manager, 'san:0.0.1.scsi-3600', 'guests')).rejects.toThrow(
    'holds data of an unknown kind',
  );
});

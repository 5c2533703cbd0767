/** Finds LVM storages on a write-protected disk. LVM still reports such a volume group as writable. */
import { readFile, realpath } from 'node:fs/promises';
import { basename } from 'node:path';
import { msg } from '@ryokan/api/text.ts';
import { type Finding, finding, type HealthCheck } from '../../../host/health-check.ts';
import { isForNode, isOn, isShared } from '../../core/config/storage-config.ts';
import type { StorageConfig } from '../../core/driver.ts';
import { lvmReport } from '../../tools/lvm.ts';

/** LVM names a missing disk `[unknown]`. */
const refusesWrites = async (disk: string): Promise<boolean> =>
  !disk.startsWith('/') ||
  Number(await readFile(`/sys/class/block/${basename(await realpath(disk))}/ro`, 'utf8')) === 1;

export const lvmDisksCheck = (
  storage: { configs(): readonly StorageConfig[] },
  node: string,
): HealthCheck => ({
  id: 'lvm-disks',
  intervalMs: 300_000,
  async run() {
    const configs = storage
      .configs()
      .filter(
        (config) => config.properties.vgname && isForNode(config, node) && !isOn(config.properties.disable),
      );
    if (configs.length === 0) return [];
    const rows = await lvmReport('pvs', ['vg_name', 'pv_name']);
    const findings: Finding[] = [];
    for (const config of configs) {
      const disks: string[] = [];
      for (const { vg_name: group, pv_name: disk } of rows)
        if (group === config.properties.vgname && (await refusesWrites(disk))) disks.push(disk);
      if (disks.length > 0) findings.push(unwritableFinding(config, disks));
    }
    return findings;
  },
});

function unwritableFinding(config: StorageConfig, disks: readonly string[]): Finding {
  const { storage: name } = config;
  const text = msg`[health.lvmDiskUnwritable] A disk of storage '${name}' is write-protected or missing.`;
  const remedy = msg`[health.lvmDiskUnwritableRemedy] Look for the cause with 'pvs' and 'journalctl -k'. A worn SSD or a full SAN can make a disk read-only.`;
  return finding(`storage-${name}-disks`, 'danger', text, {
    subject: `storage/${name}`,
    evidence: disks.join(', '),
    remedy,
    isCommon: isShared(config),
  });
}

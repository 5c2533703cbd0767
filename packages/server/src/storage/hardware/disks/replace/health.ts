/** Reports a replacement that was interrupted after the rebuild began. The mirror itself looks healthy by then. */
import { msg } from '@ryokan/api/text.ts';
import { finding, type HealthCheck, listOf } from '../../../../host/health-check.ts';
import { listMembers, readBootPartitions } from './inventory.ts';

export const bootLoadersCheck = (isReplacing: () => boolean): HealthCheck => ({
  id: 'boot-loaders',
  intervalMs: 15 * 60_000,
  inputs: () => `${isReplacing()} ${readBootPartitions().join()}`,
  canCheck: () => !isReplacing(),
  async run() {
    if (readBootPartitions().length === 0 || isReplacing()) return [];
    const members = (await listMembers(['md', 'btrfs'])).filter(({ state }) => state === 'unbootable');
    if (members.length === 0) return [];
    return [
      finding(
        'boot-loader-missing',
        'warning',
        msg`[disk.unbootable] A disk of the system mirror has no boot loader.`,
        {
          evidence: listOf(members.map(({ disk, member }) => disk ?? member)),
          remedy: msg`[disk.unbootableRemedy] Complete its replacement with 'pvenode disk replace'.`,
        },
      ),
    ];
  },
});

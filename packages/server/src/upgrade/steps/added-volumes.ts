/**
 * Releases up to 0.3.0 back up only the mount points with `backup=1`. No data is converted, but each node announces
 * the volumes by which the backups of its containers grow.
 */
import { type AnyText, joinTexts, msg } from '@ryokan/api/text.ts';
import { addedToBackups, volumeSizeText } from '../../backup/container/backed-up-volumes.ts';
import { guestOwner, salvageGuest, usedVmids } from '../../guests/core/guest-store.ts';
import type { Services } from '../../node/services.ts';
import { notify } from '../../notifications/outbox.ts';
import { wording } from '../../notifications/templates/wording.ts';
import type { UpgradeStep } from '../step.ts';

export const addedBackupVolumes: UpgradeStep = {
  name: 'added-backup-volumes',
  changes: 'files',
  async run(services, { isUpgrade }) {
    const rows = isUpgrade ? addedVolumes(services) : [];
    if (rows.length === 0) return;
    const { node } = services.settings;
    const lines = [
      msg`[notice.addedVolumes] Backups now include these container volumes and need more space. To exclude one, set backup=0 on its mount point.`,
      ...rows,
    ];
    const text = String(joinTexts(lines, '\n'));
    services.log.warn(text);
    await notify(services, {
      severity: 'warning',
      time: Date.now(),
      fields: { type: 'vzdump', hostname: node },
      ...wording(msg`[notice.addedVolumesSubject] Backups on ${node} include more volumes`, lines),
      // A custom template for backups shows only these fields.
      data: { 'status-text': 'backups include more volumes', error: `${text}\n` },
    });
  },
};

function addedVolumes({ store, settings }: Services): AnyText[] {
  const vmids = [...usedVmids(store)].sort((a, b) => a - b);
  return vmids.flatMap((vmid) => {
    const owner = guestOwner(store, vmid);
    if (owner?.type !== 'lxc' || owner.node !== settings.node) return [];
    const { properties } = salvageGuest(store, 'lxc', owner.node, vmid).file;
    return addedToBackups(properties).map(({ key, value: { mp, volume, size } }) =>
      joinTexts([`CT ${vmid}, ${key} (${mp}, ${volume})`, volumeSizeText(size)], ': '),
    );
  });
}

/** Health check for the volumes of running containers, whose file systems the node mounts. */

import { statfs } from 'node:fs/promises';
import { msg } from '@ryokan/api/text.ts';
import { refusesWrites } from '../../host/hardware/refuses-writes.ts';
import { type Finding, finding, type HealthCheck } from '../../host/health-check.ts';
import { mountedSpace } from '../../host/mounted-space.ts';
import type { GuestServices } from '../core/guest-services.ts';
import { salvageGuest } from '../core/guest-store.ts';
import type { GuestSummary } from '../core/summary.ts';
import { stagePath } from './host-input.ts';
import { monitorProcess } from './lifecycle/process.ts';

export const containerVolumesCheck = (
  { store, paths, settings }: GuestServices,
  guests: () => Iterable<GuestSummary>,
): HealthCheck => ({
  id: 'container-volumes',
  intervalMs: 60_000,
  canCheck({ subject }) {
    const guest = [...guests()].find(({ vmid }) => subject === `guest/${vmid}`);
    return (
      guest?.type !== 'lxc' || guest.node !== settings.node || monitorProcess(paths, guest.vmid) !== undefined
    );
  },
  async run() {
    const findings: Finding[] = [];
    for (const { vmid, type, node, name } of [...guests()]) {
      const monitor = type === 'lxc' && node === settings.node && monitorProcess(paths, vmid);
      if (!monitor) continue;
      for (const [key, value] of Object.entries(salvageGuest(store, type, node, vmid).file.properties))
        if (isOwnWritableVolume(key, value))
          findings.push(...(await volumeFindings({ vmid, name }, key, monitor.pid)));
    }
    return findings;
  },
});

/** A bind mount and a volume without a size share the space of the node or the storage, which have their own checks. */
const isOwnWritableVolume = (key: string, value: string): boolean =>
  /^(?:rootfs|mp\d+)$/.test(key) &&
  /(?:^|,)size=[0.]*[1-9]/.test(value) &&
  !/(?:^|,)ro=(?:1|on|yes|true)/.test(value);

/** Uses the mounts of the LXC monitor, which the container cannot change. */
async function volumeFindings(
  { vmid, name }: Pick<GuestSummary, 'vmid' | 'name'>,
  key: string,
  pid: number,
): Promise<Finding[]> {
  const path = `/proc/${pid}/root${stagePath(key)}`;
  // `mountedSpace` is synchronous. Probe first, so that a hung file system blocks one thread, not the daemon.
  const inodes = await statfs(path).catch(() => undefined);
  const space = inodes && mountedSpace(pid, stagePath(key));
  if (!inodes || !space) return [];
  const guest = name ? `${vmid} (${name})` : vmid;
  const id = `volume-${vmid}-${key}`;
  const subject = `guest/${vmid}` as const;
  if (await refusesWrites(path)) {
    const text = msg`[health.volumeReadOnly] The volume ${key} of CT ${guest} refuses writes.`;
    const remedy = msg`[health.volumeReadOnlyRemedy] Check its storage. Then stop the container and run 'pct fsck ${vmid} --device ${key}'.`;
    return [finding(id, 'danger', text, { subject, remedy })];
  }
  const ofSpace = Math.floor((100 * space.used) / Math.max(1, space.used + space.available));
  const ofInodes = inodes.files > 0 ? Math.floor(100 * (1 - inodes.ffree / inodes.files)) : 0;
  const percent = Math.max(ofSpace, ofInodes);
  if (percent < 90) return [];
  return [
    finding(
      id,
      percent >= 99 ? 'danger' : 'warning',
      msg`[health.volumeFull] The volume ${key} of CT ${guest} is ${percent} % full.`,
      {
        subject,
        evidence: msg`[health.volumeUsage] Space: ${ofSpace} %, inodes: ${ofInodes} %`,
        remedy: msg`[health.volumeFullRemedy] Delete files in the container, or enlarge the volume: pct resize ${vmid} ${key} +2G`,
      },
    ),
  ];
}

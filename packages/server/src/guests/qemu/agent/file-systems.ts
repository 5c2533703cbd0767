/** Health check for the file systems that guest agents report. A response is untrusted input. */
import { type AnyText, msg } from '@ryokan/api/text.ts';
import pLimit from 'p-limit';
import { type Finding, finding, type HealthCheck } from '../../../host/health-check.ts';
import { printable } from '../../../util/text/printable.ts';
import type { GuestServices } from '../../core/guest-services.ts';
import type { QmpClient } from '../qmp/client.ts';
import { withGuestAgent } from './agent.ts';

/** These are always full. The agent does not report mount options, so only the type shows that a mount is read-only. */
const readOnlyTypes =
  /^(?:fuse\.)?(?:squashfs|squashfuse|snapfuse|iso9660|cd9660|cdfs|udf|erofs|cramfs|romfs)$/i;
/** Windows also lists its recovery partitions, which are nearly full and have a label in place of a path. */
const mountedPath = /^(?:\/|[a-z]:)/i;
const maxEntries = 1000;
const maxListed = 5;
const concurrency = 8;

const isSize = (value: unknown): value is number =>
  typeof value === 'number' && Number.isFinite(value) && value >= 0;

/** Returns the writable file systems that are at least 90 % full, the fullest first. */
export function fullFileSystems(response: unknown): { path: string; percent: number }[] {
  if (!Array.isArray(response)) throw new Error('the response of the guest agent is not a list');
  return response
    .slice(0, maxEntries)
    .flatMap((entry: Readonly<Record<string, unknown>> | null) => {
      const { mountpoint, type, 'used-bytes': used, 'total-bytes': total } = entry ?? {};
      if (typeof mountpoint !== 'string' || !mountedPath.test(mountpoint)) return [];
      if (typeof type !== 'string' || readOnlyTypes.test(type)) return [];
      if (!isSize(used) || !isSize(total) || total === 0) return [];
      return { path: printable(mountpoint, 80), percent: Math.floor(100 * Math.min(1, used / total)) };
    })
    .filter(({ percent }) => percent >= 90)
    .sort((a, b) => b.percent - a.percent);
}

/** `vmids` returns the running VMs of this node that have an agent and no lock. */
export function vmFileSystemsCheck(
  services: GuestServices,
  vmids: () => readonly number[],
  isLocalVm: (vmid: number) => boolean,
  qmp: (vmid: number) => Promise<QmpClient>,
  nameOf: (vmid: number) => AnyText,
): HealthCheck {
  let answered = new Set<number>();
  const query = (vmid: number) =>
    withGuestAgent(
      services,
      vmid,
      (agent) => agent.call<unknown>('guest-get-fsinfo', {}, { timeout: 3000 }),
      {
        lockTimeoutMs: 1000,
        qmp: () => qmp(vmid),
      },
    ).then(fullFileSystems);
  return {
    id: 'vm-file-systems',
    intervalMs: 5 * 60_000,
    canCheck({ subject }) {
      const vmid = Number(subject?.split('/')[1]);
      return answered.has(vmid) || !isLocalVm(vmid);
    },
    async run() {
      // Many VMs have the option `agent` but no running agent, which is not a problem of their file systems.
      const results = await pLimit(concurrency).map(vmids(), (vmid) =>
        query(vmid).then(
          (full) => [{ vmid, full }],
          () => [],
        ),
      );
      answered = new Set(results.flat().map(({ vmid }) => vmid));
      return results.flat().flatMap(({ vmid, full }) => findingsOf(vmid, nameOf(vmid), full));
    },
  };
}

/** A VM has one finding, whose ID and text it cannot choose. */
function findingsOf(vmid: number, name: AnyText, full: ReturnType<typeof fullFileSystems>): Finding[] {
  const percent = full[0]?.percent;
  if (percent === undefined) return [];
  const text = msg`[health.vmFileSystemFull] A file system of ${name} is ${percent} % full.`;
  const listed = full.slice(0, maxListed).map((entry) => `${entry.path} (${entry.percent} %)`);
  return [
    finding(`file-systems-${vmid}`, percent >= 99 ? 'danger' : 'warning', text, {
      subject: `guest/${vmid}`,
      evidence: msg`[health.vmFileSystems] The guest agent reports: ${listed.join(', ')}`,
      remedy: msg`[health.vmFileSystemFullRemedy] Delete files in the VM, or enlarge its disk with 'qm disk resize' and then the file system.`,
    }),
  ];
}

/** Health checks for lost paths, and for nodes that an array cannot tell apart. */
import type { SanReport } from '@ryokan/api/methods/storage/san.ts';
import { asSentence, msg } from '@ryokan/api/text.ts';
import { type Finding, finding, type HealthCheck, listOf } from '../../../host/health-check.ts';
import { applyErrorOf } from './apply.ts';
import type { SanStatus } from './cluster-status.ts';
import { allStorages, type SanContext } from './configured.ts';
import { duplicateInitiators, initiatorTypes } from './initiator.ts';
import { type AssessedLun, absentLuns, assessLuns, isConfigured } from './report.ts';

export const sanPathsCheck = (context: SanContext, root = '/'): HealthCheck => ({
  id: 'san-paths',
  intervalMs: 60_000,
  async run() {
    const { assessed, error } = await assessLuns(context, root);
    const own = assessed.filter((lun) => isConfigured(context, lun));
    const evidence = applyErrorOf(context) ?? (own.length > 0 ? error : undefined);
    const text = msg`[san.notApplied] Multipath does not work as configured on this node.`;
    const remedy = msg`[san.notAppliedRemedy] Remove the cause, then run 'pvesm san rescan'.`;
    return [
      ...own.flatMap(pathFindings),
      ...absentLuns(context, assessed, root).map(absentFinding),
      ...(evidence === undefined ? [] : [finding('san-multipath', 'warning', text, { evidence, remedy })]),
    ];
  },
});

function subjectOf(health: SanReport['luns'][number]) {
  const storage = health['used-by-storage'] ?? health['multipath-storage'];
  return storage === undefined ? undefined : (`storage/${storage}` as const);
}

function pathFindings({ lun, health, multipath, pathList }: AssessedLun): Finding[] {
  const { wwid, state, 'paths-active': active = 0, 'paths-expected': expected = 0 } = health;
  const id = `san-${wwid}`;
  const details = {
    subject: subjectOf(health),
    evidence: listOf(pathList.map((path) => `${path.address ?? path.device}: ${path.state}`)),
    remedy: msg`[san.pathRemedy] Check the cables, the switches and the ports of the array. A repaired path returns automatically.`,
  };
  if (state === 'failed')
    return [finding(id, 'danger', asSentence(msg`[san.noPath] LUN ${wwid} has no working path`), details)];
  if (multipath === 'pending' || (multipath === 'none' && lun.paths.length > 1)) {
    const text = asSentence(
      msg`[san.noFailover] LUN ${wwid} has no multipath device, so it cannot switch to another path`,
    );
    const remedy = msg`[san.noFailoverRemedy] Install multipath-tools and add the WWID to the multipath settings. If the LUN is in use, reboot the node afterwards.`;
    return [finding(id, 'warning', text, { ...details, remedy })];
  }
  if (state !== 'degraded') return [];
  const text = msg`[san.degraded] LUN ${wwid} has ${active} of ${Math.max(expected, pathList.length)} paths.`;
  return [finding(id, 'warning', text, details)];
}

const absentFinding = (health: SanReport['luns'][number]): Finding =>
  finding(
    `san-${health.wwid}`,
    health['used-by-storage'] === undefined ? 'warning' : 'danger',
    asSentence(msg`[san.absent] this node does not see LUN ${health.wwid}`),
    {
      subject: subjectOf(health),
      remedy: msg`[san.absentRemedy] Give the node access on the array, then run 'pvesm san rescan'. If the LUN is no longer needed, remove its storage and its multipath entry.`,
    },
  );

export function sanInitiatorsCheck(context: SanContext, readStatus: () => Promise<SanStatus>): HealthCheck {
  let isComplete = true;
  return {
    id: 'san-initiators',
    scope: 'cluster',
    intervalMs: 600_000,
    canCheck: () => isComplete,
    async run() {
      const types = allStorages(context).map(({ type }) => type);
      const nodes: SanStatus['nodes'] = types.some((type) => initiatorTypes.includes(type))
        ? (await readStatus()).nodes
        : {};
      isComplete = Object.values(nodes).every(({ state }) => state !== 'no-report');
      return duplicateInitiators(nodes, types).map(({ name, text, remedy }) =>
        finding(`san-initiator-${name}`, 'danger', text, { evidence: name, remedy }),
      );
    },
  };
}

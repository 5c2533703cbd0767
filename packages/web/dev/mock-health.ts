/** Mock server routes for the Health page. */
import { capitalized, msg, withTexts } from '@ryokan/api/text.ts';
import type { MockData } from './mock-data.ts';
import { ok, type Route } from './mock-reply.ts';

const hoursAgo = (hours: number) => Math.floor(Date.now() / 1000) - hours * 3600;

const findings = ({ guests }: MockData) => findingsWith((vmid) => `VM ${vmid} (${guests.get(vmid)?.name})`);

const findingsWith = (nameOf: (vmid: number) => string) => [
  {
    id: 'pve2:pool-zfs-tank',
    check: 'zfs-pools',
    node: 'pve2',
    severity: 'danger',
    since: hoursAgo(2),
    ...withTexts({
      text: msg`[health.poolDegraded] The ${'ZFS'} pool '${'tank'}' is degraded.`,
      evidence: 'DEGRADED, sdb FAULTED (read 3, write 120, checksum 0)',
      remedy: msg`[health.poolRemedy] Check the backups, then find the faulty disk with '${'zpool status -v tank'}' and replace it.`,
    }),
  },
  {
    id: 'backup-101',
    check: 'backups',
    subject: 'guest/101',
    severity: 'warning',
    since: hoursAgo(30),
    ...withTexts({ text: msg`[health.backupOverdue] The backup of ${nameOf(101)} is overdue.` }),
  },
  {
    id: 'node-pve3',
    check: 'nodes',
    subject: 'node/pve3',
    severity: 'unknown',
    since: hoursAgo(1),
    ...withTexts({ text: msg`[health.nodeUnknown] The health of node '${'pve3'}' is unknown.` }),
  },
  {
    id: 'clocks',
    check: 'clocks',
    severity: 'warning',
    since: hoursAgo(80),
    'muted-until': hoursAgo(-48),
    ...withTexts({ text: msg`[health.clocks] The clocks of the nodes differ.` }),
  },
  ...[100, 102, 104].map((vmid) => ({
    id: `failover-${vmid}`,
    check: 'ha-failover',
    subject: `guest/${vmid}`,
    severity: 'warning',
    since: hoursAgo(1),
    ...withTexts({
      text: msg`[health.noFailover] ${nameOf(vmid)} cannot fail over to another node.`,
      evidence: capitalized(msg`[ha.noQuorumLeft] the other nodes have no quorum without this node`),
    }),
  })),
  ...['pve1', 'pve2'].map((node) => ({
    id: `${node}:notification-target-mail-to-root`,
    check: 'notification-targets',
    node,
    severity: 'warning',
    since: hoursAgo(90),
    ...withTexts({
      text: msg`[notification.targetUnusable] Notifications cannot be sent to the target '${'mail-to-root'}'.`,
    }),
  })),
  {
    id: 'votes-missing',
    check: 'votes',
    severity: 'warning',
    since: hoursAgo(1),
    ...withTexts({ text: msg`[health.votesMissing] The cluster has ${2} of ${3} votes and needs ${2}.` }),
  },
  {
    id: 'ha-error-111',
    check: 'ha-guests',
    subject: 'guest/111',
    severity: 'danger',
    since: hoursAgo(1),
    ...withTexts({ text: msg`[health.haError] ${nameOf(111)} has failed, and HA no longer restarts it.` }),
  },
];

/** A new node without guests has no findings. */
const report = (data: MockData) =>
  ok({
    status: data.guests.size > 0 ? 'danger' : 'ok',
    findings: data.guests.size > 0 ? findings(data) : [],
    checks: [
      { check: 'zfs-pools', node: 'pve2', status: 'danger', time: hoursAgo(0) },
      { check: 'backups', status: 'warning', time: hoursAgo(0) },
      { check: 'clocks', status: 'ok', muted: 1, time: hoursAgo(0) },
      { check: 'replicas', status: 'ok', time: hoursAgo(0) },
      { check: 'smart', node: 'pve1', status: 'ok', time: hoursAgo(1) },
    ],
  });

const selftestChecks = [
  ['kvm', 'Run a VM under KVM', 'passed', 'the VM ran under KVM'],
  ['write', "Write, flush and read on 'nas'", 'failed', "storage 'nas' is not online"],
  [
    'snapshot',
    "Take a snapshot and roll back on 'san'",
    'skipped',
    'the storage has no snapshots in its default disk format',
  ],
].map(([check, title, outcome, detail]) => ({ node: 'pve1', check, title, outcome, detail }));

export const healthRoutes: readonly Route[] = [
  ['GET /cluster/health', report],
  ['POST /cluster/health/refresh', report],
  [
    'GET /cluster/selftest',
    () => ok({ state: 'finished', starttime: 1_796_000_000, nodes: [], checks: selftestChecks }),
  ],
  [
    'GET /cluster/selftest/plan',
    () => ok(selftestChecks.map((row) => ({ ...row, outcome: 'planned', detail: undefined }))),
  ],
  [
    'GET /cluster/health/history',
    (data) =>
      ok(
        findings(data).map((found, i) => ({
          ...found,
          time: found.since,
          change: i < 3 ? 'new' : 'resolved',
        })),
      ),
  ],
  ['GET /cluster/health/heartbeat', () => ok({})],
  ['GET /cluster/health/summary', () => ok({ schedule: 'mon 08:00' })],
  ['(?:POST|PUT|DELETE) /cluster/health/(?:mutes|summary|heartbeat)', () => ok(null)],
];

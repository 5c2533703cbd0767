/** Mock server routes for the Health page. */
import { msg, withTexts } from '@ryokan/api/text.ts';
import { ok, type Route } from './mock-reply.ts';

const hoursAgo = (hours: number) => Math.floor(Date.now() / 1000) - hours * 3600;

const findings = () => [
  {
    id: 'pve2:pool-zfs-tank',
    check: 'zfs-pools',
    node: 'pve2',
    severity: 'danger',
    since: hoursAgo(2),
    ...withTexts({
      text: msg('health.poolDegraded')`The ${'ZFS'} pool '${'tank'}' is degraded.`,
      evidence: 'DEGRADED, sdb FAULTED (read 3, write 120, checksum 0)',
      remedy: msg(
        'health.poolRemedy',
      )`Check the backups, then find the faulty disk with '${'zpool status -v tank'}' and replace it.`,
    }),
  },
  {
    id: 'backup-101',
    check: 'backups',
    severity: 'warning',
    since: hoursAgo(30),
    ...withTexts({ text: msg('health.backupOverdue')`The backup of guest ${101} is overdue.` }),
  },
  {
    id: 'node-pve3',
    check: 'nodes',
    severity: 'unknown',
    since: hoursAgo(1),
    ...withTexts({ text: msg('health.nodeUnknown')`The health of node '${'pve3'}' is unknown.` }),
  },
  {
    id: 'clocks',
    check: 'clocks',
    severity: 'warning',
    since: hoursAgo(80),
    'muted-until': hoursAgo(-48),
    ...withTexts({ text: msg('health.clocks')`The clocks of the nodes differ.` }),
  },
];

const report = () =>
  ok({
    status: 'danger',
    findings: findings(),
    checks: [
      { check: 'zfs-pools', node: 'pve2', status: 'danger', time: hoursAgo(0) },
      { check: 'backups', status: 'warning', time: hoursAgo(0) },
      { check: 'smart', node: 'pve1', status: 'ok', time: hoursAgo(1) },
    ],
  });

export const healthRoutes: readonly Route[] = [
  ['GET /cluster/health', report],
  ['POST /cluster/health/refresh', report],
  [
    'GET /cluster/health/history',
    () =>
      ok(findings().map((found, i) => ({ ...found, time: found.since, change: i < 3 ? 'new' : 'resolved' }))),
  ],
  ['GET /cluster/health/summary', () => ok({ schedule: 'mon 08:00' })],
  ['(?:POST|PUT|DELETE) /cluster/health/(?:mutes|summary)', () => ok(null)],
];

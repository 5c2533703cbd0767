/** The test files that every change must pass. */

const integration = (area: string, ...names: string[]) =>
  names.map((name) => `test/integration/${area}/${name}.test.ts`);
const cluster = (...names: string[]) => names.map((name) => `test/cluster/${name}.test.ts`);

/**
 * The integration tests that `./ryokan test` runs by default. None of them may need Debian 13, which takes five
 * minutes to build on a fresh machine.
 */
export const quickFiles: readonly string[] = [
  'test/browser/first-vm.test.ts',
  ...integration('backup', 'archives'),
  ...integration('containers', 'lifecycle'),
  ...integration('network', 'nat-bridge'),
  ...integration('storage', 'dir', 'streams'),
  ...integration('vm', 'e2e-cli'),
];

/**
 * Limit for the summed durations of `quickFiles`. Two run at a time, which leaves eight of the ten minutes for
 * installing packages, the build, the test images and the unit tests.
 */
export const quickBudgetSeconds = 200;

/** The few unit files that take this long need half of the suite's time. CI runs them after the quick tier. */
export const slowUnitSeconds = 4;

/** The files with which CI tests each safety invariant on every change, in their short form if they have one. */
export const safetyInvariants: Readonly<Record<string, readonly string[]>> = {
  'a guest never runs on two nodes': [
    ...cluster('failover', 'invariants'),
    ...integration('cluster', 'fencing', 'guard'),
  ],
  'an outage of a switch or of the power loses no writes': integration('cluster', 'outages'),
  'an acknowledged configuration change is never lost': [
    ...cluster('faults'),
    ...integration('cluster', 'store-etcd-failures', 'store-full-disk', 'store-power-cut'),
  ],
  'joining and leaving lose nothing': [...cluster('join', 'leave'), ...integration('cluster', 'documents')],
  'migration and replication lose no data': integration('migration', 'vms', 'replication'),
  'a busy guest or a slow disk leaves no guest paused': [
    ...integration('migration', 'busy', 'tunnel'),
    ...integration('vm', 'slow-flush'),
  ],
  'a backup restores what it saved': [
    'test/stress/backup-model/backup-model.test.ts',
    ...integration('backup', 'archives', 'containers', 'vm-round-trip'),
  ],
  'an interrupted operation loses no volume': [
    ...integration('vm', 'disk-move-faults', 'disk-reassign'),
    ...integration('storage', 'dir-conformance'),
  ],
  'Ceph keeps acknowledged writes when a node fails': cluster('ceph'),
  'users and guests stay within their permissions': [
    ...integration('access', 'permission-matrix', 'limited-permissions'),
    ...integration('containers', 'unpack'),
    ...integration('node', 'hardening'),
  ],
  'a network change does not lock the administrator out': integration(
    'network',
    'firewall-guard',
    'host-network',
  ),
  'data and clusters of earlier releases keep working': [
    ...integration('node', 'old-data', 'upgrade', 'format3-data'),
    ...integration('cluster', 'format3-upgrade'),
  ],
};

export const safetyFiles: readonly string[] = Object.values(safetyInvariants).flat();

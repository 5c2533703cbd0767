/**
 * Assigns the test files to tiers. A file that no list names belongs to the gate, unless it is in the suite `lab` or
 * `ceph`; see labs.ts for those. docs/testing.md has the time limit of each tier.
 */
import { isInPaths, suiteOf } from './suites.ts';

/** Returns the test files of a folder. `names` are separated by white space. */
export const testFiles = (folder: string, names: string): string[] =>
  names.split(/\s+/).map((name) => `${folder}/${name}.test.ts`);
const integration = (area: string, names: string) => testFiles(`test/integration/${area}`, names);
const cluster = (names: string) => testFiles('test/cluster', names);
const server = (names: string) => testFiles('packages/server/src', names);

/** These files use this machine's programs, and only the packages that test/packages.txt marks with `quick`. */
export const quickFiles: readonly string[] = [
  'test/browser/first-vm.test.ts',
  ...integration('backup', 'archives'),
  ...integration('containers', 'lifecycle'),
  ...integration('network', 'nat-bridge'),
  ...integration('storage', 'dir streams'),
  ...integration('vm', 'e2e-cli'),
];

/** The quick tier omits these unit files, which take half of the suite's time. */
export const slowUnitPaths: readonly string[] = [
  ...[
    'scripts/release/',
    'scripts/package/',
    'scripts/test/run-jobs.test.ts',
    'scripts/check/patterns.test.ts',
  ],
  ...['packages/cli/src/program.test.ts', 'packages/server/src/ha/simulator/'],
  ...['backup/container', 'ceph/safety', 'storage/datastore'].map(
    (folder) => `packages/server/src/${folder}/`,
  ),
  ...server('backup/take/vzdump status/peers guests/ceph-wait certificates/adoption tasks/worker-pool'),
  ...testFiles('packages/server/src/procedures/updates/rolling', 'run run-failures run-warnings'),
];

/** The files with which CI tests each safety invariant on every change. */
export const safetyInvariants: Readonly<Record<string, readonly string[]>> = {
  'a guest never runs on two nodes': [
    ...cluster('failover invariants'),
    ...integration('cluster', 'fencing guard guard-freeze'),
  ],
  'an outage of a switch or of the power loses no writes': integration('cluster', 'outages'),
  'an acknowledged configuration change is never lost': [
    ...cluster('faults'),
    ...integration('cluster', 'store-etcd-failures store-full-disk store-power-cut'),
  ],
  'joining and leaving lose nothing': [...cluster('leave'), ...integration('cluster', 'documents')],
  'migration and replication lose no data': integration('migration', 'vms replication'),
  'a busy guest or a slow disk leaves no guest paused': [
    ...integration('migration', 'busy tunnel'),
    ...integration('vm', 'slow-flush'),
  ],
  'a backup restores what it saved': integration('backup', 'archives containers vm-round-trip'),
  'an interrupted operation loses no volume': [
    ...integration('vm', 'disk-move-faults disk-reassign'),
    ...integration('storage', 'dir-conformance'),
  ],
  'users and guests stay within their permissions': [
    ...integration('access', 'permission-matrix limited-permissions'),
    ...integration('containers', 'unpack'),
    ...integration('node', 'hardening native-programs'),
  ],
  'a network change does not lock the administrator out': integration(
    'network',
    'firewall-guard host-network',
  ),
  'data and clusters of earlier releases keep working': [
    ...integration('cluster', 'ha-upgrade'),
    ...integration('node', 'old-data recorded-formats upgrade'),
  ],
};
export const safetyFiles: readonly string[] = Object.values(safetyInvariants).flat();

/** Every release needs these labs, which run at native speed. */
export const gateLabs: readonly string[] = testFiles('test/lab', 'storage-on-host debian-package');

/** These files take a minute or more and have seldom found a fault. They run with the long forms. */
export const explorationFiles: readonly string[] = [
  ...testFiles('packages/web/test', 'backup-safety ceph cluster-pages concurrent-edits dialog-contents'),
  ...testFiles('packages/web/test', 'forms guest-forms guest-targets layout states'),
  ...testFiles('test/browser', 'api-docs ceph classroom console-keyboard container guest-dialogs'),
  ...testFiles('test/browser', 'import-assistant many-guests second-factor'),
  ...cluster('ha-browser join-browser links-and-votes members moves sdn-private upgrade walkthrough-browser'),
  ...integration('access', 'realms-node'),
  ...integration('ceph', 'failed-daemons status'),
  ...integration('cluster', 'failover-times lab-command rolling-upgrade'),
  ...integration('network', 'sdn-routing'),
  ...integration('node', 'alerts certificates cli restarts ryokan-command ups'),
  ...integration('storage', 'adopt-backends import import-formats'),
  ...integration('vm', 'devices e2e-rest guest-os runtime-faults'),
  ...testFiles('test/stress', 'fuzz/fuzz soak/soak backup-model/calendar/daily-jobs'),
  ...testFiles('test/lab', 'snapshot-faults web-pages'),
];

/** Returns the last tier in which a file runs. The quick tier and CI are parts of the gate. */
export function tierOf(file: string): 'gate' | 'labs' | 'exploration' {
  if (explorationFiles.includes(file)) return 'exploration';
  return suiteOf(file)?.isSerial && !gateLabs.includes(file) ? 'labs' : 'gate';
}

export const isQuick = (file: string): boolean =>
  suiteOf(file)?.needsRoot ? quickFiles.includes(file) : !isInPaths(file, slowUnitPaths);

/**
 * The tables of test suites and areas, shared by vitest.config.ts and `./ryokan test`. All paths are relative to
 * the checkout. A path that ends in a slash includes every file below it.
 */

export interface Suite {
  readonly name: string;
  readonly include: readonly string[];
  /** The suite runs real components, so it needs root, the Debian packages for tests and a build. */
  readonly needsRoot: boolean;
  /** The files run one at a time instead of two. */
  readonly isSerial?: boolean;
}

const clusterFile = (name: string) => `test/cluster/${name}.test.ts`;
const outagesFile = 'test/integration/cluster/outages.test.ts';
const protocolFile = 'packages/server/src/cluster/fencing/protocol.test.ts';
const simulatorFile = 'packages/server/src/ha/simulator/random-run.test.ts';

export const suites: readonly Suite[] = [
  {
    name: 'unit',
    include: [
      ...['admin', 'api', 'cli', 'installer', 'server', 'web'].map((name) => `packages/${name}/src/`),
      'scripts/',
    ],
    needsRoot: false,
  },
  {
    name: 'integration',
    include: [
      ...['browser', 'cluster', 'integration', 'journeys', 'stress'].map((name) => `test/${name}/`),
      'packages/web/test/',
    ],
    needsRoot: true,
  },
  // Each of these files runs a Ceph cluster that keeps two cores busy for minutes.
  { name: 'ceph', include: ['test/ceph/'], needsRoot: true, isSerial: true },
  // Emulated machines that share a core miss the timeouts of systemd and etcd.
  { name: 'lab', include: ['test/lab/'], needsRoot: true, isSerial: true },
];

export const suiteOf = (file: string): Suite | undefined =>
  file.startsWith(labGuestFolder) ? undefined : suites.find(({ include }) => isInPaths(file, include));

export interface LongForm {
  /** Variables that make the file run longer than it does by default. */
  readonly env: Readonly<Record<string, string>>;
  /** The short form guards against regressions with the seed `short`. The long form explores `count` new seeds. */
  readonly seeds?: { readonly variable: string; readonly short: number; readonly count: number };
}

/** Random runs are cut into seeds of about ten minutes. Only the soak is longer, because leaks take time to show. */
export const longForms: Readonly<Record<string, LongForm>> = {
  [clusterFile('ceph')]: { env: { RYOKAN_CEPH_PROOF: 'full' } },
  [clusterFile('failover')]: { env: { RYOKAN_FAILOVERS: '20' } },
  [outagesFile]: { env: { RYOKAN_OUTAGE_SECONDS: '120' } },
  [clusterFile('join')]: { env: { RYOKAN_MEMBERSHIP: 'full' } },
  [clusterFile('leave')]: { env: { RYOKAN_MEMBERSHIP: 'full' } },
  [clusterFile('faults')]: {
    env: { RYOKAN_CLUSTER_SECONDS: '600' },
    seeds: { variable: 'RYOKAN_CLUSTER_SEED', short: 20812, count: 1 },
  },
  [clusterFile('invariants')]: {
    env: { RYOKAN_INVARIANT_SECONDS: '600' },
    seeds: { variable: 'RYOKAN_CLUSTER_SEED', short: 1, count: 12 },
  },
  'test/stress/fuzz/fuzz.test.ts': {
    env: { RYOKAN_FUZZ_CALLS: '20000' },
    seeds: { variable: 'RYOKAN_FUZZ_SEED', short: 20812, count: 1 },
  },
  'test/stress/soak/soak.test.ts': {
    env: { RYOKAN_SOAK_SECONDS: '1800' },
    seeds: { variable: 'RYOKAN_SOAK_SEED', short: 20812, count: 1 },
  },
  'test/stress/backup-model/backup-model.test.ts': {
    env: { RYOKAN_MODEL_SECONDS: '600' },
    seeds: { variable: 'RYOKAN_SEED', short: 20812, count: 6 },
  },
  'test/stress/backup-model/calendar/daily-jobs.test.ts': { env: { RYOKAN_MODEL_DAYS: '730' } },
  [protocolFile]: { env: { RYOKAN_HA_RUNS: '10000' } },
  [simulatorFile]: { env: { RYOKAN_HA_RUNS: '10000' } },
};

/** Tests in this folder do not run in vitest. Other tests bundle them and run them in a lab guest. */
export const labGuestFolder = 'test/lab/inside/';

/**
 * Vitest tag for tests of a safety invariant: no data loss, fencing, no guest on two nodes, permissions, no
 * lockout, and compatibility with old data. Add the tag as a module tag to the comment at the top of the
 * file. A tagged file is never retried, because a retry would hide the rare failures that these tests are
 * meant to find.
 */
export const safetyTag = 'safety';

const server = (...modules: string[]) => modules.map((name) => `packages/server/src/${name}/`);

/** The sources and tests of each area. */
export const areas: Readonly<Record<string, readonly string[]>> = {
  access: ['test/integration/access/', ...server('access')],
  backup: [
    ...['test/integration/backup/', 'test/stress/backup-model/', 'packages/web/test/wizard-defaults.test.ts'],
    ...server('backup', 'storage/datastore'),
  ],
  browser: ['test/browser/', 'packages/web/'],
  ceph: ['test/integration/ceph/', 'test/ceph/', clusterFile('ceph'), ...server('ceph')],
  clients: ['test/integration/clients/', 'packages/api/', 'packages/cli/'],
  cluster: [
    ...['test/integration/cluster/', 'test/cluster/', 'packages/guard/', 'packages/admin/src/lab/'],
    ...server('cluster', 'config-files', 'config-store', 'ha', 'procedures/join', 'placement', 'replication'),
  ],
  containers: ['test/integration/containers/', ...server('guests')],
  installer: [
    ...['test/integration/storage/installer-answer-partition.test.ts', 'packages/installer/'],
    ...['packaging/iso/', 'scripts/iso/'],
  ],
  journeys: ['test/journeys/'],
  migration: [
    'test/integration/migration/',
    'packages/tunnel/',
    ...server('migration', 'placement', 'replication', 'transfer'),
  ],
  network: ['test/integration/network/', ...server('network')],
  node: [
    ...['test/integration/node/', 'packages/admin/'],
    ...server('api', 'daemon', 'gateway', 'host', 'metrics', 'node', 'notifications', 'status', 'tasks'),
    ...server('certificates', 'health', 'procedures'),
  ],
  storage: ['test/integration/storage/', ...server('storage', 'import')],
  vm: [
    'test/integration/vm/',
    ...server('guests', 'console', 'snapshot-jobs', 'owned-jobs', 'guest-updates'),
  ],
};

/** A change to these paths affects every area, as does a change to a path that is in no area. */
export const foundationPaths: readonly string[] = [
  'packages/api/',
  ...server('api', 'config-store', 'daemon', 'guests/core', 'host', 'tasks'),
];

export const isInPaths = (file: string, paths: readonly string[]): boolean =>
  paths.some((path) => (path.endsWith('/') ? file.startsWith(path) : file === path));

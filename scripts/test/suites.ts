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
  /** Assumed duration of a file that durations.json does not list. */
  readonly defaultSeconds: number;
}

const clusterFile = (name: string) => `test/cluster/${name}.test.ts`;
const outagesFile = 'test/integration/cluster/outages.test.ts';
const protocolFile = 'packages/server/src/cluster/fencing/protocol.test.ts';
const simulatorFile = 'packages/server/src/ha/simulator/random-run.test.ts';

/** A file in two suites runs in the first one, and its long form runs in the second. */
export const suites: readonly Suite[] = [
  {
    name: 'unit',
    include: [
      ...['admin', 'api', 'cli', 'installer', 'server', 'web'].map((name) => `packages/${name}/src/`),
      'scripts/',
    ],
    needsRoot: false,
    defaultSeconds: 0.4,
  },
  {
    name: 'integration',
    include: [
      'test/integration/',
      'test/journeys/',
      'test/browser/',
      'test/stress/',
      'packages/web/test/',
      // The other cluster tests take minutes each.
      ...['acknowledgements', 'ceph', 'failover', 'faults', 'forced-leave'].map(clusterFile),
      ...['history', 'invariants', 'join', 'leave'].map(clusterFile),
    ],
    needsRoot: true,
    defaultSeconds: 35,
  },
  // Each of these files runs a Ceph cluster that keeps two cores busy for minutes.
  { name: 'ceph', include: ['test/ceph/'], needsRoot: true, isSerial: true, defaultSeconds: 420 },
  // Emulated machines that share a core miss the timeouts of systemd and etcd.
  { name: 'lab', include: ['test/lab/'], needsRoot: true, isSerial: true, defaultSeconds: 1800 },
  { name: 'cluster', include: ['test/cluster/', outagesFile], needsRoot: true, defaultSeconds: 300 },
  { name: 'fuzz', include: ['test/stress/fuzz/'], needsRoot: true, defaultSeconds: 600 },
  { name: 'soak', include: ['test/stress/soak/'], needsRoot: true, defaultSeconds: 1850 },
  { name: 'backup-model', include: ['test/stress/backup-model/'], needsRoot: true, defaultSeconds: 650 },
  { name: 'ha', include: [simulatorFile, protocolFile], needsRoot: false, defaultSeconds: 1500 },
];

export interface LongForm {
  /** Variables that make the file run longer than it does by default. */
  readonly env: Readonly<Record<string, string>>;
  /** Overrides the suite's `defaultSeconds`. */
  readonly seconds?: number;
  /** The short form guards against regressions with the seed `short`. The long form explores `count` new seeds. */
  readonly seeds?: { readonly variable: string; readonly short: number; readonly count: number };
}

/** Random runs are cut into seeds of about ten minutes. Only the soak is longer, because leaks take time to show. */
export const longForms: Readonly<Record<string, LongForm>> = {
  [clusterFile('ceph')]: { env: { RYOKAN_CEPH_PROOF: 'full' }, seconds: 600 },
  [clusterFile('failover')]: { env: { RYOKAN_FAILOVERS: '20' }, seconds: 900 },
  [outagesFile]: { env: { RYOKAN_OUTAGE_SECONDS: '120' }, seconds: 450 },
  [clusterFile('join')]: { env: { RYOKAN_MEMBERSHIP: 'full' } },
  [clusterFile('leave')]: { env: { RYOKAN_MEMBERSHIP: 'full' } },
  [clusterFile('faults')]: {
    env: { RYOKAN_CLUSTER_SECONDS: '600' },
    seconds: 650,
    seeds: { variable: 'RYOKAN_CLUSTER_SEED', short: 20812, count: 1 },
  },
  [clusterFile('invariants')]: {
    env: { RYOKAN_INVARIANT_SECONDS: '600' },
    seconds: 650,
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
  [protocolFile]: { env: { RYOKAN_HA_RUNS: '10000' }, seconds: 120 },
  [simulatorFile]: { env: { RYOKAN_HA_RUNS: '10000' } },
};

/** Tests in this folder do not run in vitest. Other tests bundle them and run them in a lab guest. */
export const labGuestFolder = 'test/lab/inside/';

/** This program fills the test cache. It calls only those helpers that the selected tests import themselves. */
export const assetPreparer = 'test/support/debian13/prepare-assets.ts';
/** No test runs these programs, so the helpers that they import matter only to the tests that import them too. */
export const programsOutsideTests = [
  assetPreparer,
  'packages/web/test/shots.ts',
  'packages/web/test/manual-screenshots.ts',
];

/**
 * Vitest tag for tests of a safety invariant: no data loss, fencing, no guest on two nodes, permissions, no
 * lockout, and compatibility with old data. Add the tag as a module tag to the comment at the top of the
 * file. A tagged file is never retried, because a retry would hide the rare failures that these tests are
 * meant to find.
 */
export const safetyTag = 'safety';

/** Safety tests in these folders run on Debian 13, because its etcd and QEMU behave differently from older ones. */
export const debian13SafetyPaths: readonly string[] = [
  'test/cluster/',
  ...['cluster', 'migration', 'vm'].map((area) => `test/integration/${area}/`),
];

const server = (...modules: string[]) => modules.map((name) => `packages/server/src/${name}/`);

/** The sources and tests of each area. `cluster` is also a suite, so it runs the long forms. */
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
    ...server('cluster', 'config-files', 'config-store', 'ha', 'node/join', 'placement', 'replication'),
  ],
  containers: ['test/integration/containers/', ...server('guests')],
  installer: [
    ...['test/integration/storage/installer-answer-partition.test.ts', 'packages/installer/'],
    ...['packaging/iso/', 'scripts/iso/'],
  ],
  migration: [
    'test/integration/migration/',
    'packages/tunnel/',
    'packages/native-library/',
    ...server('migration', 'placement', 'replication', 'transfer'),
  ],
  network: ['test/integration/network/', ...server('network')],
  node: [
    ...['test/integration/node/', 'packages/admin/'],
    ...server('api', 'daemon', 'gateway', 'host', 'metrics', 'node', 'notifications', 'status', 'tasks'),
  ],
  storage: ['test/integration/storage/', ...server('storage', 'import')],
  vm: ['test/integration/vm/', ...server('guests', 'console', 'snapshot-jobs')],
};

/** A change to these paths affects every area, as does a change to a path that is in no area. */
export const foundationPaths: readonly string[] = [
  'packages/api/',
  ...server('api', 'config-store', 'daemon', 'guests/core', 'host', 'tasks'),
];

/** These tests read the sources, the other tests and the manual as text. */
export const scannerPaths: readonly string[] = [
  'scripts/check/',
  'scripts/manual/',
  'scripts/test/select-tests.test.ts',
];

export const isInPaths = (file: string, paths: readonly string[]): boolean =>
  paths.some((path) => (path.endsWith('/') ? file.startsWith(path) : file === path));

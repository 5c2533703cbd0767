/** A job is one run of a test file: in its short or long form, with one seed, on one platform. */
import { randomInt } from 'node:crypto';
import { debianRelease } from '../build/debian.ts';
import { importedTestCode, readSource } from './source-tree.ts';
import { isInPaths, longForms, type Suite, safetyTag, suiteOf } from './suites.ts';
import { testFiles } from './tiers.ts';

export interface Job {
  readonly suite: Suite;
  /** Path relative to the checkout. */
  readonly file: string;
  readonly env: Readonly<Record<string, string>>;
  readonly system: 'host' | 'debian13';
  readonly seesOnlyCgroup2: boolean;
  readonly isSafety: boolean;
  /** The job is omitted if CI runs out of time. */
  readonly isOptional?: boolean;
}

const integration = (...areas: string[]) => areas.map((area) => `test/integration/${area}/`);
const helpers = (...names: string[]) => names.map((name) => `test/support/${name}.ts`);

/** Outside the gate too, these safety tests run on Debian 13, whose etcd and QEMU differ from older ones. */
const debian13SafetyPaths = ['test/cluster/', ...integration('cluster', 'migration', 'vm')];

/** In the gate, these tests see only cgroup v2, as do those that import `containerCode`. */
export const gateCgroup2Paths = [
  'test/cluster/',
  'test/journeys/',
  ...integration('cluster', 'containers', 'migration'),
  ...testFiles('test/integration/node', 'old-data recorded-formats selftest upgrade'),
];
const containerCode = helpers('images/busybox-template');
/** These files change or measure limits. A controller that this machine has bound to v1 is missing from v2. */
export const controllerFiles = testFiles('test/integration/containers', 'limits operations');

/** Debian 13 has no network, so it cannot run the tests that download programs or build a second system. */
export const downloadingCode: readonly string[] = [
  ...helpers('debian13/layers', 'import/pve-ssh', 'metrics/receivers', 'network/acme-servers'),
  ...helpers('node/ntfy', 'vm/cloud-init-renderers', 'vmware/vcsim'),
  'test/integration/backup/datastore-peer.test.ts',
];

const imports = (file: string, code: readonly string[]) =>
  importedTestCode([file]).some((path) => code.includes(path));

/** Returns true if the file downloads programs, or needs some that the runner does not install. */
export const hasPrerequisites = (file: string): boolean =>
  imports(file, [...downloadingCode, ...helpers('storage/object-store')]);

function wantsCgroup2(file: string): boolean {
  if (controllerFiles.includes(file)) return false;
  if (isInPaths(file, gateCgroup2Paths)) return true;
  // A system that a test boots with systemd mounts cgroup v2 by itself.
  return imports(file, containerCode) && !imports(file, helpers('debian13/system'));
}

export function labelOf({ file, env, system, seesOnlyCgroup2 }: Job): string {
  const details = [
    ...Object.entries(env).map(([name, value]) => `${name}=${value}`),
    ...(system === 'debian13' ? ['Debian 13'] : []),
    ...(seesOnlyCgroup2 ? ['cgroup v2'] : []),
  ];
  return details.length > 0 ? `${file} (${details.join(', ')})` : file;
}

/** Returns the short form of a file. Variables of the caller override its seed. */
export function jobOf(file: string, isGate = false): Job {
  const suite = suiteOf(file);
  if (!suite) throw new Error(`${file} is in no suite`);
  const isSafety = suite.needsRoot && readSource(file).includes(`@module-tag ${safetyTag}`);
  const wantsDebian13 = isGate
    ? suite.name === 'integration'
    : isSafety && isInPaths(file, debian13SafetyPaths);
  const usesDebian13 = wantsDebian13 && debianRelease() !== '13' && !imports(file, downloadingCode);
  const seesOnlyCgroup2 = isGate && suite.name === 'integration' && wantsCgroup2(file);
  const seeds = longForms[file]?.seeds;
  const env = seeds ? { [seeds.variable]: process.env[seeds.variable] ?? String(seeds.short) } : {};
  return { suite, file, env, system: usesDebian13 ? 'debian13' : 'host', seesOnlyCgroup2, isSafety };
}

/** Returns the long runs of a file, with new seeds. Variables in `env` override their lengths and seeds. */
export function longJobsOf(file: string, env = process.env): Job[] {
  const job = jobOf(file);
  const { env: lengths = {}, seeds } = longForms[file] ?? {};
  const long = Object.fromEntries(Object.entries(lengths).map(([name, value]) => [name, env[name] ?? value]));
  if (!seeds) return [{ ...job, env: long }];
  const chosen = env[seeds.variable];
  const values = chosen ? [chosen] : Array.from({ length: seeds.count }, () => String(randomInt(1, 1e6)));
  return values.map((seed) => ({ ...job, env: { ...long, [seeds.variable]: seed } }));
}

/** Returns the reason why a job cannot run in this process, if there is one. */
export function obstacleTo({ suite, file, system }: Job): string | undefined {
  if (!suite.needsRoot) return undefined;
  if (process.getuid?.() !== 0) return 'it needs root';
  const isInside = system === 'debian13' || process.env.RYOKAN_IN_DEBIAN13 === '1';
  return isInside && imports(file, helpers('debian13/system'))
    ? 'it starts its own Debian 13 system; run it without debian13'
    : undefined;
}

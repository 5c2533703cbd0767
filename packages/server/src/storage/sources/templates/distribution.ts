/**
 * Plans the build of a template for a distribution. The code is pure, so that tests can check the debootstrap
 * arguments.
 */
import { ParameterError } from '@ryokan/api/errors.ts';
import { type AnyText, msg } from '@ryokan/api/text.ts';

export type Distribution = 'debian' | 'ubuntu';

export interface BuildParams {
  readonly storage: string;
  readonly distribution: Distribution;
  readonly suite?: string;
  readonly arch?: string;
  readonly mirror?: string;
  readonly filename?: string;
}

/** Properties of the node, used as defaults for parameters that the caller omits. */
export interface BuildHost {
  /** `id` and `codename` are ID and VERSION_CODENAME from os-release(5). */
  readonly id: string;
  readonly codename: string;
  /** Debian name of the node's architecture. */
  readonly arch: string;
  /** Names of the suites that debootstrap knows. */
  readonly suites: ReadonlySet<string>;
  /** Mirror that the node's apt uses, or undefined if unknown. */
  readonly mirror?: string | undefined;
}

export interface BuildPlan {
  readonly distribution: Distribution;
  readonly suite: string;
  readonly arch: string;
  readonly mirror: string;
  /** Public keys of the archive. Packages that are not signed by one of them are rejected. */
  readonly keyring: string;
  /** Debian package that provides the keyring. */
  readonly keyringPackage: string;
  readonly filename: string;
  /** Lines of the template's sources.list. */
  readonly sources: readonly string[];
  readonly arguments: (root: string) => string[];
}

interface Archive {
  readonly suite: string;
  readonly mirror: string;
  /** Mirror for architectures other than x86. */
  readonly otherMirror: string;
  readonly keyring: string;
  readonly keyringPackage: string;
  readonly components: string;
  /** debootstrap script to use for a suite that the installed debootstrap does not know. */
  readonly script: string;
  readonly packages: readonly string[];
  readonly updates: (mirror: string, suite: string) => readonly (readonly [mirror: string, suite: string])[];
}

/** Packages for an interactive system, in addition to those that the distribution marks as required. */
const commonPackages = [
  ...['systemd-sysv', 'dbus', 'iproute2', 'iputils-ping', 'netbase', 'tzdata', 'procps', 'less', 'nano'],
  ...['ca-certificates', 'openssh-server', 'cron'],
];

/**
 * Tools of a standard installation, which guides and scripts take for granted. Left out are those for hardware and
 * mail, and libpam-systemd, which delays each login in a container without nesting.
 */
const standardPackages = [
  ...[
    'locales',
    'wget',
    'curl',
    'apt-utils',
    'whiptail',
    'logrotate',
    'vim-tiny',
    'bash-completion',
    'man-db',
  ],
  ...[
    'manpages',
    'bzip2',
    'xz-utils',
    'cpio',
    'file',
    'lsof',
    'pciutils',
    'nftables',
    'traceroute',
    'bind9-host',
  ],
  ...['gettext-base', 'ncurses-term', 'perl', 'python3'],
];

const pcArchitectures = ['amd64', 'i386'];

const archives: Readonly<Record<Distribution, Archive>> = {
  debian: {
    suite: 'trixie',
    mirror: 'http://deb.debian.org/debian',
    otherMirror: 'http://deb.debian.org/debian',
    keyring: '/usr/share/keyrings/debian-archive-keyring.gpg',
    keyringPackage: 'debian-archive-keyring',
    components: 'main',
    script: 'sid',
    packages: [...commonPackages, ...standardPackages, 'ifupdown', 'isc-dhcp-client'],
    updates: (mirror, suite) =>
      /^(sid|unstable|testing|stable|oldstable)$/.test(suite)
        ? []
        : [
            [mirror, `${suite}-updates`],
            ['http://security.debian.org/debian-security', `${suite}-security`],
          ],
  },
  ubuntu: {
    suite: 'noble',
    mirror: 'http://archive.ubuntu.com/ubuntu',
    otherMirror: 'http://ports.ubuntu.com/ubuntu-ports',
    keyring: '/usr/share/keyrings/ubuntu-archive-keyring.gpg',
    keyringPackage: 'ubuntu-keyring',
    components: 'main,universe',
    script: 'gutsy',
    packages: [...commonPackages, 'locales', 'wget', 'systemd-resolved'],
    updates: (mirror, suite) => [
      [mirror, `${suite}-updates`],
      [mirror, `${suite}-security`],
    ],
  },
};

/**
 * For each node architecture, the architectures whose programs the node can execute. The build must be able
 * to run the package scripts.
 */
const runnable: Readonly<Record<string, readonly string[]>> = {
  amd64: ['amd64', 'i386'],
  arm64: ['arm64', 'armhf'],
};

/**
 * Resolves all build parameters without downloading anything. `today` is the date as YYYYMMDD, used in the
 * file name.
 */
export function planBuild(params: BuildParams, host: BuildHost, today: string): BuildPlan {
  const { distribution } = params;
  const archive = archives[distribution];
  const own = host.id === distribution;
  const suite = params.suite ?? (own ? host.codename : archive.suite);
  const arch = params.arch ?? host.arch;
  assertRunnableArch(arch, host.arch);
  const defaultMirror = pcArchitectures.includes(arch) ? archive.mirror : archive.otherMirror;
  const mirror = (params.mirror ?? (own ? host.mirror : undefined) ?? defaultMirror).replace(
    /(?<!\/)\/+$/,
    '',
  );
  const components = archive.components.replaceAll(',', ' ');
  const sources = [[mirror, suite] as const, ...archive.updates(mirror, suite)];
  return {
    distribution,
    suite,
    arch,
    mirror,
    keyring: archive.keyring,
    keyringPackage: archive.keyringPackage,
    filename: params.filename ?? `${distribution}-${suite}_${today}_${arch}.tar.zst`,
    sources: sources.map(([from, name]) => `deb ${from} ${name} ${components}`),
    arguments: (root) => [
      ...['--variant=minbase', '--merged-usr', '--force-check-gpg', `--keyring=${archive.keyring}`],
      ...[`--arch=${arch}`, `--components=${archive.components}`],
      `--include=${packagesOf(archive, suite).join(',')}`,
      ...[suite, root, mirror],
      ...(host.suites.has(suite) ? [] : [archive.script]),
    ],
  };
}

/** Returns the packages to install. Before Ubuntu 22.10, the resolver is part of the systemd package. */
function packagesOf({ packages }: Archive, suite: string): readonly string[] {
  const inSystemd = ['bionic', 'focal', 'jammy'].includes(suite);
  return inSystemd ? packages.filter((name) => name !== 'systemd-resolved') : packages;
}

function assertRunnableArch(arch: string, own: string): void {
  const possible = runnable[own] ?? [own];
  if (possible.includes(arch)) return;
  throw new ParameterError({
    arch: msg`[templates.foreignArch] this node cannot build templates for ${arch}, only for ${possible.join(' and ')}. Use another node`,
  });
}

/**
 * Estimates the progress of debootstrap from its output. The message formats are defined in the debootstrap
 * sources.
 */
export class BuildProgress {
  private fetched = 0;
  private handled = 0;

  /**
   * Returns the progress from 0 to 1 and the current phase, or undefined if the line does not indicate
   * progress.
   */
  parseLine(line: string): { readonly fraction: number; readonly note: AnyText } | undefined {
    const [, verb] = /^I: (Retrieving|Validating|Extracting|Unpacking|Configuring) [a-z0-9]/.exec(line) ?? [];
    if (verb === undefined) return undefined;
    if (verb === 'Retrieving') {
      this.fetched += 1;
      return {
        fraction: 0.4 * (1 - 100 / (100 + this.fetched)),
        note: msg`[templates.fetchingPackages] downloading packages`,
      };
    }
    if (verb === 'Validating') return undefined;
    // Each package is unpacked once and configured once. Required packages are also extracted first.
    this.handled += 1;
    const all = Math.max(1, this.fetched * 2.5);
    return {
      fraction: 0.4 + 0.5 * Math.min(1, this.handled / all),
      note: msg`[templates.installingPackages] installing packages`,
    };
  }
}

/** Returns an actionable error message based on the last error that debootstrap printed. */
export function buildFailure(plan: BuildPlan, lines: readonly string[]): AnyText {
  const errors = lines.filter((line) => /^[EW]: /.test(line)).map((line) => line.slice(3));
  const last = errors.at(-1) ?? lines.at(-1) ?? 'no output';
  if (/Failed getting release file/i.test(last))
    return msg`[templates.noSuite] the mirror ${plan.mirror} does not respond or has no suite '${plan.suite}'. Check that the node can reach ${plan.mirror}/dists/${plan.suite}/, or specify another mirror or suite`;
  if (/Invalid Release (file|signature)|signed by unknown key|Release signature/i.test(last))
    return msg`[templates.unsignedSuite] the suite '${plan.suite}' of ${plan.mirror} is not signed by a key of ${plan.keyring}. Update the package ${plan.keyringPackage}, or specify another mirror`;
  if (/Couldn't find these debs|No such package/i.test(last))
    return msg`[templates.missingPackages] the suite '${plan.suite}' of ${plan.mirror} does not have these packages: ${last}`;
  return `debootstrap: ${last}`;
}

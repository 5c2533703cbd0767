/** Parses the pending updates that a guest reports. A line such as `@apt` begins each section. The text is untrusted. */
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';

export interface PendingPackages {
  readonly count: number;
  /** Absent if the distribution does not mark security updates. */
  readonly security?: number;
  /** Updates that apt keeps back, because they are on hold or would remove a package. `count` omits them. */
  readonly held: number;
  /** The security updates among `held`, and at most `maxNames` names. Absent if apt has named none. */
  readonly heldSecurity?: number;
  readonly heldNames?: string[];
  readonly needsReboot: boolean;
  /** An upgrade has left packages unconfigured. */
  readonly isHalfInstalled?: true;
  /** At most `maxNames`, the security updates first. */
  readonly names: string[];
}

interface Listed {
  readonly all: readonly string[];
  readonly security?: readonly string[] | undefined;
  readonly held?: number;
  readonly isHalfInstalled?: boolean;
}

type Sections = ReadonlyMap<string, readonly string[]>;

export const maxNames = 50;
/** No genuine line is longer, and the patterns below then take bounded time. */
const maxLineLength = 1000;

const namesIn = (lines: readonly string[], pattern: RegExp): string[] =>
  lines.flatMap((line) => pattern.exec(line)?.[1] ?? []);

function listedByApt(lines: readonly string[]): Listed {
  const unpacked = new Set(namesIn(lines, /^Inst (\S+)/));
  // An interrupted upgrade leaves packages that only need to be configured.
  const unconfigured = namesIn(lines, /^Conf (\S+)/).filter((name) => !unpacked.has(name));
  return {
    // A new dependency has no present version in brackets.
    all: [...namesIn(lines, /^Inst (\S+) \[/), ...unconfigured],
    security: namesIn(lines, /^Inst (\S+) \[\S+ \(\S+ [^)]*security/i),
    isHalfInstalled: unconfigured.length > 0,
    held: Number(namesIn(lines, / and (\d{1,6}) not upgraded/)[0] ?? 0),
  };
}

function listedByDnf(lines: readonly string[]): string[] {
  const end = lines.findIndex((line) => /^Obsoleting packages/i.test(line));
  // dnf wraps the line of a long name, so a line may hold only the name.
  return namesIn(end < 0 ? lines : lines.slice(0, end), /^(\S+)\.\w+(?: +\S+ +\S+)? *$/);
}

function listedIn(sections: Sections): Listed | undefined {
  const [apt, dnf, apk, security] = ['apt', 'dnf', 'apk', 'security'].map((name) => sections.get(name));
  if (apt?.some((line) => / not upgraded/.test(line))) return listedByApt(apt);
  if (dnf) return { all: listedByDnf(dnf), security: security && listedByDnf(security) };
  return apk && { all: namesIn(apk, /^\( *\d+\/\d+\) (?:Upgrading|Replacing) (\S+)/) };
}

function sectionsOf(report: string): Sections {
  const sections = new Map<string, string[]>();
  let current: string[] = [];
  for (const line of report.split('\n')) {
    if (/^@(?:apt|upgradable|dnf|apk|security|reboot|end)$/.test(line)) {
      current = [];
      sections.set(line.slice(1), current);
    } else current.push(line.slice(0, maxLineLength));
  }
  return sections;
}

const validNames = (names: ReadonlySet<string>): string[] =>
  [...names].filter((name) => /^\w[\w.+:-]{0,79}$/.test(name)).slice(0, maxNames);

/** `upgradable` is the output of `apt list`, which also has the packages that the upgrade installs. */
function heldPackages(upgradable: readonly string[], planned: ReadonlySet<string>) {
  const installs = new Set([...planned].map((name) => name.split(':')[0]));
  const heldOf = (pattern: RegExp) => new Set(namesIn(upgradable, pattern)).difference(installs);
  const [all, security] = [heldOf(/^([^\s/]+)\//), heldOf(/^([^\s/]+)\/\S*security/i)];
  return all.size > 0 && { heldSecurity: security.size, heldNames: validNames(security.union(all)) };
}

/** Throws unless the report is complete, so that a damaged one never reads as "no updates". */
export function parseReport(report: string): PendingPackages {
  const sections = sectionsOf(report);
  const listed = sections.has('end') ? listedIn(sections) : undefined;
  if (!listed)
    throw new RyokanError(
      'failed',
      msg`[patch.badReport] the guest has not returned a valid list of updates`,
    );
  const all = new Set(listed.all);
  const security = new Set(listed.security).intersection(all);
  return {
    count: all.size,
    ...(listed.security || all.size === 0 ? { security: security.size } : {}),
    held: listed.held ?? 0,
    ...heldPackages(sections.get('upgradable') ?? [], all),
    needsReboot: sections.has('reboot'),
    ...(listed.isHalfInstalled && { isHalfInstalled: true }),
    names: validNames(security.union(all)),
  };
}

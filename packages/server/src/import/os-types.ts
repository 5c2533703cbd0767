/**
 * Maps the OS identifiers of other platforms to `ostype`. Sources: guest identifiers of the vSphere API, OS
 * types of VirtualBox, and values of CIM_OperatingSystem.OSType (DMTF).
 */
import type { QemuConfig } from '@ryokan/api/schema/qemu-config.ts';

export type OsType = NonNullable<QemuConfig['ostype']>;

/** OS information found in a descriptor. */
export interface OsHints {
  /** vSphere guest identifier, such as `ubuntu64Guest`. */
  readonly vmware?: string | undefined;
  /** VirtualBox OS type, such as `Windows10_64`. */
  readonly virtualBox?: string | undefined;
  /** Value of CIM_OperatingSystem.OSType. */
  readonly cim?: number | undefined;
  /** Human-readable name, such as `Microsoft Windows Server 2019 (64-bit)`. */
  readonly description?: string | undefined;
  /** The name that the guest itself has reported to VMware, such as `Rocky Linux 10.0 (Red Quartz)`. */
  readonly reported?: string | undefined;
}

/** Patterns matched against the lowercased hint with spaces and punctuation removed. The first match wins. */
const byText: readonly (readonly [RegExp, OsType])[] = [
  [/windows(95|98|me|3x|31|nt)|win(95|98|me|31|nt)/, 'other'],
  // In vSphere, "Next" means the following version: 2019srvNext is Server 2022, and 2022srvNext is Server
  // 2025.
  [/windows(2019srvnext|2022|2025|11|12)|windowsserver(2022|2025)/, 'win11'],
  [/windows(9|10|2016|2019)|windowsserver(2016|2019|10)/, 'win10'],
  [/windows(8|2012)|windowsserver(8|2012)/, 'win8'],
  [/windows(7|2008r2)|windowsserver2008r2/, 'win7'],
  [/windows2008|windowsserver2008/, 'w2k8'],
  [/winlonghorn|windowslonghorn|vista/, 'wvista'],
  [/winnet|windows2003|windowsserver2003/, 'w2k3'],
  [/winxp|windowsxp/, 'wxp'],
  [/win2000|windows2000/, 'w2k'],
  // Assume that an unknown Windows version is a recent one.
  [/windowsserver|windows\d|windowsclient|^windows/, 'win11'],
  [/solaris|opensolaris|illumos/, 'solaris'],
  [/24xlinux|linux24|rhel[23](64)?guest|rhel[23]guest/, 'l24'],
  [
    /linux|ubuntu|debian|rhel|redhat|centos|fedora|suse|sles|oracle|rocky|alma|photon|amazon|arch|gentoo|mandr|coreos|crxpod|turbo|asianux/,
    'l26',
  ],
];

/** CIM_OperatingSystem.OSType values for each `ostype`. */
const byCim: Readonly<Partial<Record<OsType, readonly number[]>>> = {
  w2k: [58],
  wxp: [67, 71, 72, 75],
  w2k3: [69, 70],
  wvista: [73, 74],
  w2k8: [76, 77],
  win7: [103, 105],
  win8: [112, 113, 114, 115],
  solaris: [29, 30, 81],
  l24: [97, 98],
  l26: [36, 79, 80, ...range(82, 85), ...range(86, 96), 99, 100, 101, ...range(106, 109)],
};

function range(first: number, last: number): number[] {
  return Array.from({ length: last - first + 1 }, (_, index) => first + index);
}

/** Returns the `ostype` for the hints, or undefined if no hint is recognized. */
export function recognizeOs(hints: OsHints): OsType | undefined {
  for (const text of [hints.vmware, hints.virtualBox, hints.description, hints.reported]) {
    const plain = text?.toLowerCase().replace(/[^a-z0-9]/g, '');
    // Skip BSDs and similar systems, whose names could otherwise match a Linux pattern.
    if (plain === undefined || plain === '' || /bsd|darwin|macos|dos$|os2|netware/.test(plain)) continue;
    const found = byText.find(([pattern]) => pattern.test(plain));
    if (found) return found[1];
  }
  const { cim } = hints;
  if (cim === undefined) return undefined;
  return (Object.keys(byCim) as OsType[]).find((type) => byCim[type]?.includes(cim));
}

const enterpriseLinux =
  /(?:rhel|red ?hat(?: enterprise linux)?|centos(?: stream)?|rocky|alma|oracle)(?: ?linux)?(?: server| kitten)?(?: release)?[ _-]?(\d{1,2})(?!\d)/i;

/** Returns the major version of Red Hat Enterprise Linux or one of its rebuilds, or undefined for any other system. */
export function enterpriseLinuxVersion({
  reported,
  vmware,
  virtualBox,
  description,
}: OsHints): number | undefined {
  // VMware's identifiers have no version for some rebuilds, and older hosts offer none for a new release.
  const versions = (reported ? [reported] : [vmware, virtualBox, description])
    .map((text) => Number(enterpriseLinux.exec(text ?? '')?.[1]))
    // In `centos64Guest` and `RedHat_64`, the number is the word size.
    .filter((version) => version < 32);
  return versions.length > 0 ? Math.max(...versions) : undefined;
}

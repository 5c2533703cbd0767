/** Platform labs prove code that needs a real kernel, boot or third-party program. They are due when it changes. */
import { writeFileSync } from 'node:fs';
import { readTextIfPresent } from '@ryokan/server/host/files.ts';
import { inProject } from '../checkout.ts';
import { changedSince, git, uncommittedChanges } from './changed.ts';
import { isTestFile, labRecordFile } from './source-tree.ts';
import { isInPaths } from './suites.ts';
import { testFiles } from './tiers.ts';

/** Raising this makes every lab due. */
const debianRelease = '13';

const server = (names: string) => names.split(' ').map((name) => `packages/server/src/${name}`);
const labs = (names: string) => testFiles('test/lab', names);
const installer = ['packages/installer/', 'packaging/iso/', 'scripts/iso/'];

/** Test files, and the paths that only they prove. A lab is also due when its own file changes. */
export const provenPaths: readonly (readonly [files: readonly string[], paths: readonly string[]])[] = [
  [testFiles('test/ceph', 'daemons debian13 osd pools safety setup startup upgrade'), server('ceph/')],
  [labs('debian-machine-ceph'), server('ceph/osd/')],
  [labs('cephfs-kernel'), server('storage/tools/ceph.ts')],
  [labs('active-directory'), server('access/realms/directory/')],
  [labs('ansible terraform terraform-sdn'), ['packages/api/src/methods/']],
  [labs('backup-browser backup-hung-fleecing'), server('backup/')],
  [labs('debian-guest'), server('guests/qemu/cloud-init/')],
  [labs('freeze-limit'), server('guests/qemu/agent/')],
  [labs('launch-debian'), server('launch/')],
  [labs('container-debian container-flow'), server('guests/lxc/setup/ guests/lxc/template/')],
  [labs('kvm-machine'), server('guests/lxc/limits.ts guests/lxc/lxc-config.ts host/process/cgroup.ts')],
  [labs('kvm-machine'), server('host/hardware/')],
  [labs('cluster-update'), server('node/updates/')],
  [labs('disk-replacement'), server('storage/disks/')],
  [labs('host-network'), server('network/host/')],
  [labs('sdn'), server('network/sdn/compiler/ network/sdn/routing/')],
  [labs('late-writes'), ['packages/guard/']],
  [labs('journal'), server('node/logs/')],
  [labs('node-system'), server('node/system/ node/power.ts')],
  [labs('opentelemetry'), server('metrics/exporters/')],
  [labs('manual'), ['docs/guide/']],
  [labs('installation-methods'), ['package.json', 'scripts/npm-prepare.mjs']],
  [labs('san'), server('storage/san/ node/san/')],
  [labs('storage-backends storage-copies'), server('storage/drivers/zfspool.ts storage/tools/zfs.ts')],
  [
    labs('storage-backends storage-copies storage-lvm-chain'),
    server('storage/drivers/lvm/ storage/tools/lvm.ts'),
  ],
  [labs('storage-network'), server('storage/drivers/network/ storage/drivers/iscsi.ts')],
  [labs('installer/interactive installer/layouts installer/serial'), installer],
  [labs('installer/release'), [...installer, 'packaging/', 'scripts/package/', 'scripts/release/']],
];

/** Each line has a lab, the Debian release and the commit with which it passed. */
const readRecord = (): string[] =>
  (readTextIfPresent(inProject(labRecordFile)) ?? '').split('\n').filter(Boolean);

/** Returns the labs among `files` that have to run before a release. */
export async function dueLabs(
  files: readonly string[],
  record = readRecord(),
  changesOf = changedSince,
): Promise<string[]> {
  const changes = new Map<string, string[] | undefined>();
  const due: string[] = [];
  for (const file of files) {
    const [, release, commit] = record.find((line) => line.startsWith(`${file} `))?.split(' ') ?? [];
    // A commit that this clone lacks proves nothing.
    if (commit && !changes.has(commit)) changes.set(commit, await changesOf(commit).catch(() => undefined));
    const changed = commit && release === debianRelease ? changes.get(commit) : undefined;
    const paths = provenPaths.flatMap(([labFiles, proven]) => (labFiles.includes(file) ? proven : []));
    const matters = (path: string) => path === file || (isInPaths(path, paths) && !isTestFile(path));
    if (!changed || changed.some(matters)) due.push(file);
  }
  return due;
}

/** Returns the commit that a lab would test, or undefined if the checkout differs from it. */
export async function testedCommit(): Promise<string | undefined> {
  const changes = (await uncommittedChanges()).filter((line) => !line.endsWith(labRecordFile));
  return changes.length > 0 ? undefined : (await git('rev-parse', '--short=12', 'HEAD'))[0]?.trim();
}

export function recordLab(file: string, commit: string): void {
  const others = readRecord().filter((line) => !line.startsWith(`${file} `));
  const lines = [...others, `${file} ${debianRelease} ${commit}`].sort();
  writeFileSync(inProject(labRecordFile), `${lines.join('\n')}\n`);
}

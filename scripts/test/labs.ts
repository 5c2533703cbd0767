/** Platform labs prove code that needs a real kernel, boot or third-party program. They are due when it changes. */
import { writeFileSync } from 'node:fs';
import { readTextIfPresent } from '@ryokan/server/host/files.ts';
import { inProject } from '../checkout.ts';
import { changedSince, git, uncommittedChanges } from './changed.ts';
import { isTestFile, labRecordFile } from './source-tree.ts';
import { isInPaths } from './suites.ts';
import type { FileResult } from './test-results.ts';
import { testFiles } from './tiers.ts';

/** Raising this makes every lab due. */
const debianRelease = '13';

const server = (names: string) => names.split(' ').map((name) => `packages/server/src/${name}`);
const labs = (names: string) => testFiles('test/lab', names);
const support = (names: string) => names.split(' ').map((name) => `test/support/${name}`);
const inside = (names: string) => testFiles('test/lab/inside', names);
const installer = ['packages/installer/', 'packaging/iso/', 'scripts/iso/', ...support('installer/')];

/** Test files, the paths that only they prove, and their tests in other files. A lab is also due when its own file changes. */
export const provenPaths: readonly (readonly [files: readonly string[], paths: readonly string[]])[] = [
  [testFiles('test/ceph', 'daemons debian13 osd pools safety setup startup upgrade'), server('ceph/')],
  [labs('debian-machine-ceph'), server('ceph/osd/')],
  [labs('cephfs-kernel'), server('storage/tools/ceph.ts storage/drivers/network/cephfs-mount.ts')],
  [labs('cephfs-kernel'), inside('cephfs-kernel')],
  [labs('active-directory'), server('access/realms/directory/')],
  [labs('ansible packer terraform terraform-sdn'), ['packages/api/src/methods/']],
  [labs('packer'), server('launch/builders/tiny-files.ts')],
  [labs('checkmk'), [...server('backup/core/monitored-lines.ts'), ...support('clients/checkmk_backups.py')]],
  [labs('backup-browser backup-hung-fleecing'), server('backup/')],
  [labs('debian-guest'), server('guests/qemu/cloud-init/ guests/qemu/agent/')],
  [labs('debian-guest'), support('vm/agent-checks.ts vm/backup-checks.ts')],
  [labs('freeze-limit'), server('guests/qemu/agent/')],
  [labs('launch-debian'), server('launch/')],
  [labs('image-build'), server('launch/builders/ launch/images/build.ts')],
  [labs('container-debian container-flow'), server('guests/lxc/setup/ guests/lxc/template/')],
  [labs('kvm-machine'), server('guests/lxc/limits.ts guests/lxc/lxc-config.ts host/process/cgroup.ts')],
  [
    labs('kvm-machine'),
    server('host/hardware/ guests/lxc/cgroup.ts guests/lxc/features.ts storage/drivers/rbd-mappings.ts'),
  ],
  [labs('kvm-machine'), server('guests/qemu/resources/device-watch.ts')],
  [labs('kvm-machine'), ['packaging/ryokan-guests.service', ...support('lab/kvm/')]],
  [
    labs('container-docker'),
    [
      ...server(
        'guests/lxc/lxc-config.ts guests/lxc/seccomp.ts launch/builders/docker.ts launch/stack/engine-files.ts',
      ),
      ...support('lab/docker/'),
    ],
  ],
  [labs('stack-apparmor'), server('guests/lxc/lxc-config.ts launch/builders/docker.ts')],
  [labs('cluster-update'), server('procedures/updates/')],
  [labs('disk-replacement kernel-trial'), ['test/lab/inside/small-system.ts']],
  [labs('kernel-trial'), ['packaging/kernel-trial/', ...inside('kernel-trial'), ...support('lab/mirror/')]],
  [
    labs('disk-replacement'),
    [...server('storage/hardware/disks/'), ...inside('disk-replacement'), ...support('lab/mirror/')],
  ],
  [
    labs('host-network'),
    server('network/host/ network/open-vswitch.ts network/tap.ts network/vlan-bridge.ts'),
  ],
  [labs('host-network'), inside('host-network network-managers')],
  [
    labs('sdn'),
    [...server('network/sdn/compiler/ network/sdn/routing/ network/sdn/runtime/'), ...support('lab/sdn/')],
  ],
  [labs('ceph-vms'), server('storage/tools/guest-disk-rules.ts guests/qemu/confinement/keyless-source.ts')],
  [labs('late-writes'), ['packages/guard/']],
  [labs('ceph-failover nfs-failover san-failover'), support('lab/fencing/')],
  [labs('ceph-failover san-failover'), server('guests/core/storage-fencing.ts guests/due-fences.ts')],
  [
    labs('ceph-failover san-failover'),
    server('guests/core/ha-start.ts storage/core/activation/fence-gate.ts'),
  ],
  [
    labs('ceph-failover ceph-vms'),
    server('storage/drivers/rbd-clients.ts storage/drivers/rbd-mappings.ts storage/tools/rbd-sysfs.ts'),
  ],
  [
    labs('san-failover'),
    server('ha/runtime/reservation-keeper.ts procedures/san/test-reservations.ts storage/hardware/san/'),
  ],
  [labs('nfs-failover'), server('ha/runtime/fence-method.ts storage/tools/nfs/')],
  [labs('journal'), server('node/logs/')],
  [labs('node-system'), server('node/system/ node/power.ts')],
  [labs('opentelemetry'), server('metrics/exporters/')],
  [labs('manual'), ['docs/guide/']],
  [labs('installation-methods'), ['package.json', 'scripts/npm-prepare.mjs']],
  [labs('san'), server('storage/hardware/san/ procedures/san/')],
  [labs('san'), server('storage/drivers/iscsi.ts storage/drivers/luns.ts storage/drivers/nvmeof.ts')],
  [labs('san'), ['packaging/ryokan-san.service', ...inside('san'), ...support('lab/san/')]],
  [labs('storage-backends'), inside('adopt-zfs')],
  [labs('storage-backends storage-copies storage-lvm-chain storage-network'), inside('storage-drivers')],
  [
    labs('storage-backends storage-copies'),
    server('storage/drivers/zfs-mounts.ts storage/drivers/zfs-streams.ts'),
  ],
  [labs('storage-backends storage-copies'), server('storage/drivers/zfspool.ts storage/tools/zfs.ts')],
  [
    labs('storage-backends storage-copies storage-lvm-chain'),
    server('storage/drivers/lvm/ storage/drivers/block-base.ts storage/tools/lvm.ts'),
  ],
  [labs('storage-network'), server('storage/drivers/network/ storage/drivers/iscsi.ts')],
  [labs('storage-network'), [...server('storage/images/sparse-copy.ts'), ...inside('smb-links')]],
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
    const matters = (path: string) =>
      [file, ...paths].includes(path) || (isInPaths(path, paths) && !isTestFile(path));
    if (!changed || changed.some(matters)) due.push(file);
  }
  return due;
}

/** Returns the commit that a lab would test, or undefined if the checkout differs from it. */
export async function testedCommit(): Promise<string | undefined> {
  const changes = (await uncommittedChanges()).filter((line) => !line.endsWith(labRecordFile));
  return changes.length > 0 ? undefined : (await git('rev-parse', '--short=12', 'HEAD'))[0]?.trim();
}

/** A failure removes the lab's line, which makes it due. A run that skipped all tests changes nothing. */
export function recordAfter(
  record: readonly string[],
  file: string,
  commit: string,
  { passed, failed }: FileResult,
): readonly string[] {
  const others = record.filter((line) => !line.startsWith(`${file} `));
  if (failed.length > 0) return others;
  return passed.length > 0 ? [...others, `${file} ${debianRelease} ${commit}`].sort() : record;
}

export function recordLab(file: string, commit: string, result: FileResult): void {
  const lines = recordAfter(readRecord(), file, commit, result);
  writeFileSync(inProject(labRecordFile), `${lines.join('\n')}\n`);
}

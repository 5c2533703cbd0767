/**
 * Moves a mount into another mount namespace and unmounts it there. No Debian tool can do this: mount(8)
 * needs a source path, which does not exist in the target namespace, and umount(8) looks for its own process
 * in the target's /proc. The system calls open_tree(2), setns(2), unshare(2), move_mount(2) and umount2(2)
 * are therefore made from Perl, which is part of every Debian system.
 */
import { arch } from 'node:process';
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { ExecError, run } from '../../../host/process/exec.ts';

export interface MountMove {
  /** PID of a process that sees the mount at `source`. */
  readonly from: number;
  readonly source: string;
  /** PID of a process whose namespace receives the mount at `target`. */
  readonly to: number;
  readonly target: string;
}

/**
 * These system calls were added after the numbering was unified, so their numbers are the same on all
 * architectures.
 */
const openTree = 428;
const moveMount = 429;
const syscallNumbers: Readonly<Record<string, Readonly<Record<'setns' | 'unshare' | 'umount2', number>>>> = {
  x64: { setns: 308, unshare: 272, umount2: 166 },
  arm64: { setns: 268, unshare: 97, umount2: 39 },
};
/** EBUSY, see errno(3). */
const errnoBusy = 16;

/**
 * Perl script that moves a mount into a container. Arguments: the setns and unshare system call numbers, the
 * two PIDs, the source and the target.
 *
 * The script unshares the mount namespace first, because the kernel locks mount restrictions (read-only,
 * nodev, nosuid) only when mounts are copied into a namespace owned by another user namespace. Otherwise, the
 * container's root could lift them (see mount_namespaces(7)). Directories are created as the container's
 * root, so a symlink in the tree cannot reach anything that this user could not already modify.
 */
const moveMountScript = String.raw`
use strict;
my ($setns, $unshare, $from, $to, $source, $target) = @ARGV;
# A text would be handed on as a pointer.
$_ += 0 for ($setns, $unshare);
my ($clone, $cloexec, $recursive, $empty_path, $here) = (1, 0x80000, 0x8000, 4, -100);
my ($new_ns, $new_user) = (0x20000, 0x10000000);
sub namespace { open(my $file, '<', "/proc/$_[0]") or die "the container has ended: $!\n"; $file }
my ($monitor, $container, $users, $own) = map { namespace($_) } ("$from/ns/mnt", "$to/ns/mnt", "$to/ns/user", 'self/ns/user');
sub enter { syscall($setns, fileno($_[0]), $_[1]) == 0 or die "setns: $!\n" }
enter($monitor, $new_ns);
if ((stat $users)[1] != (stat $own)[1]) {
  enter($users, $new_user);
  ($), $>) = ('0 0', 0);
  syscall($unshare, $new_ns) == 0 or die "unshare: $!\n";
}
my $tree = syscall(${openTree}, $here, $source, $clone | $cloexec | $recursive);
die "open_tree $source: $!\n" if $tree < 0;
enter($container, $new_ns);
umask 022;
my $path = '';
for my $name (grep { length } split m{/}, $target) {
  $path .= "/$name";
  next if -d $path;
  mkdir $path or die "the folder $path cannot be made: $!\n";
}
my $none = '';
syscall(${moveMount}, $tree, $none, $here, $target, $empty_path) == 0 or die "move_mount $target: $!\n";
`;

/**
 * Perl script that unmounts a path in a container. Arguments: the setns and umount2 system call numbers, the
 * PID and the path. A symlink in the last path component is not followed.
 */
const unmountScript = String.raw`
use strict;
my ($setns, $umount2, $pid, $path) = @ARGV;
$_ += 0 for ($setns, $umount2);
my ($new_ns, $nofollow) = (0x20000, 8);
open(my $ns, '<', "/proc/$pid/ns/mnt") or die "the container has ended: $!\n";
syscall($setns, fileno($ns), $new_ns) == 0 or die "setns: $!\n";
syscall($umount2, $path, $nofollow) == 0 or do { print STDERR "umount $path: $!\n"; exit($! + 0) };
`;

export async function moveIntoNamespace(move: MountMove): Promise<void> {
  const { from, to, source, target } = move;
  const { setns, unshare } = systemCalls();
  await perl(moveMountScript, [...[setns, unshare, from, to].map(String), source, target], [0]);
}

/** Unmounts a path in the mount namespace of `pid`. Returns false if the mount is busy. */
export async function unmountInNamespace(pid: number, path: string): Promise<boolean> {
  const { setns, umount2 } = systemCalls();
  const code = await perl(unmountScript, [String(setns), String(umount2), String(pid), path], [0, errnoBusy]);
  return code === 0;
}

/** Returns the system call numbers for this architecture. */
export function systemCalls() {
  const known = syscallNumbers[arch];
  if (known) return known;
  throw new RyokanError(
    'unsupported',
    msg('lxc.mountArchUnsupported')`Mount points of a running container cannot be changed on ${arch}.`,
  );
}

async function perl(program: string, args: readonly string[], okCodes: readonly number[]): Promise<number> {
  try {
    const { code } = await run('/usr/bin/perl', ['-e', program, '--', ...args], {
      okCodes,
      timeout: 30_000,
    });
    return code;
  } catch (cause) {
    const reason = cause instanceof ExecError ? cause.stderr.trim() : '';
    throw new RyokanError(
      'failed',
      reason || msg('lxc.mountChangeFailed')`The mount points of the container could not be changed.`,
      { cause },
    );
  }
}

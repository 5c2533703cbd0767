/**
 * The seccomp filter for a sandbox with CAP_SYS_ADMIN. Reading `trusted.*` attributes, and writing these and
 * `security.*` attributes, needs that capability. The filter denies the system calls with which the capability
 * would let a program leave the sandbox or change the node.
 */
import { constants, open } from 'node:fs/promises';
import { constants as os, tmpdir } from 'node:os';

/** System call numbers of x86-64. */
const denied = {
  ioctl: 16,
  syslog: 103,
  pivot_root: 155,
  mount: 165,
  umount2: 166,
  swapon: 167,
  swapoff: 168,
  quotactl: 179,
  keyctl: 250,
  unshare: 272,
  perf_event_open: 298,
  fanotify_init: 300,
  open_by_handle_at: 304,
  setns: 308,
  bpf: 321,
  io_uring_setup: 425,
  open_tree: 428,
  move_mount: 429,
  fsopen: 430,
  fsconfig: 431,
  fsmount: 432,
  fspick: 433,
  mount_setattr: 442,
  quotactl_fd: 443,
};

/** Calls from this number on are denied too: open_tree_attr, all later additions, and the x32 ABI. */
const firstUnknown = 467;

/** Constants from linux/bpf_common.h, linux/seccomp.h, linux/audit.h and asm-generic/fcntl.h. */
const [load, jumpIfEqual, jumpIfAtLeast, result] = [0x20, 0x15, 0x35, 0x06];
const [numberOffset, architectureOffset] = [0, 4];
const [allow, deny] = [0x7fff_0000, 0x0005_0000 | os.errno.ENOSYS];
const x86_64 = 0xc000_003e;
const unnamedFile = 0o20000000 | constants.O_DIRECTORY;

/** Encodes a `struct sock_filter`. `ifTrue` and `ifFalse` are the numbers of instructions to skip. */
function instruction(code: number, value: number, ifTrue = 0, ifFalse = 0): Buffer {
  const bytes = Buffer.of(code, 0, ifTrue, ifFalse, 0, 0, 0, 0);
  bytes.writeUInt32LE(value, 4);
  return bytes;
}

function filter(): Buffer {
  const denyIf = (jump: number, value: number) => [instruction(jump, value, 0, 1), instruction(result, deny)];
  return Buffer.concat([
    instruction(load, architectureOffset),
    instruction(jumpIfEqual, x86_64, 1, 0),
    instruction(result, deny),
    instruction(load, numberOffset),
    ...denyIf(jumpIfAtLeast, firstUnknown),
    ...Object.values(denied).flatMap((number) => denyIf(jumpIfEqual, number)),
    instruction(result, allow),
  ]);
}

/** Calls `work` with a file descriptor from which bubblewrap can read the filter. */
export async function withAdminFilter<T>(work: (file: number) => Promise<T>): Promise<T> {
  const file = await open(tmpdir(), unnamedFile | constants.O_RDWR, 0o600);
  try {
    const bytes = filter();
    await file.write(bytes, 0, bytes.length, 0);
    return await work(file.fd);
  } finally {
    await file.close();
  }
}

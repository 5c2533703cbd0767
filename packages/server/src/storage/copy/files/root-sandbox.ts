/**
 * Sandbox for programs that read or write a container's files, such as tar with an untrusted archive. With bubblewrap, the
 * program sees only that tree and a read-only /usr, with no network and no other processes.
 *
 * For an unprivileged container, the program runs as root of the container's user namespace, so files get the
 * right owners and device nodes cannot be created. For a privileged container, it runs as host root with only
 * the capabilities that unpacking needs. It can then create device nodes but not open them.
 */

import { access } from 'node:fs/promises';
import { dirname } from 'node:path';
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { type RunOptions, type RunResult, run } from '../../../host/process/exec.ts';
import { type IdRange, withUserNamespace } from '../../../host/process/user-namespace.ts';
import { withAdminFilter } from './admin-filter.ts';

export interface RootSandbox {
  /**
   * Host path of the container's root file system. In the sandbox, it is `/rootfs` and the working directory.
   */
  readonly root: string;
  /** PID of a process in whose mount namespace the paths are resolved. Defaults to this process. */
  readonly namespace?: number;
  /** Empty for a privileged container. */
  readonly ids: readonly IdRange[];
  /**
   * Working directory to use instead of `/rootfs`. Needed if only the container's root user can enter the
   * tree.
   */
  readonly folder?: string;
  /** Additional read-only files or directories, as a map from sandbox path to host path. */
  readonly read?: Readonly<Record<string, string>> | undefined;
  /**
   * Address space limit in bytes. It caps the memory that a malicious archive header can make the program
   * allocate. Omit it for Go programs.
   */
  readonly memory?: number;
  /**
   * Gives the program access to the `trusted.*` and `security.*` attributes of a privileged container. See
   * admin-filter.ts.
   */
  readonly allAttributes?: boolean | undefined;
}

/** Capabilities needed to create files of any owner, mode and type without a user namespace. */
const unpackingCapabilities = [
  ...['CAP_CHOWN', 'CAP_DAC_OVERRIDE', 'CAP_DAC_READ_SEARCH', 'CAP_FOWNER'],
  ...['CAP_FSETID', 'CAP_MKNOD', 'CAP_SETFCAP'],
];

const bubblewrap = '/usr/bin/bwrap';

const adminArgs = (filter: number): string[] => ['--cap-add', 'CAP_SYS_ADMIN', '--seccomp', String(filter)];

/**
 * Runs `program`, which must be under /usr, in the sandbox. After an abort, rejects only once all processes
 * have exited. Rejects with ExecError, or with RyokanError if bubblewrap is missing.
 */
export async function runInRoot(
  sandbox: RootSandbox,
  program: string,
  args: readonly string[],
  options: Pick<
    RunOptions,
    'stdin' | 'inputFrom' | 'stdout' | 'onData' | 'onChannel' | 'okCodes' | 'signal' | 'onLine' | 'mustWait'
  > = {},
): Promise<RunResult> {
  await access(bubblewrap).catch((cause: unknown) => {
    const text = msg`[lxc.noBubblewrap] templates are unpacked in a sandbox, which needs bubblewrap: apt install bubblewrap`;
    throw new RyokanError('unsupported', text, { cause });
  });
  const limitArgs = ['--core=0', '--nofile=1024', ...(sandbox.memory ? [`--as=${sandbox.memory}`] : [])];
  const { namespace } = sandbox;
  const mounts = namespace === undefined ? [] : ['nsenter', '--target', String(namespace), '--mount', '--'];
  const fd = options.onChannel ? 4 : 3;
  const start = (enter: readonly string[], files: readonly number[], extra: readonly string[] = []) =>
    run(
      '/usr/bin/prlimit',
      [
        ...limitArgs,
        ...mounts,
        bubblewrap,
        ...bubblewrapArgs(sandbox),
        ...extra,
        '--',
        ...enter,
        program,
        ...args,
      ],
      {
        ...options,
        files,
        waitForExitOnAbort: true,
        // Parent directories that the archive does not list get the usual mode 0755, not a mode derived from
        // the node's stricter umask.
        umask: 0o022,
      },
    );
  if (sandbox.ids.length === 0 && sandbox.allAttributes)
    return withAdminFilter((filter) => start([], [filter], adminArgs(fd)));
  if (sandbox.ids.length === 0) return start([], []);
  // Enter the user namespace only after bubblewrap has set up its mounts as host root, because the
  // container's mapped users cannot access the tree's host path.
  const enter = ['/usr/bin/nsenter', `--user=/proc/self/fd/${fd}`, '--setuid', '0', '--setgid', '0'];
  return withUserNamespace(sandbox.ids, (file) => start(enter, [file]));
}

function bubblewrapArgs({ root, ids, folder = '/rootfs', read = {} }: RootSandbox): string[] {
  return [
    ...['--unshare-ipc', '--unshare-net', '--unshare-pid', '--unshare-uts', '--unshare-cgroup-try'],
    ...['--die-with-parent', '--new-session', '--cap-drop', 'ALL'],
    // With a user namespace, the capabilities come from that namespace.
    ...(ids.length > 0
      ? ['--proc', '/proc']
      : unpackingCapabilities.flatMap((capability) => ['--cap-add', capability])),
    ...['--clearenv', '--setenv', 'PATH', '/usr/bin', '--setenv', 'LC_ALL', 'C.UTF-8'],
    ...['--ro-bind', '/usr', '/usr', '--symlink', 'usr/lib', '/lib', '--symlink', 'usr/lib64', '/lib64'],
    ...['--symlink', 'usr/bin', '/bin'],
    // bubblewrap would create a missing parent directory with a mode that shuts out the container's root user.
    ...Object.keys(read).flatMap((inside) => (dirname(inside) === '/' ? [] : ['--dir', dirname(inside)])),
    ...Object.entries(read).flatMap(([inside, outside]) => ['--ro-bind', outside, inside]),
    ...['--bind', root, '/rootfs', '--remount-ro', '/', '--chdir', folder],
  ];
}

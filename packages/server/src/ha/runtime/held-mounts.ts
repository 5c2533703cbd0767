/** Keeps the NFS hold from delaying a shutdown. */
import type { GuardStatus } from '../../cluster/fencing/guard.ts';
import { readMounts } from '../../host/mount-table.ts';
import { run } from '../../host/process/exec.ts';

const unmountTimeoutMs = 10_000;

/**
 * Fails the pending requests of all NFS mounts and detaches them, if the guard blocks NFS until the power is off. Killed
 * guests could not exit otherwise, and systemd would wait for each mount. Never rejects.
 */
export async function abortHeldMounts(guard: GuardStatus | undefined): Promise<void> {
  if (guard?.phase !== 'stopping' || !guard.holdsNfs) return;
  const mounts = (await readMounts().catch(() => [])).filter(({ type }) => /^nfs4?$/.test(type));
  // The helper umount.nfs and the resolution of the path would both wait for the server.
  const options = ['--force', '--lazy', '--internal-only', '--no-canonicalize'];
  await Promise.allSettled(
    mounts.map(({ point }) => run('umount', [...options, point], { timeout: unmountTimeoutMs })),
  );
}

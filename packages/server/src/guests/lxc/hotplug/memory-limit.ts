/**
 * Safely sets a cgroup v2 memory limit. With v2, the kernel accepts any limit and kills processes until usage
 * fits, whereas v1 rejects a limit that is too low.
 */
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';

const mib = 1024 ** 2;

/**
 * Sets `memory.max` of a cgroup to `bytes`. Throws RyokanError 'state' and changes nothing if the processes
 * use more than that. Page cache does not count, because the kernel reclaims it first.
 */
export function setMemoryLimit(group: string, bytes: number): void {
  const [limit, reclaim] = [join(group, 'memory.max'), join(group, 'memory.high')];
  const used = () => Number(readFileSync(join(group, 'memory.current'), 'utf8'));
  if (used() > bytes) {
    const before = readFileSync(reclaim, 'utf8').trim();
    // Above `memory.high`, the kernel reclaims memory and throttles processes, but does not kill them.
    writeFileSync(reclaim, String(bytes));
    const remaining = used();
    writeFileSync(reclaim, before);
    if (remaining > bytes) {
      const [usedMib, requestedMib] = [Math.ceil(remaining / mib), Math.floor(bytes / mib)];
      throw new RyokanError(
        'state',
        msg`[lxc.memoryInUse] the container uses ${usedMib} MiB of memory; a limit of ${requestedMib} MiB would kill its processes. Stop some of them, or restart the container`,
        { context: { key: 'memory' } },
      );
    }
  }
  writeFileSync(limit, String(bytes));
}

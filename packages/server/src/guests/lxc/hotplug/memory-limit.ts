/**
 * The memory limit of control groups of version 2. The kernel accepts any value there and kills processes until the rest
 * fits; version 1 refuses by itself.
 */
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';

const mib = 1024 ** 2;

/**
 * Sets `memory.max` of a group to `bytes`. Throws RyokanError 'state' and changes nothing when the processes use more than
 * that: cached files do not count, as the kernel first gives up what it can.
 */
export function setMemoryLimit(group: string, bytes: number): void {
  const [limit, reclaim] = [join(group, 'memory.max'), join(group, 'memory.high')];
  const used = () => Number(readFileSync(join(group, 'memory.current'), 'utf8'));
  if (used() > bytes) {
    const before = readFileSync(reclaim, 'utf8').trim();
    // Above this the kernel reclaims memory and slows processes down, but kills none.
    writeFileSync(reclaim, String(bytes));
    const left = used();
    writeFileSync(reclaim, before);
    if (left > bytes) {
      const [now, asked] = [Math.ceil(left / mib), Math.floor(bytes / mib)];
      throw new RyokanError(
        'state',
        msg(
          'lxc.memoryInUse',
        )`The container uses ${now} MiB of memory; a limit of ${asked} MiB would kill its processes. Stop some of them, or restart the container.`,
        { context: { key: 'memory' } },
      );
    }
  }
  writeFileSync(limit, String(bytes));
}

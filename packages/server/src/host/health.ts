/** Health checks for the data folder and the current process. */

import { readableSize } from '@ryokan/api/display/readable-size.ts';
import { msg } from '@ryokan/api/text.ts';
import { refusesWrites } from './hardware/refuses-writes.ts';
import { type Finding, finding, type HealthCheck } from './health-check.ts';
import { lowSpaceBytes, type NodeSpace } from './space-reserve.ts';
import { unexpectedErrors } from './unexpected-errors.ts';

export const diskSpaceCheck = (space: () => NodeSpace, folder: string): HealthCheck => ({
  id: 'disk-space',
  run: () => spaceWarnings(space(), folder),
});

export const dataFolderReadOnlyId = 'data-folder-read-only';

export const dataFolderCheck = (folder: string): HealthCheck => ({
  id: 'data-folder',
  intervalMs: 60_000,
  async run() {
    if (!(await refusesWrites(folder))) return [];
    const text = msg`[health.dataFolderReadOnly] The file system of ${folder} is read-only, so the node cannot run tasks or save changes.`;
    const remedy = msg`[health.storageReadOnlyRemedy] Look for disk errors with 'journalctl -k'. Repair the file system, then mount it read-write.`;
    return [finding(dataFolderReadOnlyId, 'danger', text, { remedy })];
  },
});

export const unexpectedErrorsCheck: HealthCheck = { id: 'unexpected-errors', run: unexpectedWarnings };

function spaceWarnings({ free, onReserve }: NodeSpace, folder: string): Finding[] {
  const remedy = msg`[health.diskSpaceRemedy] To see what takes the space, run 'du -xh --max-depth=2 ${folder}'.`;
  if (onReserve) {
    const text = msg`[node.diskFull] The file system of ${folder} is full (${readableSize(free)} free). Guests whose disks grow are paused, and changes may fail. Delete ISO images, templates or unused disks, or enlarge the file system.`;
    return [finding('disk-full', 'danger', text, { remedy })];
  }
  if (free >= lowSpaceBytes) return [];
  const text = msg`[node.diskNearlyFull] The file system of ${folder} has only ${readableSize(free)} free. Delete ISO images, templates or unused disks, or enlarge the file system.`;
  return [finding('disk-nearly-full', 'warning', text, { remedy })];
}

function unexpectedWarnings(): Finding[] {
  const { count, last } = unexpectedErrors();
  if (!last) return [];
  const text = msg`[node.unexpectedErrors] Unexpected errors since the start of the node: ${count}. The last one: ${last.message} (${last.where}). Each ended only its own operation; the daemon's log has the details.`;
  const remedy = msg`[health.errorsRemedy] Report the error with the daemon's log. A restart of the daemon resets the count.`;
  return [finding('unexpected-errors', 'warning', text, { remedy })];
}

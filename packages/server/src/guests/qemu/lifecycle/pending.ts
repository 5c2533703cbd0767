/** Applies the pending changes of a VM that has stopped. */
import { pendingAtStop } from '../../core/config/pending-at-stop.ts';
import { recordChanges } from '../cloud-init/changes.ts';
import { applyPending, droppedVolumes, referencesVolume } from '../config-change.ts';
import { withoutEnrollRequest } from '../firmware/enroll-keys.ts';
import { isRunning } from './process.ts';

export const vmPending = pendingAtStop({
  type: 'qemu',
  isRunning,
  droppedVolumes,
  referencesVolume,
  applied(file, vmid) {
    const due = recordChanges(file, applyPending(file, undefined, vmid));
    const unenrolled = withoutEnrollRequest(file, due);
    if (!unenrolled) return due;
    // Enrolling certificates writes to the EFI disk, which is left to the next start.
    return {
      ...unenrolled,
      pending: { properties: { efidisk0: due.properties.efidisk0 ?? '' }, delete: {} },
    };
  },
});

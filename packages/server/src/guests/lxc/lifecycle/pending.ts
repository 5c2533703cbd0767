/** Applies the pending changes of a container that has stopped. */
import { pendingAtStop } from '../../core/config/pending-at-stop.ts';
import { applyPending, droppedVolumes, referencesVolume } from '../config-change.ts';
import { isRunning } from './process.ts';

export const containerPending = pendingAtStop({
  type: 'lxc',
  isRunning,
  droppedVolumes,
  referencesVolume,
  applied: (file, vmid) => applyPending(file, undefined, vmid),
});

/** Waits for the LUN below a volume group, which appears only some time after the connection to its array. */
import { join } from 'node:path';
import { deadline } from '../../../util/deadline.ts';
import { waitUntil } from '../../../util/wait-until.ts';
import { isVolumeOf } from './configured.ts';
import { isAllowed } from './multipathd.ts';
import { kernelNameOf, readControllers, readSanDevices, readSessions, stablePathOf } from './topology.ts';

/**
 * LVM ignores the paths of a LUN on multipath's allow-list, so a guest that starts before the multipath device exists
 * would not find its volume group. Another process may also still be logging in. After the timeout, LVM reports what
 * is missing.
 */
export async function waitForBaseLun(volid: string, target: string | undefined, root = '/'): Promise<void> {
  if (![...readSessions(root), ...readControllers(root)].some((one) => one.target === target)) return;
  const isReady = () => {
    const lun = readSanDevices(root).find((candidate) => isVolumeOf(candidate, volid, root));
    if (lun?.multipath === 'map') return kernelNameOf(join(root, stablePathOf(lun))) !== '';
    return lun !== undefined && !isAllowed(lun.wwid, root);
  };
  await waitUntil(isReady, { intervalMs: 200, timeoutMs: deadline(15_000, 'load').ms() });
}

/** Delays the start of guests until Ceph serves their disks. After a power failure, that can take minutes. */
import { msg } from '@ryokan/api/text.ts';
import { quorumLoss } from '../cluster/quorum.ts';
import { isReadyForGuests } from '../storage/core/activation/readiness.ts';
import { isOn } from '../storage/core/config/storage-config.ts';
import type { TaskContext } from '../tasks/task.ts';
import { waitUntil } from '../util/wait-until.ts';
import type { GuestServices } from './core/guest-services.ts';
import { loadGuest } from './guest.ts';

/** The limit applies to all guests of a task together, because the later ones may not need Ceph. */
const maxWaitMs = 10 * 60_000;
const pollMs = 1000;
const otherVolumeKeys = ['hookscript', 'cicustom', 'vmstate'];

/** Returns a function that waits for the Ceph storages of one guest. It also resolves when it gives up. */
export function cephWaiter(
  services: GuestServices,
  task: Pick<TaskContext, 'signal' | 'log'>,
  isCancelled?: () => boolean,
): (vmid: number) => Promise<void> {
  const ready = new Set<string>();
  let remainingMs = maxWaitMs;
  return async (vmid) => {
    const deadline = performance.now() + remainingMs;
    // Without quorum, a guest on a shared storage is refused anyway.
    const mayWait = () => performance.now() < deadline && !quorumLoss(services.paths) && !isCancelled?.();
    for (const storage of cephStoragesOf(services, vmid).filter((name) => !ready.has(name))) {
      let attempts = 0;
      const isSettled = async () => {
        if (!mayWait()) return true;
        if (await isReadyForGuests(services.storage, storage).catch(() => false)) ready.add(storage);
        else if (++attempts === 1)
          task.log(msg`[guest.waitsForCeph] waiting until Ceph serves the storage '${storage}'`);
        return ready.has(storage);
      };
      await waitUntil(isSettled, { intervalMs: pollMs, signal: task.signal });
    }
    remainingMs = deadline - performance.now();
  };
}

function cephStoragesOf(services: GuestServices, vmid: number): string[] {
  try {
    const { config, driver } = loadGuest(services, vmid);
    const { isVolumeKey, unusedKeys } = driver.config;
    // A start applies the pending changes, and also needs ISO images, snippets and saved memory.
    const values = [config.properties, config.pending.properties]
      .flatMap((section) => Object.entries(section))
      .filter(([key]) => (isVolumeKey(key) && !unusedKeys.includes(key)) || otherVolumeKeys.includes(key))
      .flatMap(([, text]) => text.split(',').flatMap((option) => option.split('=')));
    const isUsed = (storage: string) => values.some((value) => value.startsWith(`${storage}:`));
    return services.storage
      .configs()
      .filter(
        ({ storage, type, properties }) =>
          ['rbd', 'cephfs'].includes(type) && isUsed(storage) && !isOn(properties.disable),
      )
      .map(({ storage }) => storage);
  } catch {
    // The start reads the same config and reports the error.
    return [];
  }
}

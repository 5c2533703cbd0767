/** Asks whether this node can start a VM that does not exist yet. */
import { RyokanError, textOf } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import type { ConfigProperties } from '../../guests/core/config/config-file.ts';
import type { GuestServices } from '../../guests/core/guest-services.ts';
import { assertNodeFitsVm } from '../../guests/qemu/lifecycle/node-fitness.ts';
import { nodeFacts } from '../../guests/qemu/lifecycle/start-host.ts';

/** The checks do not depend on the VMID. */
const anyVmid = 100;

/** Covers the CPU level, the number of CPUs and the memory. If the answer is unknown, the start decides. */
export async function assertNodeCanStart(
  services: GuestServices,
  image: string,
  properties: ConfigProperties,
): Promise<void> {
  try {
    await assertNodeFitsVm(services, anyVmid, properties, await nodeFacts({ services }));
  } catch (cause) {
    if (!(cause instanceof RyokanError)) return;
    throw new RyokanError(
      'unsupported',
      msg`[launch.nodeUnfit] this node cannot run such a VM from '${image}': ${textOf(cause)}. Choose another size, image or node`,
      { cause },
    );
  }
}

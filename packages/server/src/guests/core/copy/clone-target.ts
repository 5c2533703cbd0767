/** Checks that a clone can be given to another node, which must reach all of its volumes. */
import { ParameterError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { readMembers } from '../../../cluster/members-document.ts';
import { isForNode, isOn, isShared } from '../../../storage/core/config/storage-config.ts';
import type { ClonePlan, CloneRequest, GuestDriver } from '../driver.ts';
import type { GuestServices } from '../guest-services.ts';
import { storagesIn } from '../owned-volumes.ts';

export function assertCloneTarget(
  services: GuestServices,
  driver: GuestDriver,
  { target, storage }: CloneRequest,
  { properties }: ClonePlan,
): void {
  if (target === undefined || target === 'localhost' || target === services.settings.node) return;
  if (!readMembers(services.store)?.nodes[target])
    throw new ParameterError({ target: msg`[cluster.noSuchNode] no such node '${target}'` });
  const attached = Object.entries(properties).filter(([key]) => !/^unused\d+$/.test(key));
  for (const name of storage === undefined ? storagesIn(Object.fromEntries(attached), driver) : [storage]) {
    const config = services.storage.config(name);
    if (!isShared(config) || !isForNode(config, target) || isOn(config.properties.disable))
      throw new ParameterError({
        target: msg`[guest.cloneTargetStorage] storage '${name}' is not shared with node '${target}'. Create a full clone on a shared storage, or migrate the clone afterward`,
      });
  }
}

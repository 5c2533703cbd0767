/** Starts and disables an imported guest through the API, because it may have moved to another node or into HA. */
import { RyokanError } from '@ryokan/api/errors.ts';
import { haResourceDelete, haResources } from '@ryokan/api/methods/ha/ha.ts';
import { lxcConfigSet, lxcStatusCurrent } from '@ryokan/api/methods/lxc/lxc.ts';
import { qemuConfigSet, qemuStatusCurrent } from '@ryokan/api/methods/qemu/qemu.ts';
import { msg } from '@ryokan/api/text.ts';
import type { ClusterClient } from '../../cluster/rpc/cluster-client.ts';
import type { GuestServices } from '../../guests/core/guest-services.ts';
import { readGuest, requireGuestOwner } from '../../guests/core/guest-store.ts';
import { powerMethods } from '../../guests/power-methods.ts';

/** All methods are idempotent. */
export interface GuestControl {
  isStopped(vmid: number): Promise<boolean>;
  start(vmid: number): Promise<void>;
  setAutostart(vmid: number, isEnabled: boolean): Promise<void>;
  /** Resolves only once the guest is off and nothing can start it. */
  disable(vmid: number, timeoutSeconds: number): Promise<void>;
}

/** Unlike with `migrate`, backup jobs do not wait for this lock, and the recovery of a failed node keeps it. */
const lock = 'rollback';

export function guestControl({ store, settings }: GuestServices, client: ClusterClient): GuestControl {
  const isStopped = async (vmid: number) => {
    const { type, node } = requireGuestOwner(store, vmid);
    const { status } = await (type === 'qemu'
      ? client.get(node, qemuStatusCurrent, { node, vmid })
      : client.get(node, lxcStatusCurrent, { node, vmid }));
    return status === 'stopped';
  };
  const set = (vmid: number, values: { onboot: boolean } | { lock: typeof lock }) => {
    const { type, node } = requireGuestOwner(store, vmid);
    return type === 'qemu'
      ? client.send(node, qemuConfigSet, { node, vmid, ...values })
      : client.send(node, lxcConfigSet, { node, vmid, ...values });
  };
  const setAutostart = async (vmid: number, onboot: boolean) => {
    const { type, node } = requireGuestOwner(store, vmid);
    const { properties } = readGuest(store, type, node, vmid).file;
    if (properties.onboot !== (onboot ? '1' : '0')) await set(vmid, { onboot });
  };
  return {
    isStopped,
    setAutostart,
    async start(vmid) {
      const { type, node } = requireGuestOwner(store, vmid);
      if (await isStopped(vmid))
        await client.waitForTask(await client.send(node, powerMethods[type].start, { node, vmid }));
    },
    async disable(vmid, timeout) {
      for (const { sid } of await client.get(settings.node, haResources, {}))
        if (sid.endsWith(`:${vmid}`)) await client.send(settings.node, haResourceDelete, { sid });
      const { type, node } = requireGuestOwner(store, vmid);
      const guest = { node, vmid };
      const { properties } = readGuest(store, type, node, vmid).file;
      await setAutostart(vmid, false);
      if (!(await isStopped(vmid)))
        await client.waitForTask(
          await client.send(node, powerMethods[type].shutdown, { ...guest, timeout, forceStop: true }),
        );
      if (properties.lock !== lock) await set(vmid, { lock });
      if (!(await isStopped(vmid)))
        throw new RyokanError(
          'state',
          msg`[assistant.copyRuns] guest ${vmid} is still running here, so the source was not started. Stop it, and resume the revert`,
        );
    },
  };
}

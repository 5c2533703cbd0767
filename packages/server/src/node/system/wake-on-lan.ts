/** Wakes another node of the cluster with a magic packet. */
import { RyokanError } from '@ryokan/api/errors.ts';
import { wakeOnLanFields } from '@ryokan/api/methods/node/node-options.ts';
import { parsePropertyString } from '@ryokan/api/schema/property-string.ts';
import { msg } from '@ryokan/api/text.ts';
import { readMembers } from '../../cluster/members-document.ts';
import { nodeOptionsPath } from '../../config-store/documents/datacenter-options.ts';
import { readOptions } from '../../config-store/documents/options-document.ts';
import type { ConfigStore } from '../../config-store/store.ts';
import { sendMagicPacket } from '../../host/native/helper.ts';
import { ExecError } from '../../host/process/exec.ts';

export interface WakeRequest {
  readonly mac: string;
  readonly broadcastAddress: string;
  readonly iface: string | undefined;
}

function optionOf(store: ConfigStore, node: string) {
  const text = readOptions(store, nodeOptionsPath(node)).options.wakeonlan;
  return text === undefined ? undefined : parsePropertyString(wakeOnLanFields, text);
}

/** As in Proxmox VE, the MAC address is the target's option, and the interface and address are the sender's. */
export function planWake(store: ConfigStore, sender: string, target: string): WakeRequest {
  if (target === sender)
    throw new RyokanError(
      'state',
      msg`[system.wakeSelf] '${target}' is the local node. Send the request to another node of the cluster`,
    );
  if (!Object.hasOwn(readMembers(store)?.nodes ?? {}, target))
    throw new RyokanError('not-found', msg`[node.missing] node '${target}' does not exist`);
  const mac = optionOf(store, target)?.mac;
  if (mac === undefined)
    throw new RyokanError(
      'state',
      msg`[system.noWakeAddress] No wake on LAN MAC address defined for '${target}'. While that node is running, set it there with 'pvenode config set --wakeonlan MAC'`,
    );
  const own = optionOf(store, sender);
  return {
    mac,
    broadcastAddress: own?.['broadcast-address'] ?? '255.255.255.255',
    iface: own?.['bind-interface'],
  };
}

export async function wake({ mac, broadcastAddress, iface }: WakeRequest): Promise<void> {
  try {
    await sendMagicPacket(mac, broadcastAddress, iface);
  } catch (cause) {
    if (!(cause instanceof ExecError)) throw cause;
    throw new RyokanError(
      'failed',
      msg`[system.wakeFailed] the wake-on-LAN packet could not be sent (${cause.stderr.trim()}). Check bind-interface and broadcast-address in the option wakeonlan of the sending node`,
      { cause },
    );
  }
}

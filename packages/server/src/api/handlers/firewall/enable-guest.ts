/**
 * Enables every level of the firewall that a guest's rules need. It calls the handlers of the single settings, so
 * that their permission checks, hotplug and lockout protection apply. Repeating it completes an interrupted call.
 */
import { RyokanError } from '@ryokan/api/errors.ts';
import type { Method, ParamsOf } from '@ryokan/api/method.ts';
import {
  clusterFirewall,
  type containerFirewall,
  type guestFirewall,
} from '@ryokan/api/methods/firewall/firewall.ts';
import { lxcConfigSet } from '@ryokan/api/methods/lxc/lxc.ts';
import { qemuConfigSet } from '@ryokan/api/methods/qemu/qemu.ts';
import { msg } from '@ryokan/api/text.ts';
import { isInDryRun, skipInDryRun } from '../../../config-store/dry-run.ts';
import { type GuestType, readGuest } from '../../../guests/core/guest-store.ts';
import { affectedByDatacenter, filteredDeviceValues } from '../../../guests/network/firewall-enforcement.ts';
import { applyFirewall } from '../../../network/firewall/guard.ts';
import { guestFirewallStatus } from '../../../network/firewall/guest-status.ts';
import type { DaemonServices } from '../../daemon-services.ts';
import type { Call, HandlerTable } from '../../handler-table.ts';

export function enableGuestFirewallHandler(
  table: HandlerTable,
  services: DaemonServices,
  type: GuestType,
  methods: typeof guestFirewall | typeof containerFirewall,
): void {
  const enable = async ({ node, vmid, datacenter }: ParamsOf<typeof guestFirewall.enable>, call: Call) => {
    const invoke = async ({ id }: Pick<Method, 'id'>, params: Record<string, unknown>) => {
      const entry = table.get(id);
      if (entry?.kind !== 'call') throw new Error(`no handler for ${id}`);
      await (isInDryRun() && entry.plan ? entry.plan : entry.handle)(params, call);
    };
    const { file, digest } = readGuest(services.store, type, node, vmid);
    const needsDatacenter = !guestFirewallStatus(services, vmid).datacenter;
    if (needsDatacenter && !datacenter) throw datacenterOffError(services, vmid, call);
    if (needsDatacenter) call.authorize('/', ['Sys.Modify']);
    const devices = filteredDeviceValues(file);
    // The change with the widest effect comes last, so that it is not made for a guest that turns out to be locked.
    if (Object.keys(devices).length > 0)
      await invoke(type === 'qemu' ? qemuConfigSet : lxcConfigSet, { node, vmid, digest, ...devices });
    await invoke(methods.options.set, { node, vmid, enable: true });
    if (needsDatacenter) await invoke(clusterFirewall.options.set, { enable: 1 });
    if (!skipInDryRun('loads the firewall rules')) await applyFirewall(services);
  };
  table.on(methods.enable, (params, call) => enable(params, call).then(() => null), { plan: enable });
}

function datacenterOffError(services: DaemonServices, vmid: number, call: Call): RyokanError {
  if (!call.can('/', ['Sys.Modify']))
    return new RyokanError(
      'state',
      msg`[firewall.needsAdministrator] the firewall is disabled for the datacenter. Ask an administrator to enable it`,
    );
  const { nodes, guests, hidden } = affectedByDatacenter(services, vmid, call);
  const others = [...guests, ...(hidden > 0 ? [`+${hidden}`] : [])].join(', ') || '-';
  return new RyokanError(
    'state',
    msg`[firewall.needsDatacenter] the firewall is disabled for the datacenter. Enabling it also filters the traffic of nodes (${nodes.join(', ') || '-'}) and of other guests (${others}). To proceed, add --datacenter 1`,
  );
}

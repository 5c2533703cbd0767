/** Enables the forwarding that routed VNets need outside their own bridges, and disables it again after the last one. */
import { rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { readDirOrEmpty, readTextIfPresent } from '../../../host/files.ts';
import type { DataPaths } from '../../../host/paths.ts';
import { routes } from '../../bridge.ts';
import { natBridge, uplinks } from '../../nat-bridge.ts';
import { isForwarding, setForwarding } from '../../nat-rules.ts';
import type { NodePlan } from '../compiler/plan.ts';
import { type Forwarding, forwardingFile } from './forwarding-state.ts';
import { hostInterfaceNames } from './host-facts.ts';

const none: Forwarding = { ipv4: [], ipv6: false };
const ipv6Folder = '/proc/sys/net/ipv6/conf';
const ipv6Setting = (device: string, name: string) =>
  readTextIfPresent(join(ipv6Folder, device, name))?.trim();

/** `guard` loads the rules that keep the node from routing anything else. It runs before forwarding is enabled. */
export async function syncForwarding(
  paths: DataPaths,
  plan: NodePlan,
  guard: (enabled: Forwarding) => Promise<void>,
): Promise<void> {
  const before = forwardingFile.read(paths) ?? none;
  const gateways = plan.vnets.flatMap(({ subnets }) => subnets.flatMap(({ gateway }) => gateway ?? []));
  const wanted = gateways.some((gateway) => !gateway.includes(':'))
    ? [...new Set(await outsideInterfaces(plan))]
    : [];
  const ofNatBridge = natBridge({ paths })?.forwardingEnabled ?? [];
  const isIpv6Off = ipv6Setting('all', 'forwarding') === '0';
  const next: Forwarding = {
    ipv4: wanted.filter(
      (device) => [...before.ipv4, ...ofNatBridge].includes(device) || !isForwarding(device),
    ),
    ipv6: gateways.some((gateway) => gateway.includes(':')) && (before.ipv6 || isIpv6Off),
  };
  const isRouter = isForwarding('all');
  for (const device of before.ipv4)
    if (!isRouter && ![...next.ipv4, ...ofNatBridge].includes(device)) setForwarding(device, false);
  if (before.ipv6 && !next.ipv6) writeFileSync(join(ipv6Folder, 'all/forwarding'), '0');
  if (JSON.stringify(next) === JSON.stringify(none)) rmSync(forwardingFile.path(paths), { force: true });
  else if (JSON.stringify(next) !== JSON.stringify(before)) await forwardingFile.write(paths, next);
  await guard(isRouter ? { ...next, ipv4: [] } : next);
  for (const device of next.ipv4) setForwarding(device, true);
  if (next.ipv6 && isIpv6Off) enableIpv6Forwarding();
}

/** Without a default route, the outside consists of the networks that the node is configured for. */
async function outsideInterfaces(plan: NodePlan): Promise<string[]> {
  const found = await uplinks();
  if (found.length > 0) return found;
  const routed = (await routes()).map(({ device }) => device);
  return hostInterfaceNames().filter(
    (name) => routed.includes(name) && !plan.vnets.some((vnet) => vnet.name === name),
  );
}

/** A router ignores router advertisements unless `accept_ra` is 2, so the node would lose its default route. */
function enableIpv6Forwarding(): void {
  for (const device of readDirOrEmpty(ipv6Folder).filter(
    (name) => !/^(all|default)$|^(tap|veth)\d/.test(name),
  ))
    if (ipv6Setting(device, 'accept_ra') === '1' && ipv6Setting(device, 'forwarding') === '0')
      writeFileSync(join(ipv6Folder, device, 'accept_ra'), '2');
  writeFileSync(join(ipv6Folder, 'all/forwarding'), '1');
}

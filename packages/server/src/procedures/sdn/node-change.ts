/** Works out what an SDN configuration changes on this node, and tries that change. */
import { createHash } from 'node:crypto';
import { existsSync } from 'node:fs';
import { RyokanError, textOf } from '@ryokan/api/errors.ts';
import { isIpv6 } from '@ryokan/api/ip-syntax.ts';
import { type AnyText, joinSentences, msg } from '@ryokan/api/text.ts';
import { addressesOf } from '../../cluster/members-document.ts';
import { readTextIfPresent } from '../../host/files.ts';
import { listOf } from '../../host/health-check.ts';
import { systemFile, writeSystemFile } from '../../host/system-files.ts';
import { applyFirewall } from '../../network/firewall/guard.ts';
import { connectedGuests } from '../../network/host/guest-ports.ts';
import { ifupdown2Setting, otherManager } from '../../network/host/manager.ts';
import { lostTargets } from '../../network/host/trial/reach.ts';
import { isTrialFinished, readTrial, trialFolder, trialSeconds } from '../../network/host/trial/state.ts';
import { assertDraftApplicable, startTrial } from '../../network/host/trial/trial.ts';
import { compileNode, hostConflicts } from '../../network/sdn/compiler/compile.ts';
import type { NodePlan } from '../../network/sdn/compiler/plan.ts';
import { formatStanzas, optionValues } from '../../network/sdn/compiler/stanzas.ts';
import { hostProblems } from '../../network/sdn/config/cluster-rules.ts';
import { formatRunningConfig } from '../../network/sdn/config/documents.ts';
import { describeProblem } from '../../network/sdn/config/problem.ts';
import { readWireguardKeys } from '../../network/sdn/config/wireguard-keys.ts';
import type { RunningConfig } from '../../network/sdn/model.ts';
import { assertRoutingUsable } from '../../network/sdn/routing/apply.ts';
import { type AppliedSdn, readApplied, sdnInterfacesPath } from '../../network/sdn/runtime/applied.ts';
import { brokenDevices, driftedDevices } from '../../network/sdn/runtime/devices.ts';
import {
  foreignInterfaces,
  hostFiles,
  hostInterfaceNames,
  readHostFacts,
  storedStanzas,
} from '../../network/sdn/runtime/host-facts.ts';
import { changesHostLinks } from '../../network/sdn/runtime/host-links.ts';
import { reloadSteps } from '../../network/sdn/runtime/reload.ts';
import { shadowedAddresses } from '../../network/sdn/runtime/shadowed-addresses.ts';
import { stackedInterfaceConflicts } from '../../network/sdn/runtime/stacked-interfaces.ts';
import { plannedSide, reloadInput, storedSide } from '../../network/sdn/runtime/trial.ts';
import { otherMembers } from '../../node/network-change.ts';
import type { Services } from '../../node/services.ts';
import { readHostAddresses } from './host-addresses.ts';

export interface NodeChange {
  readonly old: AppliedSdn;
  readonly next: AppliedSdn;
  readonly conflicts: readonly AnyText[];
  /** False if the node is already in the wanted state. */
  readonly needsTrial: boolean;
}

const nodeAddresses = ({ membership }: Services): string[] =>
  Object.values(membership.members?.nodes ?? {})
    .flatMap(addressesOf)
    .sort();

/** Prefers IPv4, because its tunnels leave a larger MTU. */
function clusterPeers({ membership }: Services): Record<string, string> {
  const members = Object.entries(membership.members?.nodes ?? {});
  const hasAll = (ipv6: boolean) =>
    members.every(([, member]) => addressesOf(member).some((address) => isIpv6(address) === ipv6));
  const overIpv6 = !hasAll(false) && hasAll(true);
  return Object.fromEntries(
    members.flatMap(([node, member]) => {
      const address = addressesOf(member).find((candidate) => isIpv6(candidate) === overIpv6);
      return address ? [[node, address] as const] : [];
    }),
  );
}

export const configDigest = (services: Services, config: RunningConfig): string =>
  createHash('sha256')
    .update(formatRunningConfig(config))
    .update(nodeAddresses(services).join())
    .digest('hex');

export async function planNodeChange(services: Services, config: RunningConfig): Promise<NodeChange> {
  const old = readApplied(services.paths.root);
  const facts = await readHostFacts(services.settings.node, config, old.plan, clusterPeers(services));
  const plan = compileNode(config, {
    ...facts,
    localFrrConfig: readTextIfPresent(systemFile('frr/frr.conf.local')),
    wireguardKeys: readWireguardKeys(services.store),
  });
  const routingFailure = await assertRoutingUsable(services.paths, plan.files).then(() => undefined, textOf);
  const problems = [...hostProblems(config, facts)].map(describeProblem);
  const effect = (of: NodePlan) => JSON.stringify({ ...of, problems: [] });
  const isFileOutdated = plan.interfaces.length > 0 && storedStanzas() !== formatStanzas(plan.interfaces);
  const needsTrial =
    effect(plan) !== effect(old.plan) ||
    isFileOutdated ||
    brokenDevices(plan).length > 0 ||
    (await driftedDevices(plan)).length > 0;
  const foreign = needsTrial ? foreignInterfaces(old.plan, plan) : [];
  return {
    old,
    next: {
      version: config.version,
      digest: configDigest(services, config),
      nodeAddresses: nodeAddresses(services),
      hostAddresses: readHostAddresses(services.store, services.membership.members?.nodes),
      plan,
    },
    conflicts: [
      ...(problems.length > 0 ? problems : hostConflicts(plan, facts)),
      ...(needsTrial ? await shadowedAddresses(config, facts.node, nodeAddresses(services)) : []),
      ...removalsInUse(old.plan, plan),
      ...stackedInterfaceConflicts(old.plan, plan, hostFiles()),
      ...(foreign.length > 0 ? [wouldOverwrite(foreign)] : []),
      ...(routingFailure === undefined ? [] : [routingFailure]),
    ],
    needsTrial,
  };
}

/** Returns false if the change touches neither the interfaces that the node itself uses nor its routing services. */
export function mayDisconnectNode({ old, next }: NodeChange): boolean {
  const used = hostInterfaceNames();
  return (
    changesHostLinks(old.plan, next.plan) ||
    JSON.stringify(old.plan.files) !== JSON.stringify(next.plan.files) ||
    reloadSteps(reloadInput(storedSide(old), plannedSide(next))).some(({ devices }) =>
      devices.some((name) => used.includes(name)),
    )
  );
}

const wouldOverwrite = (names: string[]): AnyText =>
  msg`[sdnNode.foreignInterfaces] These interfaces in /etc/network/interfaces.d/sdn are not in the SDN configuration and would be removed: ${listOf(names)}. Move them to /etc/network/interfaces, or delete them from the file.`;

const removalsInUse = (old: NodePlan, next: NodePlan): AnyText[] =>
  old.vnets.flatMap(({ name, zone }) => {
    const guests = next.vnets.some((vnet) => vnet.name === name) ? [] : connectedGuests(name);
    if (guests.length === 0) return [];
    return [
      ...next.problems.filter((problem) => problem.zone === zone).map(({ text }) => text),
      msg`[sdnNode.vnetInUse] VNet '${name}' would be removed while these guests are connected to it: ${listOf(guests)}. Stop them, or connect them to another network.`,
    ];
  });

export function changeWarnings({ old, next }: NodeChange): AnyText[] {
  const lowered = next.plan.vnets.flatMap(({ name, mtu }) => {
    const isLower = old.plan.vnets.some((vnet) => vnet.name === name && vnet.mtu > mtu);
    const guests = isLower ? connectedGuests(name) : [];
    return guests.length === 0
      ? []
      : msg`[sdnNode.guestsKeepMtu] These guests keep their MTU, and VNet '${name}' drops their packets if it is larger than ${mtu}: ${listOf(guests)}. Lower or remove a larger 'mtu' of their network devices, then shut them down and start them again.`;
  });
  return [...next.plan.problems.map(({ text }) => text), ...lowered];
}

/** Throws RyokanError 'locked' while another change is on trial. */
export function assertChangeApplicable(services: Services, { conflicts }: NodeChange): void {
  assertDraftApplicable(services, { mayReload: true });
  if (otherManager())
    throw new RyokanError(
      'state',
      msg`[sdnNode.migrationPending] apply the pending migration to ifupdown2 first`,
    );
  if (conflicts.length > 0) throw new RyokanError('state', joinSentences(conflicts));
}

/** The same on all nodes, because each one waits for the slowest. */
export const sdnTrialSeconds = ({ vnets }: RunningConfig): number => trialSeconds + 15 + vnets.length;

export async function startSdnTrial(
  services: Services,
  id: string,
  change: NodeChange,
  seconds: number,
): Promise<void> {
  assertChangeApplicable(services, change);
  const { next } = change;
  // The trial adds a `source` line for this file to /etc/network/interfaces.
  if (!existsSync(sdnInterfacesPath())) await writeSystemFile(sdnInterfacesPath(), '#version:0\n');
  if (next.plan.interfaces.some((stanza) => optionValues(stanza, 'bridge-vlan-aware').length > 0))
    await allowVlanAwareBridges();
  await startTrial(services, {
    user: 'root@pam',
    members: otherMembers(services),
    seconds,
    sdn: { id, next },
  });
  // The firewall reports its own failures.
  await applyFirewall(services).catch(() => {});
}

/** By default, Debian's ifupdown2 accepts only one VLAN-aware bridge. */
async function allowVlanAwareBridges(): Promise<void> {
  const key = 'multiple_vlan_aware_bridge_support';
  if (ifupdown2Setting(key) !== '0') return;
  const path = systemFile('network/ifupdown2/ifupdown2.conf');
  await writeSystemFile(
    path,
    (readTextIfPresent(path) ?? '').replace(new RegExp(`^${key}\\s*=.*`, 'gm'), `${key}=1`),
  );
}

export interface TrialProgress {
  readonly state: 'loading' | 'ready' | 'reverting' | 'ended';
  readonly reason?: AnyText | undefined;
}

/** A trial is ready once the node reaches everything that it reached before. */
export function sdnTrialProgress(services: Services, id: string): TrialProgress {
  const trial = readTrial(trialFolder(services));
  if (trial?.sdn !== id) return { state: 'ended' };
  if (isTrialFinished(trial))
    return { state: 'ended', reason: trial.phase === 'failed' ? trial.log.at(-1) : trial.reason };
  if (trial.phase === 'reverting') return { state: 'reverting', reason: trial.reason };
  const lost = lostTargets(trial.checks).map(({ target }) => target);
  if (lost.length > 0)
    return {
      state: 'loading',
      reason: msg`[sdnNode.lostTargets] these addresses no longer respond: ${lost.join(', ')}`,
    };
  return { state: trial.checkedAt === undefined ? 'loading' : 'ready' };
}

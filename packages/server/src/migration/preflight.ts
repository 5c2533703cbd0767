/** Refuses a migration before it starts if the target node cannot run the guest. */

import { RyokanError } from '@ryokan/api/errors.ts';
import { traitsOf } from '@ryokan/api/schema/traits/lookup.ts';
import { msg, type Text } from '@ryokan/api/text.ts';
import { type Member, readMembers } from '../cluster/members-document.ts';
import type { ConfigProperties } from '../guests/core/config/config-file.ts';
import type { GuestServices } from '../guests/core/guest-services.ts';
import type { GuestType } from '../guests/core/guest-store.ts';
import { guestDrivers } from '../guests/drivers.ts';
import type { Guest } from '../guests/guest.ts';
import type { Verdict } from '../placement/compare.ts';
import { compare } from '../placement/compare.ts';
import { factsOf } from '../placement/facts.ts';
import { freshVerdicts, surveyTimeoutMs } from '../placement/fresh-verdicts.ts';
import type { Requirement } from '../placement/requirements.ts';
import { requirementsOf } from '../placement/requirements.ts';

/** Throws 'state' if the target lacks something that the guest needs, listing the nodes that have it. */
export async function assertTargetCompatible(
  services: GuestServices,
  guest: Guest,
  target: string,
): Promise<void> {
  const [verdict] = await freshVerdicts(services, guest, [target]);
  if (verdict?.answer === 'no') throw await refusal(services, guest, target, verdict);
}

/** Like `assertTargetCompatible`, but by the configuration alone, which may have changed while the task waited. */
export async function assertTargetConfigured(
  services: GuestServices,
  guest: Guest,
  target: string,
): Promise<void> {
  const verdict = compare(requirementsOf(services, guest, 'offline'), factsOf(services, target));
  if (verdict.answer === 'no') throw await refusal(services, guest, target, verdict);
}

async function refusal(services: GuestServices, guest: Guest, target: string, verdict: Verdict) {
  const members = Object.keys(readMembers(services.store)?.nodes ?? {});
  const others = members.filter((node) => node !== target && node !== services.settings.node);
  const verdicts = await freshVerdicts(services, guest, others, { timeoutMs: surveyTimeoutMs });
  const suitable = verdicts.filter(({ answer }) => answer === 'yes').map(({ node }) => node);
  return new RyokanError('state', problemOf(guest.vmid, target, verdict, suitable.join(', ') || '-'));
}

/** Names host paths and scripts by their config keys, because VM.Migrate does not permit reading the config. */
export function missingIn(verdict: Verdict) {
  const unmet = verdict.unmet.map(
    (need): Requirement => (need.kind === 'check' && need.vnet ? { kind: 'bridge', name: need.vnet } : need),
  );
  const listed = (field: 'name' | 'key', ...kinds: Requirement['kind'][]) => [
    ...new Set(unmet.filter(({ kind }) => kinds.includes(kind)).flatMap((need) => need[field] ?? [])),
  ];
  return {
    storages: listed('name', 'storage'),
    bridges: listed('name', 'bridge'),
    devices: listed('key', 'device'),
    files: listed('key', 'path', 'snippet', 'check'),
    cpuFlags: listed('name', 'cpu-flag'),
  };
}

/**
 * Throws 'state' if the target node would refuse to start a guest with this config. A running container would be shut
 * down before that is noticed.
 */
export function assertTargetReadsConfig(type: GuestType, properties: ConfigProperties, target: string): void {
  const keys = guestDrivers[type].config.invalidKeys(properties, false);
  if (keys.length > 0) throw unreadableOptions(target, keys);
}

/** Throws 'state' if the target node lacks the flag that an option of the guest declares, and would ignore the option. */
export function assertTargetKnowsOptions(
  type: GuestType,
  properties: ConfigProperties,
  target: string,
  { features = [] }: Pick<Member, 'features'> = {},
): void {
  const keys = Object.keys(properties).filter((key) => {
    const { targetFlag } = traitsOf(type, key);
    return targetFlag !== undefined && !features.includes(targetFlag);
  });
  if (keys.length > 0) throw unreadableOptions(target, keys);
}

const unreadableOptions = (target: string, keys: readonly string[]) =>
  new RyokanError(
    'state',
    msg`[migration.unreadableConfig] node '${target}' cannot start the guest, because it cannot read these options: ${keys.join(', ')}. Correct them, or pass --skip-config-check 1`,
  );

function problemOf(vmid: number, target: string, verdict: Verdict, suitableNodes: string): Text {
  const { storages, bridges, devices, files, cpuFlags } = missingIn(verdict);
  if (storages.length > 0)
    return msg`[migration.missingStorages] storages of guest ${vmid} are not available on node '${target}': ${storages.join(', ')}. Nodes that have them: ${suitableNodes}`;
  if (bridges.length > 0)
    return msg`[migration.missingBridges] node '${target}' does not have the bridges of the guest: ${bridges.join(', ')}. Nodes that have them: ${suitableNodes}`;
  if (devices.length > 0)
    return msg`[migration.missingDevices] node '${target}' does not have the mapped devices of the guest: ${devices.join(', ')}. Nodes that have them: ${suitableNodes}`;
  if (files.length > 0)
    return msg`[migration.missingFiles] node '${target}' does not have the host paths or the approved script that these options refer to: ${files.join(', ')}. Nodes that have them: ${suitableNodes}. Provide them there, or shut the guest down first`;
  return msg`[migration.otherCpu] the processor of node '${target}' lacks features that the guest uses: ${cpuFlags.join(', ')}. Nodes that have them: ${suitableNodes}. Choose a CPU type that all nodes have`;
}

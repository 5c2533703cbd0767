/** Reports the SDN state of this node: findings, bridge ports and the effect of the pending changes. */
import { msg } from '@ryokan/api/text.ts';
import { type Finding, finding, listOf, textNumber } from '../../host/health-check.ts';
import { bridges } from '../../network/bridge.ts';
import { portVlans } from '../../network/host/guest-ports.ts';
import { activeTrial } from '../../network/host/trial/trial.ts';
import { formatStanzas, ownInterfaces } from '../../network/sdn/compiler/stanzas.ts';
import { readPendingConfig } from '../../network/sdn/config/documents.ts';
import { Frr } from '../../network/sdn/routing/frr.ts';
import { withoutPasswords } from '../../network/sdn/routing/frr-config.ts';
import { readApplied } from '../../network/sdn/runtime/applied.ts';
import { brokenDevices, driftedDevices } from '../../network/sdn/runtime/devices.ts';
import { storedStanzas } from '../../network/sdn/runtime/host-facts.ts';
import { vlanBridgeOf } from '../../network/vlan-bridge.ts';
import type { Services } from '../../node/services.ts';
import { diffLines } from '../../util/line-diff.ts';
import type { SdnAgent } from './agent.ts';
import { planNodeChange } from './node-change.ts';

export async function nodeFindings(
  services: Services,
  { serviceFailure, catchUpFailure }: SdnAgent,
): Promise<Finding[]> {
  const { plan, digest } = readApplied(services.paths.root);
  const remedy = msg`[sdnNode.applyRemedy] Remove the cause, then apply the SDN configuration again.`;
  const findings = plan.problems.map(({ text }) =>
    finding(`sdn-zone-${textNumber(text)}`, 'warning', text, { remedy }),
  );
  const broken = activeTrial(services) ? [] : brokenDevices(plan);
  if (broken.length > 0) {
    const text = msg`[sdnNode.devicesDown] SDN interfaces are missing, down or disconnected.`;
    findings.push(finding('sdn-interfaces', 'danger', text, { evidence: listOf(broken), remedy }));
  }
  const drifted = await driftedDevices(plan);
  // A trial may have begun or been confirmed in the meantime.
  if (drifted.length > 0 && !activeTrial(services) && readApplied(services.paths.root).digest === digest) {
    const text = msg`[sdnNode.drifted] SDN interfaces have lost their gateway address or have another MTU.`;
    findings.push(finding('sdn-settings', 'warning', text, { evidence: listOf(drifted), remedy }));
  }
  if (serviceFailure !== undefined) {
    const text = msg`[sdnNode.servicesFailed] The packet rules, DHCP or routing of the VNets could not be set up.`;
    findings.push(finding('sdn-services', 'danger', text, { evidence: serviceFailure, remedy }));
  }
  if (catchUpFailure !== undefined) {
    const text = msg`[sdnNode.outdated] The node could not apply the current SDN configuration.`;
    findings.push(finding('sdn-outdated', 'warning', text, { evidence: catchUpFailure, remedy }));
  }
  return findings;
}

export async function frrFindings(services: Services): Promise<Finding[]> {
  const silent = activeTrial(services) ? [] : await new Frr(services.paths).unresponsiveDaemons();
  if (silent.length === 0) return [];
  return [
    finding(
      'sdn-frr',
      'warning',
      msg`[sdnRouting.unresponsive] FRR does not respond, so routes may be outdated.`,
      {
        evidence: listOf(silent.map(({ name, pid }) => `${name} (PID ${pid})`)),
        remedy: msg`[sdnRouting.unresponsiveRemedy] Check the load of the node. If this persists, run 'kill -9 PID'. The service then restarts automatically.`,
      },
    ),
  ];
}

export async function pendingDiffs(services: Services) {
  const { old, next } = await planNodeChange(services, { ...readPendingConfig(services.store), version: 0 });
  const diff = (before = '', after = '') =>
    before === after ? null : `${diffLines(before, after).join('\n')}\n`;
  return {
    'frr-diff': diff(
      withoutPasswords(old.plan.files['frr.conf']),
      withoutPasswords(next.plan.files['frr.conf']),
    ),
    'interfaces-diff': diff(storedStanzas(), formatStanzas(next.plan.interfaces)),
  };
}

/** The zone `localnetwork` has the bridges that SDN did not create. */
export async function zoneBridges({ paths }: Services, zone: string) {
  const { plan } = readApplied(paths.root);
  const own = new Set(ownInterfaces(plan).map(({ name }) => name));
  const zones = new Map(plan.vnets.map((vnet) => [vnet.name, vnet.zone]));
  const found = (await bridges()).filter(({ name }) =>
    zone === 'localnetwork' ? !vlanBridgeOf(name) && !own.has(name) : zones.get(name) === zone,
  );
  const vlans = found.some(({ vlanAware }) => vlanAware) ? await portVlans() : undefined;
  return found.map(({ name, vlanAware, ports }) => ({
    name,
    vlan_filtering: vlanAware ? '1' : '0',
    ports: ports.map((port) => {
      const [, vmid, index] = /^(?:tap|veth)(\d+)i(\d+)$/.exec(port) ?? [];
      const settings = vlans?.get(port);
      return {
        name: port,
        ...(vmid ? { vmid: Number(vmid), index: `net${index}` } : {}),
        ...(vlanAware ? { primary_vlan: settings?.tag ?? 1 } : {}),
        ...(vlanAware && settings?.trunks ? { vlans: settings.trunks.split(';') } : {}),
      };
    }),
  }));
}

/**
 * Reconciles what no guest transaction can: the external IPAM and DNS servers, and guests that lack an address, as
 * after a join. Every node compares, and only a node that finds work takes the cluster lock.
 */

import { type AnyText, msg } from '@ryokan/api/text.ts';
import { withClusterLock } from '../../cluster/cluster-lock.ts';
import type { ConfigStore } from '../../config-store/store.ts';
import { guestOwner } from '../../guests/core/guest-store.ts';
import { vmidWithName } from '../../guests/guest-name.ts';
import { currentAssignment } from '../../guests/network/address-allocation.ts';
import { type Finding, finding, listOf } from '../../host/health-check.ts';
import { isEnabled } from '../../network/firewall/compile-chain.ts';
import { clusterFirewall, readDocument } from '../../network/firewall/documents.ts';
import { filteredVnets } from '../../network/sdn/firewall/documents.ts';
import { Publisher } from '../../network/sdn/ipam/external/publisher.ts';
import { recordChanges } from '../../network/sdn/ipam/external/records.ts';
import { changeAllocations } from '../../network/sdn/ipam/reservations.ts';

const lastFailures = new WeakMap<ConfigStore, ReadonlyMap<string, AnyText>>();

export async function syncAddresses(store: ConfigStore, node: string, signal: AbortSignal): Promise<void> {
  await changeAllocations(store, 'sdn', (allocations) => currentAssignment(store, allocations).allocations);
  const waiting = () => currentAssignment(store).shortages.filter(({ problem }) => !problem);
  const { obsolete, missing } = recordChanges(store);
  if (obsolete.length + missing.length + waiting().length === 0) {
    lastFailures.delete(store);
    return;
  }
  const work = async (assertHeld: () => void) => {
    const publisher = new Publisher(store, signal, assertHeld);
    for (const shortage of waiting()) {
      const acquired = await publisher.acquire(shortage);
      if (!acquired) continue;
      const { zone, ip, vmid, mac, cidr } = acquired;
      // The guest or the address may have changed during the request. The record on the server is then obsolete.
      await changeAllocations(store, 'sdn', (allocations) => {
        const isNeeded = waiting().some(
          ({ device, subnets }) =>
            device.vmid === vmid && device.mac === mac && subnets.some((subnet) => subnet.cidr === cidr),
        );
        const isFree = !allocations.some((other) => other.zone === zone && other.ip === ip);
        return isNeeded && isFree ? [...allocations, acquired] : allocations;
      });
    }
    await publisher.publish('obsolete');
    await publisher.publish('missing');
    lastFailures.set(store, publisher.failures);
  };
  // The timeout exceeds the expiry of the lock, so that the lock of a dead node is taken over.
  await withClusterLock(store, 'sdn-addresses', work, { node, signal, timeout: 300_000 });
}

export function* addressFindings(store: ConfigStore): Generator<Finding> {
  for (const [server, evidence] of lastFailures.get(store) ?? [])
    yield finding(
      `sdn-server-${server.replace('/', '-')}`,
      'warning',
      msg`[sdnIpam.serverFailed] The server '${server}' could not be updated, so new guests may lack an address or a DNS name.`,
      {
        evidence,
        remedy: msg`[sdnIpam.serverRemedy] Check the server, its URL and its key. The update is retried every minute.`,
      },
    );
  const { allocations, shortages } = currentAssignment(store);
  const problems = new Map(
    shortages.flatMap(({ device, problem }) => (problem ? [[device.vmid, problem] as const] : [])),
  );
  for (const [vmid, remedy] of problems)
    yield finding(
      `sdn-address-${vmid}`,
      'warning',
      msg`[sdnIpam.noAddress] An address could not be allocated to guest ${vmidWithName(store, vmid)}.`,
      { remedy, subject: `guest/${vmid}` },
    );
  const orphans = allocations.filter(({ vmid }) => vmid && !guestOwner(store, vmid));
  if (orphans.length > 0)
    yield finding(
      'sdn-orphaned-addresses',
      'info',
      msg`[sdnIpam.orphans] Addresses are allocated to guests that are no longer in this datacenter.`,
      {
        evidence: listOf(orphans.map(({ zone, ip }) => `${ip} (${zone})`)),
        remedy: msg`[sdnIpam.orphansRemedy] Release them in the IPAM if they are no longer used.`,
      },
    );
  const vnets = filteredVnets(store);
  if (vnets.length > 0 && !isEnabled(readDocument(store, clusterFirewall)))
    yield finding(
      'sdn-firewall-off',
      'warning',
      msg`[sdnIpam.firewallOff] The firewall rules of VNets have no effect.`,
      {
        evidence: listOf(vnets.map(({ name }) => name)),
        remedy: msg`[sdnIpam.firewallRemedy] Enable the firewall for the datacenter.`,
      },
    );
}

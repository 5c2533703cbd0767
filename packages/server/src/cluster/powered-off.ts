/** Looks for signs that a node is still running, although the user has declared it powered off. */
import { RyokanError } from '@ryokan/api/errors.ts';
import { isIp } from '@ryokan/api/ip-syntax.ts';
import { msg } from '@ryokan/api/text.ts';
import type { ConfigStore } from '../config-store/store.ts';
import { portState } from '../host/net/port-probe.ts';
import { run } from '../host/process/exec.ts';
import { formerAddress, nodeResponds } from './former-member.ts';
import { addressesOf, type Member, peerPort, readMembers } from './members-document.ts';
import { isOwnAddress } from './pki/cluster-certificates.ts';

const probeTimeoutMs = 2000;
const sshPort = 22;
const networkProbes = { portState, respondsBehindFirewall };

/**
 * Throws if a machine responds at an address of the member or former member. With `isAddressReused`, only a response
 * with the node's own certificate counts.
 */
export async function assertPoweredOff(
  store: Pick<ConfigStore, 'get'>,
  name: string,
  isAddressReused: boolean,
  probes = networkProbes,
): Promise<void> {
  const member = readMembers(store)?.nodes[name];
  const node = member ?? formerAddress(store, name);
  if (!node) return;
  const addresses = isAddressReused ? [] : [node.address, node.address1].flatMap((host) => host ?? []);
  const [responds, liveAddress] = await Promise.all([
    nodeResponds(node),
    findLiveAddress(addresses, node.port, member !== undefined, probes),
  ]);
  if (responds)
    throw new RyokanError(
      'state',
      msg`[cluster.recoverNodeAnswers] node '${name}' responds, so it is not powered off. Migrate its guests instead, or power it off first`,
    );
  if (liveAddress !== undefined)
    throw new RyokanError(
      'state',
      msg`[cluster.recoverHostUp] a machine is running at ${liveAddress}, the address of node '${name}'. Guests keep running while Ryokan is stopped, so power the node off first. If the address belongs to another machine now, run 'pvecm recover-guests' with '--address-reused 1'`,
    );
}

/** Throws if a machine other than the applicant responds at an address of the member whose guests it would inherit. */
export async function assertReplacedMachineOff(
  name: string,
  member: Pick<Member, 'address' | 'address1' | 'port'>,
  applicantAddresses: readonly (string | undefined)[],
  probes = networkProbes,
): Promise<void> {
  const addresses = addressesOf(member);
  // A reinstalled machine may have both addresses, even if it joins with only one of them.
  if (addresses.some((address) => applicantAddresses.includes(address))) return;
  const liveAddress = await findLiveAddress(addresses, member.port, true, probes);
  if (liveAddress !== undefined)
    throw new RyokanError(
      'state',
      msg`[cluster.replacedHostUp] node '${name}' was not replaced, because a machine is running at its address ${liveAddress}. Guests keep running while Ryokan is stopped, so power the node off first. If the address belongs to another machine now, first run '${`pvecm delnode ${name}`}' in the cluster`,
    );
}

async function findLiveAddress(
  addresses: readonly string[],
  port: number,
  countsOpenPort: boolean,
  probes: typeof networkProbes,
): Promise<string | undefined> {
  const isUp = async (host: string) => {
    const state = await probes.portState(host, port, probeTimeoutMs);
    if (state === 'open') return countsOpenPort;
    // Any other response at an address of this machine says nothing about the other node.
    if (isIp(host) && isOwnAddress(host)) return false;
    return state === 'refused' || probes.respondsBehindFirewall(host);
  };
  const areUp = await Promise.all(addresses.map(isUp));
  return addresses.find((_host, index) => areUp[index]);
}

/** Returns whether a machine responds at `host` although a firewall drops the requests to its API. */
async function respondsBehindFirewall(host: string): Promise<boolean> {
  // The neighbor table would call a host reachable for up to 45 s after its last response.
  if (isIp(host)) await run('ip', ['neighbor', 'flush', 'to', host]);
  const states = await Promise.all([sshPort, peerPort].map((port) => portState(host, port, probeTimeoutMs)));
  if (states.some((state) => state !== 'silent')) return true;
  return (
    isIp(host) && (await run('ip', ['neighbor', 'show', 'to', host, 'nud', 'reachable'])).stdout.trim() !== ''
  );
}

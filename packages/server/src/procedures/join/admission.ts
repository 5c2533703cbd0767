/** The cluster's side of a join: describes the cluster to an applicant and admits it. */

import { RyokanError } from '@ryokan/api/errors.ts';
import { urlHost } from '@ryokan/api/host-port.ts';
import type { ParamsOf, ResultOf } from '@ryokan/api/method.ts';
import type { clusterAdmit, clusterPreview } from '@ryokan/api/methods/cluster/cluster-join.ts';
import { msg } from '@ryokan/api/text.ts';
import { cephPreview } from '../../ceph/config/join.ts';
import { nodeResponds } from '../../cluster/former-member.ts';
import { guestsOfNode } from '../../cluster/member-changes.ts';
import { membersPath, peerPort, requireMembers } from '../../cluster/members-document.ts';
import { assertReplacedMachineOff } from '../../cluster/powered-off.ts';
import { assertApplicantSupported } from '../../cluster/supported-release.ts';
import { documentsWhere } from '../../config-store/catalog/catalog.ts';
import { endMaintenance } from '../../ha/documents.ts';
import { probePort } from '../../host/net/port-probe.ts';
import { apiVersion as productVersion } from '../../host/version.ts';
import type { Services } from '../../node/services.ts';
import { assertRemovalSparesGuests } from './change-checks.ts';
import { realmsPreview } from './documents/realms.ts';
import { policyOf } from './documents/rules.ts';
import { comparableConfigs } from './guest-comparison.ts';
import { joinApiVersion } from './preflight.ts';

/** Returns what an applicant needs for its preflight checks. `port` is its API port, or 0 for a witness. */
export async function previewForApplicant(
  { membership, settings, store }: Services,
  addresses: readonly string[],
  port: number,
): Promise<ResultOf<typeof clusterPreview>> {
  const { name } = requireMembers(membership.members);
  return {
    cluster: name,
    node: settings.node,
    version: productVersion.product,
    apiversion: joinApiVersion,
    time: Date.now(),
    members: store.get(membersPath)?.text ?? '',
    documents: [
      ...documentsWhere(store, ({ inJoinPreview }) => inJoinPreview === true).map(({ path, text }) => ({
        path,
        text,
      })),
      ...comparableConfigs(store),
      ...cephPreview(store),
      realmsPreview(store),
    ],
    paths: store.list('').flatMap(({ path }) => (policyOf(path) === 'add' ? path : [])),
    unreachable: await unreachable(addresses, port === 0 ? [] : [port]),
  };
}

/**
 * Returns the API and etcd peer endpoints of a host that are unreachable from this node. etcd may not be
 * running on that host yet.
 */
async function unreachable(addresses: readonly string[], ports: readonly number[]): Promise<string[]> {
  const hostPorts = addresses.flatMap((host) => [...ports, peerPort].map((port) => ({ host, port })));
  const times = await Promise.all(hostPorts.map(({ host, port }) => probePort(host, port)));
  return hostPorts.filter((_place, index) => times[index] === undefined).map(hostAndPort);
}

const hostAndPort = ({ host, port }: { readonly host: string; readonly port: number }): string =>
  `${urlHost(host)}:${port}`;

type AdmitParams = Omit<ParamsOf<typeof clusterAdmit>, 'join-token'>;

export async function admit(
  { membership, store }: Services,
  params: AdmitParams,
  liveness: Parameters<typeof assertRemovalSparesGuests>[2],
): Promise<ResultOf<typeof clusterAdmit>> {
  const {
    node: name,
    new_node_ip: address,
    port = 8006,
    fingerprint = '',
    authority,
    witness,
    force,
  } = params;
  const { 'public-key': publicKey, 'second-ip': address1 } = params;
  if (!address || !authority || !publicKey || (!fingerprint && !witness))
    throw new RyokanError(
      'unsupported',
      msg`[cluster.foreignNode] only nodes that run the same version of Ryokan can join. Run 'pvecm add' on the new node`,
    );
  if (!witness)
    await assertApplicantSupported(name, { address, address1, port, fingerprint }, params.apiversion);
  // Do not wait for the other members to apply the removal. That way they restart only once, for both the
  // removal and the new node.
  if (force && membership.hasConflictingMember(name, authority)) {
    const member = membership.members?.nodes[name];
    // A node that has left without the cluster's knowledge replaces itself.
    if (member && (member.fingerprint !== fingerprint || member.address !== address)) {
      if (await nodeResponds(member))
        throw new RyokanError(
          'state',
          msg`[cluster.replacesLiveNode] node '${name}' is still running at ${member.address}, so it was not replaced. Give the new node another name, or power the old one off first`,
        );
      assertRemovalSparesGuests(store, name, liveness);
      if (guestsOfNode(store, name).length > 0)
        await assertReplacedMachineOff(name, member, [address, address1]);
    }
    await endMaintenance(store, name, 'cluster');
    await membership.remove(name, 'removed', () => false);
  }
  const { endpoints, ...admission } = await membership.admit({
    name,
    address,
    port,
    fingerprint,
    authority,
    publicKey,
    isWitness: witness === true,
    ...(address1 === undefined ? {} : { address1 }),
  });
  return { corosync_authkey: '', corosync_conf: '', warnings: [], ...admission, endpoints: [...endpoints] };
}

/** Resolves the cluster links of this node, which are the addresses that the other nodes connect to. */

import { lookup } from 'node:dns/promises';
import { ParameterError } from '@ryokan/api/errors.ts';
import type { ParamsOf } from '@ryokan/api/method.ts';
import type { clusterSetLinks } from '@ryokan/api/methods/cluster/cluster-config.ts';
import { parsePropertyString } from '@ryokan/api/schema/property-string.ts';
import { Type } from '@ryokan/api/schema/types.ts';
import { msg } from '@ryokan/api/text.ts';
import { parseRenumbering, type Renumbering, renumbered } from '../../cluster/links/renumbering.ts';
import { addressesOf, requireMembers } from '../../cluster/members-document.ts';
import type { Self } from '../../cluster/membership.ts';
import { readServedCertificate } from '../../cluster/pki/served-certificate.ts';
import { nodeAddress } from '../../host/node-settings.ts';
import type { Services } from '../../node/services.ts';
import { assertChecksPassed, checkLink } from './change-checks.ts';

const link = Type.Object({
  address: Type.String({ defaultKey: true }),
  priority: Type.Optional(Type.Integer()),
});

export interface Links {
  readonly link0?: string | undefined;
  readonly link1?: string | undefined;
}

/** Returns how this node introduces itself to a cluster. */
export async function selfOf({ settings, paths }: Services, links: Links): Promise<Self> {
  const address = await addressIn('link0', links.link0);
  const address1 = await addressIn('link1', links.link1);
  return {
    address: address ?? nodeAddress(settings),
    ...(address1 === undefined ? {} : { address1 }),
    port: settings.port,
    fingerprint: readServedCertificate(paths.pki).fingerprint,
  };
}

/** Resolves a link parameter to an IP address, because etcd cannot listen on a host name. */
async function addressIn(parameter: string, text: string | undefined): Promise<string | undefined> {
  if (text === undefined) return undefined;
  const { address } = parsePropertyString(link, text);
  const found = await lookup(address).catch(() => undefined);
  if (found) return found.address;
  throw new ParameterError({ [parameter]: msg`[cluster.unknownName] '${address}' has no address` });
}

/** Returns the links that result from a change. Throws if this node cannot use one of the addresses. */
export async function resolveLinks(
  { membership, settings }: Services,
  { link0, link1, delete: removed }: ParamsOf<typeof clusterSetLinks>,
) {
  membership.assertMember();
  const self = membership.members?.nodes[settings.node];
  const address = (await addressIn('link0', link0)) ?? self?.address ?? nodeAddress(settings);
  const address1 = (await addressIn('link1', link1)) ?? (removed ? undefined : self?.address1);
  const links = { address, ...(address1 === undefined ? {} : { address1 }) };
  assertChecksPassed(
    await Promise.all(addressesOf(links).map((linkAddress) => checkLink(linkAddress, settings.listen, []))),
  );
  return links;
}

/** Throws if the list is invalid, or if this node does not have the addresses that it would get. */
export async function resolveRenumbering(
  { membership, settings }: Services,
  list: string,
): Promise<Renumbering> {
  const members = requireMembers(membership.members);
  const renumbering = parseRenumbering(members, list);
  const self = members.nodes[settings.node];
  const own = self ? addressesOf(renumbered(self, renumbering)) : [];
  const changed = own.filter((address) => Object.values(renumbering.changes).includes(address));
  assertChecksPassed(await Promise.all(changed.map((address) => checkLink(address, settings.listen, []))));
  return renumbering;
}

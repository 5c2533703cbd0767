/** Reads the summary of a Proxmox VE cluster. It sends only GET requests, which the role PVEAuditor permits. */
import { X509Certificate } from 'node:crypto';
import { messageOf, ParameterError } from '@ryokan/api/errors.ts';
import { joinHostPort, splitHostPort } from '@ryokan/api/host-port.ts';
import { isIp } from '@ryokan/api/ip-syntax.ts';
import { maxNodesOfSite } from '@ryokan/api/methods/sites/partner.ts';
import { SiteSummary, Word } from '@ryokan/api/methods/sites/values.ts';
import { type TSchema, Type } from '@ryokan/api/schema/types.ts';
import { msg } from '@ryokan/api/text.ts';
import { withTimeLimit } from '../host/net/sockets.ts';
import type { SiteClient, SiteLink } from '../storage/datastore/site/client.ts';
import { conform } from '../storage/datastore/site/conform.ts';
import { lastPveBackups } from './pve-backups.ts';
import { SummarizedRow, summarize } from './summary.ts';

const backupsTimeoutMs = 8000;

const text = Type.Optional(Type.String({ maxLength: 1024 }));

const query = <Result extends TSchema>(path: string, returns: Result) => ({
  verb: 'GET' as const,
  path,
  params: Type.Object({ node: Type.Optional(Type.String()) }),
  returns,
});

const version = query('/version', Type.Object({ version: Type.String({ maxLength: 64 }) }));
const resources = query('/cluster/resources', Type.Array(SummarizedRow));
const status = query(
  '/cluster/status',
  Type.Array(
    Type.Object({
      type: text,
      name: text,
      ip: text,
      quorate: Type.Optional(Type.Integer()),
      'cluster-id': Type.Optional(Word()),
    }),
    { maxItems: maxNodesOfSite + 1 },
  ),
);
const certificates = query(
  '/nodes/{node}/certificates/info',
  Type.Array(Type.Object({ filename: text, pem: Type.Optional(Type.String({ maxLength: 32_768 })) })),
);

/**
 * Returns what identifies the cluster. All its nodes have certificates from one authority, so pinning that survives
 * their renewal and the loss of the first node.
 */
export async function identifyPve(
  client: SiteClient,
  signal: AbortSignal,
): Promise<Pick<SiteLink, 'id' | 'authority'>> {
  const rows = await client.call(status, {}, signal);
  const files = await client.call(certificates, { node: 'localhost' }, signal);
  const pem = files.find(({ filename }) => filename === 'pve-root-ca.pem')?.pem;
  if (pem === undefined)
    throw new ParameterError({
      address: msg`[site.notPve] this server has no certificate authority of Proxmox VE. Check the address`,
    });
  const authority = new X509Certificate(pem);
  const id = rows.find((row) => row['cluster-id'])?.['cluster-id'] ?? authority.fingerprint256;
  return { id, authority: authority.toString() };
}

export async function pollPve(
  client: SiteClient,
  signal: AbortSignal,
): Promise<{ readonly summary: SiteSummary; readonly nodeAddresses: string[] }> {
  const members = await client.call(status, {}, signal);
  const rows = await client.call(resources, {}, signal);
  const product = await client.call(version, {}, signal);
  const nodes = rows
    .flatMap(({ type, node }) => (type === 'node' ? (node ?? []) : []))
    .slice(0, maxNodesOfSite);
  // A node that has just failed must not make the whole cluster look unreachable.
  const backups = await withTimeLimit(backupsTimeoutMs, signal, (limit) =>
    lastPveBackups(client, nodes, limit),
  );
  const figures = summarize(rows, (vmid) => backups.get(vmid));
  const isQuorate = members.every(({ quorate }) => quorate !== 0);
  const failedGuests = rows.filter(({ hastate }) => hastate === 'error');
  const lostStorages = rows.filter(({ type, status }) => type === 'storage' && status !== 'available');
  const summary = {
    ...figures,
    version: product.version,
    quorate: isQuorate ? 1 : 0,
    dangers: Number(!isQuorate) + figures.nodes - figures['nodes-online'] + failedGuests.length,
    warnings: new Set(lostStorages.map(({ storage }) => storage)).size,
  };
  const { port } = splitHostPort(client.address ?? '');
  const nodeAddresses = members.flatMap(({ ip }) =>
    ip && isIp(ip) ? joinHostPort({ address: ip, port }) : [],
  );
  try {
    return { summary: conform(SiteSummary, summary), nodeAddresses: nodeAddresses.sort() };
  } catch (error) {
    throw client.invalidResponse(messageOf(error));
  }
}

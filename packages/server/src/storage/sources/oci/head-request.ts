/**
 * Asks a registry for the digest of a tag with a HEAD request, which skopeo cannot send. Docker Hub counts each GET of
 * a manifest toward its limit of pulls, and no HEAD. See the OCI distribution specification and Docker's token protocol.
 */
import { join } from 'node:path';
import { createSecureContext, rootCertificates } from 'node:tls';
import { digestPattern, type ImageReference } from '@ryokan/api/schema/images/image-reference.ts';
import { datacenterOption } from '../../../config-store/documents/datacenter-options.ts';
import { readDirOrEmpty, readTextIfPresent } from '../../../host/files.ts';
import { type EgressRequest, type EgressResponse, egressRequest } from '../../../host/net/egress-request.ts';
import { objectOf, stringOf } from './manifest.ts';
import { basicCredentials, connectionTo, type RegistryConnection } from './registries.ts';
import type { RegistryClient, RegistryServices } from './skopeo.ts';

const indexTypes = [
  'application/vnd.oci.image.index.v1+json',
  'application/vnd.docker.distribution.manifest.list.v2+json',
];
const manifestTypes = [
  'application/vnd.oci.image.manifest.v1+json',
  'application/vnd.docker.distribution.manifest.v2+json',
];

/** Only skopeo follows the mirrors and redirections in containers-registries.conf(5). */
function hasRegistryRules(): boolean {
  const main = '/etc/containers/registries.conf';
  const files = [main, ...readDirOrEmpty(`${main}.d`).map((name) => join(`${main}.d`, name))];
  return files.some((path) => /^[ \t]*\[\[registry\b/m.test(readTextIfPresent(path) ?? ''));
}

type Send = (url: string, request: Pick<EgressRequest, 'method' | 'headers'>) => Promise<EgressResponse>;

/** Returns the header that answers the challenge of a registry. */
async function authorization(
  send: Send,
  challenge: string,
  { repository }: ImageReference,
  { login, insecure }: RegistryConnection,
): Promise<Record<string, string>> {
  const basic: Record<string, string> = login ? { authorization: `Basic ${basicCredentials(login)}` } : {};
  if (!/^bearer /i.test(challenge)) return basic;
  const parameter = (name: string) => new RegExp(`\\b${name}="([^"]*)"`, 'i').exec(challenge)?.[1] ?? '';
  const url = new URL(parameter('realm'));
  if (url.protocol !== 'https:' && !insecure) return {};
  if (parameter('service')) url.searchParams.set('service', parameter('service'));
  url.searchParams.set('scope', `repository:${repository}:pull`);
  const grant = objectOf(JSON.parse((await send(url.href, { method: 'GET', headers: basic })).body));
  return { authorization: `Bearer ${stringOf(grant.token ?? grant.access_token)}` };
}

/** Returns undefined if the request fails for any reason. The caller then uses skopeo, which explains the failure. */
export async function digestByHead(
  { store }: RegistryServices,
  { caller, reach }: RegistryClient,
  reference: ImageReference,
  signal: AbortSignal,
): Promise<{ readonly digest: string; readonly isIndex: boolean } | undefined> {
  const { registry, repository, tag, digest: pinned } = reference;
  const connection = connectionTo(store, registry, caller);
  const { ca, insecure } = connection;
  const send: Send = (url, request) =>
    egressRequest(url, {
      ...{ ...request, reach, signal, maxBodyBytes: 64 * 1024, verifyCertificates: !insecure },
      proxy: datacenterOption(store, 'http_proxy'),
      authorities: ca ? createSecureContext({ ca: [...rootCertificates, ca] }) : undefined,
    });
  const ask = async (scheme: string) => {
    const host = registry === 'docker.io' ? 'registry-1.docker.io' : registry;
    const head = (headers: Record<string, string>) =>
      send(`${scheme}://${host}/v2/${repository}/manifests/${pinned ?? tag}`, {
        method: 'HEAD',
        headers: { accept: [...indexTypes, ...manifestTypes].join(', '), ...headers },
      });
    const first = await head({});
    if (first.status !== 401) return first;
    return head(await authorization(send, first.headers['www-authenticate'] ?? '', reference, connection));
  };
  if (hasRegistryRules()) return undefined;
  const response = await ask('https')
    .catch(() => (insecure ? ask('http') : undefined))
    .catch(() => undefined);
  const digest = String(response?.headers['docker-content-digest']);
  const type = response?.headers['content-type']?.split(';')[0] ?? '';
  const isUsable =
    [...indexTypes, ...manifestTypes].includes(type) && new RegExp(`^${digestPattern}$`).test(digest);
  return response?.status === 200 && isUsable ? { digest, isIndex: indexTypes.includes(type) } : undefined;
}

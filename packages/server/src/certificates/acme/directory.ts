/** Reads the directory of an ACME server (RFC 8555, section 7.1.1). */
import { ParameterError, RyokanError, textOf } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { datacenterOption } from '../../config-store/documents/datacenter-options.ts';
import type { ConfigStore } from '../../config-store/store.ts';
import { type EgressRequest, type EgressResponse, egressRequest } from '../../host/net/egress-request.ts';

const letsEncrypt = 'https://acme-v02.api.letsencrypt.org/directory';

export const knownDirectories = [
  { name: "Let's Encrypt V2", url: letsEncrypt },
  { name: "Let's Encrypt V2 Staging", url: 'https://acme-staging-v02.api.letsencrypt.org/directory' },
];

/** `RYOKAN_ACME_DIRECTORY` replaces the default. Tests set it to an empty string, which means no default. */
export function directoryOrDefault(given: string | undefined): string {
  const directory = given ?? process.env.RYOKAN_ACME_DIRECTORY ?? letsEncrypt;
  if (directory !== '') return directory;
  throw new ParameterError({
    directory: msg`[certificate.directoryRequired] this node has no default ACME directory`,
  });
}

/** Sends a request to an ACME server, through the datacenter's proxy. */
export async function acmeRequest(
  store: ConfigStore,
  url: string,
  request: EgressRequest,
): Promise<EgressResponse> {
  const proxy = datacenterOption(store, 'http_proxy');
  try {
    return await egressRequest(url, { timeoutMs: 25_000, maxBodyBytes: 256 * 1024, proxy, ...request });
  } catch (cause) {
    if (!(cause instanceof RyokanError) || cause.code !== 'failed') throw cause;
    const host = URL.canParse(url) ? new URL(url).host : url;
    throw new RyokanError(
      'failed',
      msg`[certificate.unreachable] cannot reach the ACME server ${host}: ${textOf(cause)}`,
      { cause },
    );
  }
}

export function parseJsonObject(text: string): Record<string, unknown> | undefined {
  try {
    const value: unknown = JSON.parse(text);
    return typeof value === 'object' && value !== null ? { ...value } : undefined;
  } catch {
    return undefined;
  }
}

/** Returns only the known members of a real directory, so that the call cannot be used to read other servers. */
export async function readDirectoryMeta(
  store: ConfigStore,
  directory: string,
  options: Pick<EgressRequest, 'reach' | 'signal'>,
) {
  const { status, body } = await acmeRequest(store, directory, { method: 'GET', ...options });
  const parsed = status === 200 ? parseJsonObject(body) : undefined;
  if (typeof parsed?.newOrder !== 'string')
    throw new RyokanError(
      'failed',
      msg`[certificate.notDirectory] the URL is not an ACME directory (HTTP status ${status}). Check the URL`,
    );
  const meta: Record<string, unknown> = { ...Object(parsed.meta) };
  const { termsOfService, website, caaIdentities, externalAccountRequired } = meta;
  return {
    ...(typeof termsOfService === 'string' ? { termsOfService } : {}),
    ...(typeof website === 'string' ? { website } : {}),
    ...(Array.isArray(caaIdentities) ? { caaIdentities: caaIdentities.map(String) } : {}),
    externalAccountRequired: externalAccountRequired === true ? (1 as const) : (0 as const),
  };
}

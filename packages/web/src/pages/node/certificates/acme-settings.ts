/** Converts between the ACME options of a node's config and the list of domains that the page edits. */
import type { ParamsOf, ResultOf } from '@ryokan/api/method.ts';
import {
  acmeDomainFields,
  acmeDomainKeys,
  acmeFields,
  defaultAcmeAccount,
  standalonePlugin,
} from '@ryokan/api/methods/node/acme-options.ts';
import type { nodeConfigGet, nodeConfigSet } from '@ryokan/api/methods/node/node-options.ts';
import { splitList } from '@ryokan/api/schema/formats.ts';
import { formatPropertyString, readPropertyString } from '@ryokan/api/schema/property-string.ts';

export interface AcmeDomain {
  readonly domain: string;
  readonly plugin: string;
  readonly alias?: string;
}

export interface AcmeSettings {
  readonly account: string;
  readonly domains: readonly AcmeDomain[];
}

export function acmeSettingsOf(config: ResultOf<typeof nodeConfigGet>): AcmeSettings {
  const { account = defaultAcmeAccount, domains = '' } =
    readPropertyString(acmeFields, config.acme ?? '').value ?? {};
  const numbered = acmeDomainKeys.flatMap((key) => {
    const text = config[key];
    return (text && readPropertyString(acmeDomainFields, text).value) || [];
  });
  const all = [...splitList(domains).map((domain) => ({ domain })), ...numbered];
  return { account, domains: all.map((entry) => ({ plugin: standalonePlugin, ...entry })) };
}

/** Only the numbered options can name a plugin, so the domains with the default plugin go into `acme`. */
export const domainsWithPlugin = (domains: readonly AcmeDomain[]): AcmeDomain[] =>
  domains.filter(({ plugin }) => plugin !== standalonePlugin);

export function acmeOptionsOf({
  account,
  domains,
}: AcmeSettings): Omit<ParamsOf<typeof nodeConfigSet>, 'node'> {
  const numbered = domainsWithPlugin(domains);
  const plain = domains.filter((entry) => !numbered.includes(entry)).map(({ domain }) => domain);
  return {
    acme: formatPropertyString(acmeFields, {
      account,
      ...(plain.length > 0 ? { domains: plain.join(';') } : {}),
    }),
    ...Object.fromEntries(acmeDomainKeys.map((key) => [key, ''])),
    ...Object.fromEntries(
      numbered.map((entry, at) => [`acmedomain${at}`, formatPropertyString(acmeDomainFields, entry)]),
    ),
  };
}

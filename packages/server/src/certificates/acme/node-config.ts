/** Reads the ACME account and domains from the config of a node. */
import { RyokanError, textOf } from '@ryokan/api/errors.ts';
import {
  acmeDomainFields,
  acmeDomainKeys,
  acmeFields,
  defaultAcmeAccount,
  standalonePlugin,
} from '@ryokan/api/methods/node/acme-options.ts';
import { splitList } from '@ryokan/api/schema/formats.ts';
import { parsePropertyString } from '@ryokan/api/schema/property-string.ts';
import type { TObject } from '@ryokan/api/schema/types.ts';
import { msg } from '@ryokan/api/text.ts';
import { nodeOptionsPath } from '../../config-store/documents/datacenter-options.ts';
import {
  type Options,
  type OptionsChange,
  readOptions,
} from '../../config-store/documents/options-document.ts';
import { type Section, sectionValue } from '../../config-store/documents/section-document.ts';
import type { ConfigStore } from '../../config-store/store.ts';
import { type AcmeAccount, requireAccount } from './accounts.ts';
import { listPlugins, requirePlugin } from './plugins.ts';

type Documents = Pick<ConfigStore, 'get'>;

interface Domain<Plugin> {
  readonly domain: string;
  readonly plugin: Plugin;
  readonly alias?: string | undefined;
}

export interface OrderPlan {
  readonly account: AcmeAccount;
  readonly domains: readonly Domain<Section>[];
}

function parseOption<T extends TObject>(fields: T, options: Options, key: string) {
  const text = options[key];
  try {
    return text ? parsePropertyString(fields, text) : undefined;
  } catch (error) {
    throw new RyokanError(
      'parameter',
      msg`[certificate.invalidOption] the node option '${key}' is invalid: ${textOf(error)}`,
    );
  }
}

const nodeOptions = (store: Documents, node: string): Options =>
  readOptions(store, nodeOptionsPath(node)).options;

/** Returns the domains in lower case. Throws 'parameter' if one is listed twice. */
function domainsOf(options: Options): Domain<string>[] {
  const domains = [
    ...splitList(parseOption(acmeFields, options, 'acme')?.domains ?? '').map((domain) => ({ domain })),
    ...acmeDomainKeys.flatMap((key) => parseOption(acmeDomainFields, options, key) ?? []),
  ].map((entry) => ({ plugin: standalonePlugin, ...entry, domain: entry.domain.toLowerCase() }));
  const repeated = domains.find(
    ({ domain }, at) => domains.findIndex((other) => other.domain === domain) < at,
  );
  if (repeated)
    throw new RyokanError(
      'parameter',
      msg`[certificate.duplicateDomain] the ACME domain '${repeated.domain}' is listed more than once`,
    );
  return domains;
}

/** Throws if a change of the node's config would repeat a domain or set a plugin that does not exist. */
export function assertValidAcmeChange(store: Documents, node: string, change: OptionsChange): void {
  const added = Object.fromEntries(
    Object.entries(change.set).flatMap(([key, value]) =>
      key.startsWith('acme') ? [[key, String(value)]] : [],
    ),
  );
  if (Object.keys(added).length === 0) return;
  const options = { ...nodeOptions(store, node), ...added };
  for (const key of splitList(change.delete ?? '')) delete options[key];
  domainsOf(options);
  for (const { plugin } of domainsOf(added)) requirePlugin(listPlugins(store), plugin);
}

export const accountOfNode = (store: Documents, node: string): AcmeAccount =>
  requireAccount(
    store,
    parseOption(acmeFields, nodeOptions(store, node), 'acme')?.account ?? defaultAcmeAccount,
  );

/** Returns everything that an order needs. Throws if the settings do not allow an order. */
export function planOrder(store: Documents, node: string): OrderPlan {
  const plugins = listPlugins(store);
  const domains = domainsOf(nodeOptions(store, node)).map((entry) => {
    const plugin = requirePlugin(plugins, entry.plugin);
    const nodes = splitList(sectionValue(plugin, 'nodes') ?? node);
    if (sectionValue(plugin, 'disable') === '1' || !nodes.includes(node))
      throw new RyokanError(
        'state',
        msg`[certificate.pluginDisabled] ACME plugin '${plugin.id}' is not enabled for node '${node}'`,
      );
    return { ...entry, plugin };
  });
  if (domains.length === 0)
    throw new RyokanError(
      'state',
      msg`[certificate.noDomains] node '${node}' has no ACME domains. Add one with 'pvenode config set --acmedomain0 DOMAIN'`,
    );
  return { account: accountOfNode(store, node), domains };
}

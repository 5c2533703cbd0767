/** Stores the challenge plugins in `priv/acme/plugins.cfg`, in the format of Proxmox VE. */
import { ParameterError, RyokanError } from '@ryokan/api/errors.ts';
import type { ParamsOf } from '@ryokan/api/method.ts';
import type { acmePluginCreate, acmePluginUpdate } from '@ryokan/api/methods/cluster/acme.ts';
import { standalonePlugin } from '@ryokan/api/methods/node/acme-options.ts';
import { splitList } from '@ryokan/api/schema/formats.ts';
import { msg } from '@ryokan/api/text.ts';
import { catalog } from '../../config-store/catalog/catalog.ts';
import {
  changeSections,
  parseSections,
  type Section,
  sectionsDigest,
  sectionValue,
  withValues,
} from '../../config-store/documents/section-document.ts';
import type { ConfigStore } from '../../config-store/store.ts';

export const pluginsPath = catalog.acmePlugins.path();

const withStandalone = (sections: readonly Section[]): readonly Section[] =>
  sections.some(({ id }) => id === standalonePlugin)
    ? sections
    : [...sections, { type: 'standalone', id: standalonePlugin, lines: [] }];

export const listPlugins = (store: Pick<ConfigStore, 'get'>): readonly Section[] =>
  withStandalone(parseSections(store.get(pluginsPath)?.text ?? ''));

export function requirePlugin(plugins: readonly Section[], id: string): Section {
  const plugin = plugins.find((candidate) => candidate.id === id);
  if (plugin) return plugin;
  throw new RyokanError('not-found', msg`[certificate.noPlugin] ACME plugin '${id}' does not exist`);
}

const dataLines = (data: string): string[] =>
  Buffer.from(data, 'base64')
    .toString('utf8')
    .split('\n')
    .map((line) => line.trim())
    .filter((line) => line !== '' && !line.startsWith('#'));

/**
 * Variables of the providers contain an underscore, unlike most of those that control the shell (PATH, IFS, ENV).
 * The prefixes exclude the others, and those of the dynamic linker and of acme.sh itself.
 */
const isAllowedName = (name: string): boolean =>
  ['KEY', 'PROVIDER'].includes(name) ||
  (/^[A-Za-z][A-Za-z0-9]*_\w+$/.test(name) &&
    !/^(LD|BASH|GCONV|GLIBC|OPENSSL|CURL|LE|LOG|OUTPUT|ACME_OPENSSL|PROMPT)_/.test(name));

/** Decodes the credentials of a DNS plugin. Throws a ParameterError, which never contains a value. */
export function parsePluginData(data: string): Map<string, string> {
  const variables = new Map<string, string>();
  const invalid = () =>
    new ParameterError({ data: msg`[certificate.dataFormat] expected KEY=value lines, encoded in base64` });
  if (!/^[A-Za-z0-9+/\s]*={0,2}$/.test(data.trim())) throw invalid();
  for (const line of dataLines(data)) {
    const [, name, value = ''] = /^(?:export )?(\w+)=([^\0]*)$/.exec(line) ?? [];
    if (name === undefined) throw invalid();
    if (!isAllowedName(name))
      throw new ParameterError({
        data: msg`[certificate.dataName] a plugin may not set the variable '${name}'`,
      });
    variables.set(name, value.replace(/^(["'])(.*)\1$/, '$2'));
  }
  return variables;
}

/** Returns the API row of a plugin, which names its credentials but omits their values. */
export function pluginRow(store: ConfigStore, plugin: Section) {
  const { api, nodes, data, disable, 'validation-delay': delay } = Object.fromEntries(plugin.lines);
  const keys = dataLines(data ?? '').flatMap((line) => /^(?:export )?(\w+)=/.exec(line)?.[1] ?? []);
  return {
    plugin: plugin.id,
    type: plugin.type === 'dns' ? ('dns' as const) : ('standalone' as const),
    ...(api === undefined ? {} : { api }),
    ...(data === undefined ? {} : { 'data-keys': keys }),
    ...(disable === '1' ? { disable: 1 as const } : {}),
    ...(nodes === undefined ? {} : { nodes }),
    ...(delay === undefined ? {} : { 'validation-delay': Number(delay) }),
    digest: sectionsDigest(store, pluginsPath),
  };
}

type PluginValues = Omit<ParamsOf<typeof acmePluginCreate>, 'id' | 'type'>;

function applyValues(plugin: Section, values: PluginValues, removed = ''): Section {
  const { data } = values;
  if (data !== undefined) parsePluginData(data);
  const normalized = { ...values, ...(data === undefined ? {} : { data: data.replace(/\s/g, '') }) };
  const changed = withValues(plugin, {
    ...Object.fromEntries(splitList(removed).map((key) => [key, undefined])),
    ...Object.fromEntries(
      Object.entries(normalized).map(([key, value]) => [
        key,
        value === '' ? undefined : [String(typeof value === 'boolean' ? Number(value) : value)],
      ]),
    ),
  });
  if (changed.type === 'dns' && sectionValue(changed, 'api') === undefined)
    throw new ParameterError({ api: msg`[certificate.apiRequired] a DNS plugin needs a provider` });
  return changed;
}

export const createPlugin = (
  store: ConfigStore,
  { id, type, ...values }: ParamsOf<typeof acmePluginCreate>,
  author: string,
): Promise<void> =>
  changeSections(store, pluginsPath, { author }, (stored) => {
    if (withStandalone(stored).some((plugin) => plugin.id === id))
      throw new RyokanError('exists', msg`[certificate.pluginExists] ACME plugin '${id}' already exists`);
    return [...stored, applyValues({ type, id, lines: [] }, values)];
  });

export const updatePlugin = (
  store: ConfigStore,
  { id, digest, delete: removed, ...values }: ParamsOf<typeof acmePluginUpdate>,
  author: string,
): Promise<void> =>
  changeSections(store, pluginsPath, { author, digest }, (stored) => {
    const plugins = id === standalonePlugin ? withStandalone(stored) : stored;
    const changed = applyValues(requirePlugin(plugins, id), values, removed);
    return plugins.map((plugin) => (plugin.id === id ? changed : plugin));
  });

export const deletePlugin = (store: ConfigStore, id: string, author: string): Promise<void> =>
  changeSections(store, pluginsPath, { author }, (stored) => {
    requirePlugin(withStandalone(stored), id);
    return stored.filter((plugin) => plugin.id !== id);
  });

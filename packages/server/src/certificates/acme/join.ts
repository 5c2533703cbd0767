/**
 * Transfers the ACME accounts and plugins of a joining node, so that its certificate is still renewed. If the cluster
 * has another one of the same name, the node's gets the suffix `-NODE`.
 */
import { defaultAcmeAccount, standalonePlugin } from '@ryokan/api/methods/node/acme-options.ts';
import { msg, type Text } from '@ryokan/api/text.ts';
import { nodeOptionsPath } from '../../config-store/documents/datacenter-options.ts';
import { formatSections, parseSections } from '../../config-store/documents/section-document.ts';
import type { ConfigStore, Write } from '../../config-store/store.ts';
import { unusedName } from '../../util/text/unused-name.ts';
import { accountNames, accountPath } from './accounts.ts';
import { pluginsPath } from './plugins.ts';

type Documents = Pick<ConfigStore, 'get' | 'list'>;

interface Parts {
  readonly node: string;
  readonly own: Documents;
  readonly cluster: Documents;
}

const pluginsOf = (store: Documents) => parseSections(store.get(pluginsPath)?.text ?? '');

/** The result is the same after a part of the merge was written, so an interrupted join can be repeated. */
function renamesOf({ node, own, cluster }: Parts) {
  const freeName = (name: string, mine: string, theirs: (name: string) => string | undefined) => {
    const isTaken = (candidate: string) => (theirs(candidate) ?? mine) !== mine;
    return isTaken(name) ? unusedName(`${name}-${node}`, isTaken) : name;
  };
  const accountIn = (store: Documents) => (name: string) => store.get(accountPath(name))?.text;
  const pluginIn = (store: Documents) => (name: string) => {
    const plugin = pluginsOf(store).find(({ id }) => id === name);
    return plugin && JSON.stringify([plugin.type, plugin.lines]);
  };
  const renames = (names: readonly string[], contentIn: typeof accountIn) =>
    new Map(names.map((name) => [name, freeName(name, contentIn(own)(name) ?? '', contentIn(cluster))]));
  const plugins = pluginsOf(own).flatMap(({ id }) => (id === standalonePlugin ? [] : [id]));
  return { accounts: renames(accountNames(own), accountIn), plugins: renames(plugins, pluginIn) };
}

export function acmeJoinNotes(parts: Parts): Text[] {
  const { accounts, plugins } = renamesOf(parts);
  return [...accounts, ...plugins]
    .filter(([name, next]) => name !== next)
    .map(
      ([name, next]) =>
        msg`[certificate.joinRenamed] The cluster has a different ACME account or plugin '${name}': that of this node is renamed to '${next}'`,
    );
}

export function joinedAcmeDocuments(parts: Parts): [path: string, text: string | undefined][] {
  const { own, cluster } = parts;
  const { accounts, plugins } = renamesOf(parts);
  const theirs = pluginsOf(cluster);
  const added = pluginsOf(own).flatMap((plugin) => {
    const id = plugins.get(plugin.id);
    return id === undefined || theirs.some((other) => other.id === id) ? [] : [{ ...plugin, id }];
  });
  return [
    ...[...accounts].map(([name, next]): [string, string | undefined] => [
      accountPath(next),
      own.get(accountPath(name))?.text,
    ]),
    [
      pluginsPath,
      added.length === 0 ? undefined : formatSections([...theirs, ...added], cluster.get(pluginsPath)?.text),
    ],
  ];
}

/** Applies the new names to the node's config. Other documents are returned unchanged. */
export function withAcmeRenames(parts: Parts, { path, text }: { path: string; text: string }): Write {
  if (path !== nodeOptionsPath(parts.node) || !/^acme/m.test(text)) return { path, text };
  const { accounts, plugins } = renamesOf(parts);
  const renamed = text.replace(
    /^(acmedomain\d+:.*\bplugin=)([\w-]+)/gm,
    (_all, before: string, name: string) => `${before}${plugins.get(name) ?? name}`,
  );
  const members = /^acme:(.*)$/m.exec(text)?.[1]?.trim().split(',') ?? [];
  const name =
    members.find((member) => member.startsWith('account='))?.slice('account='.length) ?? defaultAcmeAccount;
  const next = accounts.get(name) ?? name;
  if (next === name) return { path, text: renamed };
  const others = members.filter((member) => member !== '' && !member.startsWith('account='));
  const line = `acme: ${[`account=${next}`, ...others].join(',')}\n`;
  return { path, text: `${line}${renamed.replace(/^acme:.*\n?/gm, '')}` };
}

import { expect, test } from 'vitest';
import { MemoryStore } from '../../config-store/memory-store.ts';
import { ownDocuments, sharedDocuments } from '../../procedures/join/documents/rules.ts';
import { noRenames } from '../../procedures/join/join-plan.ts';
import { maskValues } from './dns-challenge.ts';
import { assertValidAcmeChange, planOrder } from './node-config.ts';
import { createPlugin, parsePluginData, updatePlugin } from './plugins.ts';

const base64 = (text: string) => Buffer.from(text).toString('base64');

async function storeWith(node: string, config: string) {
  const store = new MemoryStore();
  const account = JSON.stringify({ directory: `https://ca.example/${node}`, location: node, key: node });
  await store.commit(
    [],
    [
      { path: 'priv/acme/default', text: account },
      { path: `nodes/${node}/config`, text: config },
    ],
  );
  await createPlugin(store, { id: 'dns', type: 'dns', api: 'cf', data: base64(`CF_Token=${node}`) }, 'test');
  return store;
}

test('parses quoted values, comments and Windows line ends in credentials', () => {
  const variables = parsePluginData(base64('# note\r\nCF_Token="a b=c"\r\nexport CF_Email=x\n'));
  expect(Object.fromEntries(variables)).toEqual({ CF_Token: 'a b=c', CF_Email: 'x' });
});

test.each(['PATH=/tmp', 'LD_PRELOAD=x', 'BASH_ENV=x', 'IFS=x', '_ACME_CURL=x', 'no assignment'])(
  'rejects the credential line %s',
  (line) => expect(() => parsePluginData(base64(line))).toThrow(),
);

test('masks credentials in their plain and encoded forms', () => {
  expect(maskValues(`a/b+c, a%2Fb%2Bc, ${base64('a/b+c')}, 1`, ['a/b+c', '1'])).toBe(
    '<masked>, <masked>, <masked>, 1',
  );
});

test('rejects a repeated domain and an unknown plugin', async () => {
  const store = await storeWith('pve1', 'acme: domains=a.example.org\n');
  const change = (acmedomain0: string, removed?: string) => () =>
    assertValidAcmeChange(store, 'pve1', { set: { acmedomain0 }, delete: removed });
  expect(change('A.example.org')).toThrow('more than once');
  expect(change('A.example.org', 'acme')).not.toThrow();
  expect(change('b.example.org,plugin=other')).toThrow("'other' does not exist");
});

test('does not plan an order with a plugin that is restricted to other nodes', async () => {
  const store = await storeWith('pve1', 'acmedomain0: a.example.org,plugin=dns\n');
  await updatePlugin(store, { id: 'dns', nodes: 'pve2' }, 'test');
  expect(() => planOrder(store, 'pve1')).toThrow('not enabled');
});

test.each(['', 'acme: domains=c.example.org\n', 'acme: domains=c.example.org,account=default\n'])(
  'a joining node keeps its account and plugin although the cluster uses their names: %j',
  async (line) => {
    const cluster = await storeWith('pve1', 'acmedomain0: a.example.org,plugin=dns\n');
    const own = await storeWith('pve2', `${line}acmedomain0: b.example.org,plugin=dns\n`);
    const plans = (second: MemoryStore) =>
      [planOrder(cluster, 'pve1'), planOrder(second, 'pve2')].map(({ account, domains }) => [
        account,
        domains.map(({ domain, plugin }) => [domain, plugin.lines]),
      ]);
    const before = plans(own);
    const parts = { node: 'pve2', own, cluster };
    await cluster.commit(
      [],
      [...ownDocuments(parts, noRenames).flat(), ...sharedDocuments(parts, noRenames)],
    );
    expect(plans(cluster)).toEqual(before);
    expect(sharedDocuments(parts, noRenames)).toEqual([]);
  },
);

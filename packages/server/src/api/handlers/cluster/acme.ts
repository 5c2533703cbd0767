/** Handlers for ACME accounts, directories and challenge plugins. */
import {
  acmeAccountDeactivate,
  acmeAccountGet,
  acmeAccountList,
  acmeAccountRegister,
  acmeAccountUpdate,
  acmeChallengeSchema,
  acmeDirectories,
  acmeIndex,
  acmeMeta,
  acmePluginCreate,
  acmePluginDelete,
  acmePluginGet,
  acmePluginList,
  acmePluginUpdate,
  acmeTerms,
} from '@ryokan/api/methods/cluster/acme.ts';
import { defaultAcmeAccount } from '@ryokan/api/methods/node/acme-options.ts';
import {
  deactivateAccount,
  registerAccount,
  updateAccount,
} from '../../../certificates/acme/account-tasks.ts';
import {
  accountNames,
  assertAccountExists,
  assertAccountIsNew,
  requireAccount,
} from '../../../certificates/acme/accounts.ts';
import {
  directoryOrDefault,
  knownDirectories,
  readDirectoryMeta,
} from '../../../certificates/acme/directory.ts';
import { listDnsProviders } from '../../../certificates/acme/dns-providers.ts';
import {
  createPlugin,
  deletePlugin,
  listPlugins,
  pluginRow,
  requirePlugin,
  updatePlugin,
} from '../../../certificates/acme/plugins.ts';
import type { ConfigStore } from '../../../config-store/store.ts';
import type { Services } from '../../../node/services.ts';
import { childrenOf } from '../../directory.ts';
import type { Call, HandlerTable } from '../../handler-table.ts';
import { urlReach } from '../../policy/url-policy.ts';

export function acmeHandlers(table: HandlerTable, services: Services): void {
  const { store } = services;
  const readMeta = ({ directory }: { directory?: string }, { user, signal }: Call) =>
    readDirectoryMeta(store, directoryOrDefault(directory), { reach: urlReach(services, user), signal });
  table.on(acmeIndex, () => childrenOf(acmeIndex, 'name'));
  table.on(acmeDirectories, () => knownDirectories);
  table.on(acmeMeta, readMeta);
  table.on(acmeTerms, async (params, call) => (await readMeta(params, call)).termsOfService ?? null);
  table.on(acmeChallengeSchema, async () => [
    { id: 'standalone', name: 'HTTP', type: 'standalone', schema: {} },
    ...(await listDnsProviders()),
  ]);
  accountHandlers(table, store);
  pluginHandlers(table, store);
}

function accountHandlers(table: HandlerTable, store: ConfigStore): void {
  table.on(acmeAccountList, () => accountNames(store).map((name) => ({ name })));
  table.on(acmeAccountGet, ({ name = defaultAcmeAccount }) => {
    const { account, directory, location, tos } = requireAccount(store, name);
    return { account, directory, location, ...(tos ? { tos } : {}) };
  });
  table.onTask(acmeAccountRegister, {
    check({ name = defaultAcmeAccount, directory }) {
      assertAccountIsNew(store, name);
      directoryOrDefault(directory);
    },
    run: (params, task) => registerAccount(store, params, task),
  });
  table.onTask(acmeAccountUpdate, {
    check: ({ name = defaultAcmeAccount }) => void requireAccount(store, name),
    run: (params, task) => updateAccount(store, params, task),
  });
  table.onTask(acmeAccountDeactivate, {
    check: ({ name = defaultAcmeAccount }) => assertAccountExists(store, name),
    run: (params, task) => deactivateAccount(store, params, task),
  });
}

function pluginHandlers(table: HandlerTable, store: ConfigStore): void {
  table.on(acmePluginList, ({ type }) =>
    listPlugins(store)
      .filter((plugin) => type === undefined || plugin.type === type)
      .map((plugin) => pluginRow(store, plugin)),
  );
  table.on(acmePluginGet, ({ id }) => pluginRow(store, requirePlugin(listPlugins(store), id)));
  table.on(acmePluginCreate, (params, call) => createPlugin(store, params, call.user).then(() => null));
  table.on(acmePluginUpdate, (params, call) => updatePlugin(store, params, call.user).then(() => null));
  table.on(acmePluginDelete, ({ id }, call) => deletePlugin(store, id, call.user).then(() => null));
}

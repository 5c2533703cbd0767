/** Handlers for realm settings and directory sync. */

import { ParameterError } from '@ryokan/api/errors.ts';
import type { ParamsOf } from '@ryokan/api/method.ts';
import {
  accessRealm,
  accessRealmCreate,
  accessRealmDelete,
  accessRealmPreview,
  accessRealmSync,
  accessRealms,
  accessRealmUpdate,
} from '@ryokan/api/methods/access/access-realms.ts';
import { splitList } from '@ryokan/api/schema/formats.ts';
import { fixedRealmFields, realmFields } from '@ryokan/api/schema/realm-options.ts';
import { msg, withTexts } from '@ryokan/api/text.ts';
import { loadDirectoryModules } from '../../../access/realms/directory/load.ts';
import {
  changeRealm,
  createRealm,
  draftChange,
  draftRealm,
  type RealmConfig,
  type RealmValues,
  realmSecret,
  realms,
  realmsDigest,
  removeRealm,
  requireRealm,
  type SecretField,
  secretFields,
  storeSecrets,
} from '../../../access/realms/realm-config.ts';
import { requiredTlsKey } from '../../../access/realms/required-tls.ts';
import { runSync } from '../../../access/realms/sync-task.ts';
import { validateRealm } from '../../../access/realms/validation.ts';
import type { Services } from '../../../node/services.ts';
import type { Call, HandlerTable } from '../../handler-table.ts';
import { urlReach } from '../../policy/url-policy.ts';

export function accessRealmHandlers(table: HandlerTable, services: Services): void {
  const { store } = services;
  table.on(accessRealms, () => realms(store).map(realmRow));
  table.on(accessRealm, ({ realm }) => formatRealm(requireRealm(store, realm), realmsDigest(store)));
  table.on(accessRealmCreate, async (params, call) => {
    const { realm, type } = params;
    const reach = urlReach(services, call.user);
    await validateRealm(params, draftRealm(realm, type, settingsOf(params), reach), params.password);
    await createRealm(store, realm, type, settingsOf(params), call.user, reach);
    await storeSecrets(store, realm, params, [], call.user);
    return null;
  });
  table.on(accessRealmUpdate, async (params, call) => {
    const { realm, digest } = params;
    const remove = splitList(params.delete ?? '');
    const change = { values: settingsOf(params), remove, reach: urlReach(services, call.user) };
    const password = remove.includes('password')
      ? undefined
      : (params.password ?? realmSecret(store, realm, 'password'));
    await validateRealm(params, draftChange(requireRealm(store, realm), change), password);
    await changeRealm(store, realm, { ...change, digest }, call.user);
    await storeSecrets(store, realm, params, remove, call.user);
    return null;
  });
  table.on(accessRealmDelete, async ({ realm }, call) => {
    await removeRealm(store, realm, call.user);
    return null;
  });
  syncHandlers(table, services);
}

function syncHandlers(table: HandlerTable, services: Services): void {
  const { store } = services;
  table.onTask(accessRealmSync, {
    async check({ realm }) {
      const { storedDirectory } = await loadDirectoryModules();
      storedDirectory(store, realm);
    },
    run: (params, task) => runSync(store, params, task),
  });
  const preview = async (params: ParamsOf<typeof accessRealmPreview>, call: Call) => {
    const { directorySettings, previewSync, storedDirectory, syncOptions } = await loadDirectoryModules();
    const { realm, type } = params;
    authorizePreview(params, call);
    const unsavedRealm = type && draftRealm(realm, type, settingsOf(params), urlReach(services, call.user));
    const settings = unsavedRealm
      ? directorySettings(unsavedRealm, params.password)
      : storedDirectory(store, realm);
    const options = syncOptions(store, unsavedRealm ?? requireRealm(store, realm), params);
    const { url, users, groups, changes, warnings } = await previewSync(
      store,
      settings,
      options,
      call.signal,
    );
    return {
      server: url,
      users,
      groups,
      changes: changes.slice(0, 1000),
      total: changes.length,
      ...withTexts({ warnings }),
    };
  };
  table.on(accessRealmPreview, preview, { plan: authorizePreview });
}

/**
 * Checks permissions for a sync preview. Testing unsaved settings requires Realm.Allocate, because the node
 * connects to whichever server they specify.
 */
function authorizePreview(params: ParamsOf<typeof accessRealmPreview>, call: Call): void {
  if (params.type !== undefined) return call.authorize('/access/realm', ['Realm.Allocate']);
  const given = Object.keys(settingsOf(params));
  if (given.length > 0 || params.password !== undefined) {
    throw new ParameterError({
      type: msg`[access.realmTypeNeeded] required to test settings that are not saved yet`,
    });
  }
  if (call.can('/access/realm', ['Realm.Allocate'])) return;
  call.authorize(`/access/realm/${params.realm}`, ['Realm.AllocateUser']);
  call.authorize('/access/groups', ['User.Modify']);
}

function realmRow({ realm, type, options }: RealmConfig) {
  return {
    realm,
    type,
    ...(options.has('comment') ? { comment: options.get('comment') } : {}),
    ...(options.get('default') === '1' ? { default: 1 as const } : {}),
    ...(options.has('tfa') ? { tfa: options.get('tfa') } : {}),
  };
}

type FormattedRealm = { type: string; digest: string; comment?: string; default?: 0 | 1 };

/** Formats realm settings for the API. Converts numeric values to numbers and omits secrets. */
function formatRealm({ type, options }: RealmConfig, digest: string): FormattedRealm {
  const entries = [...options].filter(
    ([key]) => key !== requiredTlsKey && !secretFields.includes(key as SecretField),
  );
  const typed = entries.map(([key, value]) => [key, isNumeric(key) ? Number(value) : value] as const);
  return { ...Object.fromEntries(typed), type, digest };
}

function isNumeric(key: string): boolean {
  const schema = Object.hasOwn(realmFields, key) ? realmFields[key as keyof typeof realmFields] : undefined;
  return schema?.type === 'boolean' || schema?.type === 'integer';
}

/** Extracts the realm settings from the request parameters, excluding secrets. */
function settingsOf(params: Readonly<Record<string, unknown>>): RealmValues {
  const names = [...Object.keys(realmFields), ...Object.keys(fixedRealmFields)];
  const given = names.filter(
    (key) => params[key] !== undefined && !secretFields.includes(key as SecretField),
  );
  return Object.fromEntries(given.map((key) => [key, params[key] as string | number | boolean]));
}

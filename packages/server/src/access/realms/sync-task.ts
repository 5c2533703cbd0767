/** The task that syncs a realm with its directory and logs each change. */
import type { ParamsOf } from '@ryokan/api/method.ts';
import type { accessRealmSync } from '@ryokan/api/methods/access/access-realms.ts';
import { msg } from '@ryokan/api/text.ts';
import type { ConfigStore } from '../../config-store/store.ts';
import type { TaskContext } from '../../tasks/task.ts';
import { loadDirectoryModules } from './directory/load.ts';
import { requireRealm } from './realm-config.ts';

export async function runSync(
  store: ConfigStore,
  params: ParamsOf<typeof accessRealmSync>,
  task: TaskContext,
): Promise<void> {
  const { previewSync, storedDirectory, syncOptions, syncRealm } = await loadDirectoryModules();
  const { realm, 'dry-run': dryRun = false } = params;
  const settings = storedDirectory(store, realm);
  const options = syncOptions(store, requireRealm(store, realm), params);
  task.log(
    msg`[access.readingRealm] reading ${options.scope === 'both' ? 'users and groups' : options.scope} from realm '${realm}'`,
  );
  const result = dryRun
    ? await previewSync(store, settings, options, task.signal)
    : await syncRealm(store, settings, options, task.user, task.signal);
  task.log(msg`[access.realmRead] ${result.url} has ${result.users} users and ${result.groups} groups`);
  for (const line of result.warnings) task.warn(line);
  for (const { kind, action, id, detail } of result.changes)
    task.log(
      msg`[access.syncChange] ${action === 'disable' ? disableWords : changeWords[kind][action]} '${id}'${detail ? ` (${detail})` : ''}`,
    );
  if (result.changes.length === 0) task.log(msg`[access.syncUpToDate] Users and groups are up to date`);
  if (dryRun) task.log(msg`[access.syncDryRun] Dry run: nothing was changed`);
}

const disableWords = msg`[access.syncDisablesUser] disable deleted user`;

const changeWords = {
  user: {
    create: msg`[access.syncCreatesUser] create user`,
    update: msg`[access.syncUpdatesUser] update user`,
    remove: msg`[access.syncRemovesUser] remove user`,
    'remove-acl': msg`[access.syncRemovesUserAcl] remove-acl user`,
  },
  group: {
    create: msg`[access.syncCreatesGroup] create group`,
    update: msg`[access.syncUpdatesGroup] update group`,
    remove: msg`[access.syncRemovesGroup] remove group`,
    'remove-acl': msg`[access.syncRemovesGroupAcl] remove-acl group`,
  },
} as const;

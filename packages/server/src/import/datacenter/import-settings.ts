/** Imports users, pools, permissions and backup jobs from the config.db of Proxmox VE or from a connected source. */
import { ParameterError } from '@ryokan/api/errors.ts';
import {
  type ImportedSetting,
  type SettingsSelection,
  settingKinds,
} from '@ryokan/api/methods/migration/adoption.ts';
import { msg } from '@ryokan/api/text.ts';
import { copyOfAccess, editAccess, shadowCfg, tfaCfg, userCfg } from '../../access/access-documents.ts';
import { findRealm } from '../../access/realms/realm-config.ts';
import { jobSectionType } from '../../backup/core/job-selection.ts';
import type { BackupServices } from '../../backup/core/services.ts';
import { createGuestJob } from '../../backup/take/job-changes.ts';
import { requireGuestOwner } from '../../guests/core/guest-store.ts';
import { jobsCfg } from '../../tasks/jobs/jobs.ts';
import { vzdumpCron } from '../../tasks/jobs/vzdump-cron.ts';
import { readConfigDb } from '../adopt/config-db.ts';
import { oldGuests, parsePairs, presentVmids } from '../adopt/old-guests.ts';
import { importedVmid } from '../assistant/claim.ts';
import { listEntries } from '../assistant/queue.ts';
import type { Retirement } from '../assistant/source.ts';
import { withSource } from '../assistant/sources.ts';
import { mergeAccess } from './access.ts';
import { planBackupJobs } from './backup-jobs.ts';
import type { SettingsContext } from './context.ts';
import { withRetiredMembers } from './retired-guests.ts';

type Origin = Pick<SettingsContext, 'files' | 'vmids' | 'retirements'>;

export async function readSettings(
  services: BackupServices,
  selection: SettingsSelection,
  signal: AbortSignal,
): Promise<SettingsContext> {
  const { store, storage } = services;
  const given = [...parsePairs(selection['vmid-map'])].map(
    ([old, vmid]) => [Number(old), Number(vmid)] as const,
  );
  // A permission on a free VMID would apply to the next guest that gets it.
  for (const [, vmid] of given) requireGuestOwner(store, vmid);
  const { files, vmids, retirements } = await readOrigin(services, selection, signal);
  const storages = parsePairs(selection['storage-map']);
  return {
    selection,
    files,
    retirements,
    kinds: selection.only?.split(',') ?? settingKinds,
    vmids: new Map([...vmids, ...given]),
    storageOf: (id) =>
      storage.configs().find((config) => config.storage === (storages.get(id) ?? id))?.storage,
    hasRealm: (realm) => findRealm(store, realm) !== undefined,
  };
}

async function readOrigin(
  services: BackupServices,
  { path, source }: SettingsSelection,
  signal: AbortSignal,
): Promise<Origin> {
  if (source !== undefined && path === undefined) return readSource(services, source, signal);
  if (path === undefined || source !== undefined)
    throw new ParameterError({ path: msg`[adopt.pathOrSource] specify either path or source` });
  const db = await readConfigDb(path, services.paths.run);
  return { files: db.files, vmids: presentVmids(services.store, oldGuests(db), new Map()) };
}

const readSource = (services: BackupServices, id: string, signal: AbortSignal): Promise<Origin> =>
  withSource(services, id, signal, async (source) => {
    if (!source.readClusterFile)
      throw new ParameterError({
        source: msg`[adopt.notProxmox] settings can only be imported from Proxmox VE`,
      });
    const files = new Map<string, string>();
    for (const name of [userCfg, shadowCfg, tfaCfg, jobsCfg, vzdumpCron])
      files.set(name, (await source.readClusterFile(name)) ?? '');
    const vmids = new Map<number, number>();
    const retirements = new Map<string, Retirement>();
    for (const entry of listEntries(services.paths)) {
      const vmid =
        entry.source === id && entry.action === 'cutover' ? importedVmid(services, entry) : undefined;
      if (vmid !== undefined) vmids.set(Number(entry.guest), vmid);
      if (vmid !== undefined && entry.retirement) retirements.set(entry.guest, entry.retirement);
    }
    files.set(userCfg, withRetiredMembers(files.get(userCfg) ?? '', retirements));
    return { files, vmids, retirements };
  });

const jobsOf = ({ store }: BackupServices, context: SettingsContext) =>
  context.kinds.includes('backup-jobs') ? planBackupJobs(store, context) : [];

export const planSettings = (services: BackupServices, context: SettingsContext): ImportedSetting[] => [
  ...mergeAccess(copyOfAccess(services.store), context),
  ...jobsOf(services, context).map(({ result }) => result),
];

/** All access changes are one transaction. After a failure, the same request adds the remaining jobs. */
export async function importSettings(
  services: BackupServices,
  context: SettingsContext,
  author: string,
): Promise<ImportedSetting[]> {
  const results = await editAccess(services.store, author, (state) => mergeAccess(state, context));
  for (const { result, params } of jobsOf(services, context)) {
    if (params) await createGuestJob(services, { type: jobSectionType, id: result.name, author }, params);
    results.push(result);
  }
  return results;
}

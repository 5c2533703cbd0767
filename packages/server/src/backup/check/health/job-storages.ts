/** Finds the storages of backup jobs, and reports the jobs whose next run will fail because of them. */
import { type AnyText, msg } from '@ryokan/api/text.ts';
import { type Section, sectionValue } from '../../../config-store/documents/section-document.ts';
import type { ConfigStore } from '../../../config-store/store.ts';
import { type Finding, finding } from '../../../host/health-check.ts';
import {
  acceptsBackups,
  isForNode,
  isOn,
  parseStorageConfig,
  storageConfigPath,
} from '../../../storage/core/config/storage-config.ts';
import { isEnabled, jobs } from '../../../tasks/jobs/jobs.ts';
import { firstStorage } from '../../core/default-job.ts';
import { jobSectionType } from '../../core/job-selection.ts';
import type { Protection } from '../protection/protection.ts';

/** A hook script may enable the storage for each run, which is usual for removable disks. */
const isCheckable = (job: Section): boolean => sectionValue(job, 'script') === undefined;

export const storagesOfJob = (job: Section): string[] =>
  ['storage', 'copy-to'].flatMap((key) => sectionValue(job, key) ?? []);

/** Returns the storages that enabled jobs write to, except for `local`, which is meant for guests too. */
export function backupTargets(store: ConfigStore): Set<string> {
  const targets = jobs(store, jobSectionType).filter(isEnabled).flatMap(storagesOfJob);
  return new Set(targets.filter((storage) => storage !== firstStorage));
}

/** Returns why the next run of the job will fail on every node, whatever the result of its last run. */
export function jobStorageProblem(store: ConfigStore, job: Section): AnyText | undefined {
  const document = store.get(storageConfigPath);
  if (!document || !isCheckable(job)) return undefined;
  const { storages } = parseStorageConfig(document.text);
  const unusable = storagesOfJob(job).find((name) => {
    const config = storages.find(({ storage }) => storage === name);
    return !config || !acceptsBackups(config) || isOn(config.properties.disable);
  });
  if (unusable === undefined) return undefined;
  return msg`[backup.jobStorageGone] storage '${unusable}' does not exist, is disabled or does not allow backups. Select another storage`;
}

export function jobStorageFindings(store: ConfigStore, covered: readonly Protection[]): Finding[] {
  const document = store.get(storageConfigPath);
  if (!document) return [];
  const { storages } = parseStorageConfig(document.text);
  return [...nodesByStorage(covered)].flatMap(([name, nodes]) => {
    const config = storages.find(({ storage }) => storage === name);
    if (!config || !acceptsBackups(config)) return unusableFinding(name);
    if (isOn(config.properties.disable)) return disabledFinding(name);
    const excluded = [...nodes].filter((node) => !isForNode(config, node));
    return excluded.length > 0 ? restrictedFinding(name, excluded.sort()) : [];
  });
}

/** Returns the nodes on which the jobs use each storage. */
function nodesByStorage(covered: readonly Protection[]): Map<string, Set<string>> {
  const used = new Map<string, Set<string>>();
  for (const { guest, jobs: ofGuest } of covered) {
    const names = ofGuest.filter(isCheckable).flatMap(storagesOfJob);
    for (const name of names) used.set(name, (used.get(name) ?? new Set<string>()).add(guest.node));
  }
  return used;
}

const restrictedFinding = (storage: string, nodes: readonly string[]): Finding =>
  finding(
    `backups-storage-restricted-${storage}`,
    'warning',
    msg`[health.jobStorageRestricted] A backup job uses the storage '${storage}' for guests on nodes that do not have it: ${nodes.join(', ')}.`,
    {
      subject: `storage/${storage}`,
      remedy: msg`[health.jobStorageRestrictedRemedy] Add the nodes to the storage, or back up their guests with another job.`,
    },
  );

const disabledFinding = (storage: string): Finding =>
  finding(
    `backups-storage-disabled-${storage}`,
    'warning',
    msg`[health.jobStorageDisabled] A backup job uses the storage '${storage}', which is disabled.`,
    {
      subject: `storage/${storage}`,
      remedy: msg`[health.jobStorageRemedy] Enable the storage, or select another one in the job.`,
    },
  );

const unusableFinding = (storage: string): Finding =>
  finding(
    `backups-storage-unusable-${storage}`,
    'warning',
    msg`[health.jobStorageUnusable] A backup job uses the storage '${storage}', which does not exist or does not allow backups.`,
    {
      subject: `storage/${storage}`,
      remedy: msg`[health.jobStorageUnusableRemedy] Select a storage with the content type 'backup' in the job.`,
    },
  );

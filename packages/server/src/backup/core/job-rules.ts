/** Collects what the backup jobs of the whole cluster would keep of one guest on one storage or in one folder. */

import { join, resolve } from 'node:path';
import type { Retention } from '@ryokan/api/retention.ts';
import type { BackupOptions } from '@ryokan/api/schema/backup-options.ts';
import { readUserConfig } from '../../access/access-documents.ts';
import { poolOf } from '../../access/pools.ts';
import { restoreTime } from '../../config-store/documents/restore-time.ts';
import { type Section, sectionValue } from '../../config-store/documents/section-document.ts';
import type { GuestServices } from '../../guests/core/guest-services.ts';
import { guestOwner, guestProperties } from '../../guests/core/guest-store.ts';
import { isOn, locationId } from '../../storage/core/config/storage-config.ts';
import { isEnabled, jobs } from '../../tasks/jobs/jobs.ts';
import { backupState } from './guest-state.ts';
import { jobSectionType, selectionIn, selectionOf } from './job-selection.ts';
import { readNodeDefaults } from './node-defaults.ts';
import { type DestinationAddress, destinationAddress, parseRetention } from './options.ts';
import { planRun } from './run-plan.ts';

export interface JobRule {
  readonly id: string;
  /** Applies to the backups that the job has written here. Undefined if no retention is set anywhere. */
  readonly retention: Retention | undefined;
  readonly writesHere: boolean;
  readonly copiesHere: boolean;
  /** True if the job selects the guest, or would if the guest were on the job's node. */
  readonly selectsGuest: boolean;
  /** False if the job is disabled, or restricted to another node than that of the guest. */
  readonly isActive: boolean;
}

export interface JobRules {
  readonly jobs: readonly JobRule[];
  /** The retention of the storage, which also applies to the copies that it receives. */
  readonly ofStorage: Retention | undefined;
  /** When the jobs were last restored from a backup of the config, in seconds since the epoch. */
  readonly restoredAt?: number;
  /** Returns true if the storage with this ID is the place that is pruned, possibly under another name. */
  isHere(storage: string): boolean;
}

export const keepAll: Retention = { 'keep-all': true };

type Services = Pick<GuestServices, 'store' | 'storage' | 'settings'>;

export const jobRules = (services: Services, place: DestinationAddress, vmid: number): JobRules =>
  jobRulesAt(services, place)(vmid);

/** Like `jobRules`, for many guests. The jobs are evaluated once for all guests that have the same defaults. */
export function jobRulesAt(services: Services, place: DestinationAddress): (vmid: number) => JobRules {
  const { store, settings } = services;
  const users = readUserConfig(store);
  const { isHere, retentionAt } = locate(services, place);
  const ruleOf = (job: Section, defaults: BackupOptions) => {
    const option = (key: string) => sectionValue(job, key);
    const given = ['storage', 'dumpdir'].flatMap((key) => (option(key) ? [[key, option(key)]] : []));
    const { options } = planRun(Object.fromEntries(given), defaults);
    const removes = option('remove') === undefined ? options.remove !== false : isOn(option('remove'));
    const backsUp = !isOn(option('test-only'));
    const copyTo = option('copy-to');
    const { node, ...selection } = selectionIn(job);
    const destination = destinationAddress(options);
    const ofStorage = retentionAt(isHere(destination) ? destination : place);
    return {
      id: job.id,
      retention: removes
        ? readRetention(option('prune-backups') ?? ofStorage ?? options.fallbackRetention)
        : keepAll,
      writesHere: backsUp && isHere(destination),
      copiesHere: backsUp && copyTo !== undefined && isHere({ kind: 'storage', storage: copyTo }),
      selects: selectionOf(selection),
      isOn: isEnabled(job),
      node,
    };
  };
  const byDefaults = new Map<string, ReturnType<typeof ruleOf>[]>();
  const ofStorage = readRetention(retentionAt(place));
  const restoredAt = restoreTime(store);
  return (vmid) => {
    const owner = guestOwner(store, vmid);
    const isLocal = (owner?.node ?? settings.node) === settings.node;
    // /etc/vzdump.conf of another node is unknown, except for the storage that its last backup has recorded.
    const storage = isLocal ? undefined : backupState(store, vmid).defaultStorage;
    const key = `${isLocal} ${storage}`;
    if (!byDefaults.has(key)) {
      const defaults = isLocal ? readNodeDefaults().options : storage === undefined ? {} : { storage };
      byDefaults.set(
        key,
        jobs(store, jobSectionType).map((job) => ruleOf(job, defaults)),
      );
    }
    const guest = owner && {
      vmid,
      node: owner.node,
      pool: poolOf(users, vmid),
      tags: guestProperties(store, owner.type, owner.node, vmid).tags,
    };
    return {
      jobs: (byDefaults.get(key) ?? []).map((rule) => ({
        id: rule.id,
        retention: rule.retention,
        writesHere: rule.writesHere,
        copiesHere: rule.copiesHere,
        selectsGuest: guest !== undefined && rule.selects(guest),
        isActive: rule.isOn && (rule.node === undefined || rule.node === owner?.node),
      })),
      ofStorage,
      restoredAt,
      isHere: (storage) => isHere({ kind: 'storage', storage }),
    };
  };
}

/** Several storages, and the folder of `--dumpdir`, can lead to the same backups. */
function locate({ storage: storages }: Services, place: DestinationAddress) {
  const configs = storages.configs();
  const configOf = (address: DestinationAddress) =>
    configs.find(({ storage, properties: { path } }) =>
      address.kind === 'storage'
        ? storage === address.storage
        : path !== undefined && resolve(join(path, 'dump')) === address.path,
    );
  const keyOf = (address: DestinationAddress) => {
    const config = configOf(address);
    return config ? locationId(config) : JSON.stringify(address);
  };
  const key = keyOf(place);
  return {
    isHere: (address: DestinationAddress) => keyOf(address) === key,
    retentionAt: (address: DestinationAddress) => configOf(address)?.properties['prune-backups'],
  };
}

/** An invalid retention keeps everything, because it is unknown what its author wanted to keep. */
function readRetention(text: string | undefined): Retention | undefined {
  try {
    return text === undefined ? undefined : parseRetention(text);
  } catch {
    return keepAll;
  }
}

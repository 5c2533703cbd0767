/** Reads, changes and schedules standby jobs, which are `standby` sections in `jobs.cfg`. */
import { ParameterError, RyokanError } from '@ryokan/api/errors.ts';
import { standbyDefaults, standbyRun } from '@ryokan/api/methods/backup/standby.ts';
import type { Retention } from '@ryokan/api/retention.ts';
import { readPropertyString } from '@ryokan/api/schema/property-string.ts';
import { PruneBackups } from '@ryokan/api/schema/storage-options.ts';
import { msg } from '@ryokan/api/text.ts';
import { vmidsIn } from '../backup/core/job-selection.ts';
import type { BackupServices } from '../backup/core/services.ts';
import { configDigest } from '../config-store/digest.ts';
import { type Section, sectionValue } from '../config-store/documents/section-document.ts';
import type { ConfigStore } from '../config-store/store.ts';
import type { Attachment } from '../guests/core/config/standby-mark.ts';
import { siteOfStorage } from '../sites/standby-interface.ts';
import type { JobType } from '../tasks/jobs/job-scheduler.ts';
import { jobs, requireJob } from '../tasks/jobs/jobs.ts';

export const standbySection = 'standby';

export interface StandbyJobConfig {
  readonly id: string;
  readonly section: Section;
  readonly node: string;
  readonly source: string;
  /** The storage for the recovery points. */
  readonly points: string;
  readonly maxAgeSeconds: number;
  /** In bytes per second. */
  readonly rate: number | undefined;
  readonly allowsPrivileged: boolean;
  /** Changes with the settings that the config of a standby depends on. */
  readonly settingsDigest: string;
  /** Throws 'parameter' if it is invalid. */
  retention(): Retention;
  selects(sourceVmid: number): boolean;
  /** Returns undefined if the job does not map this storage. */
  storageFor(source: string): string | undefined;
  /** Returns undefined if the job does not map this bridge. */
  networkFor(source: Attachment): Attachment | undefined;
  /** Returns the VMID that the user has chosen for a new standby. */
  vmidFor(sourceVmid: number): number | undefined;
}

export function jobFromSection(section: Section): StandbyJobConfig {
  const value = (key: string) => sectionValue(section, key);
  const mapped = (key: string, name: string | number) =>
    value(key)
      ?.split(',')
      .find((pair) => pair.startsWith(`${name}=`))
      ?.split('=')[1];
  const [named, excluded] = [vmidsIn(value('vmid')), vmidsIn(value('exclude'))];
  return {
    id: section.id,
    section,
    node: value('node') ?? '',
    source: value('source') ?? '',
    points: value('points') ?? '',
    maxAgeSeconds: 60 * (Number(value('max-age')) || standbyDefaults.maxAgeMinutes),
    rate: Number(value('bwlimit')) * 1024 || undefined,
    allowsPrivileged: value('allow-privileged') === '1',
    settingsDigest: configDigest(JSON.stringify(['bridge', 'network-map'].map(value))),
    retention: () => parseRetention(value('retention') ?? standbyDefaults.retention),
    selects: (vmid) => (named.size === 0 || named.has(vmid)) && !excluded.has(vmid),
    storageFor: (source) => mapped('storage-map', source) ?? value('storage'),
    networkFor(source) {
      const [bridge, vlan = source.vlan] =
        (mapped('network-map', source.bridge) ?? value('bridge'))?.split(':') ?? [];
      return bridge === undefined ? undefined : { bridge, vlan: Number(vlan) };
    },
    vmidFor: (vmid) => Number(mapped('vmid-map', vmid)) || undefined,
  };
}

function parseRetention(text: string): Retention {
  const retention = readPropertyString(PruneBackups, text).value ?? {};
  const { 'keep-all': keepsAll = false, ...counts } = retention;
  if (keepsAll !== Object.values(counts).some(Boolean)) return retention;
  throw new ParameterError({
    retention: msg`[snapshot.needsRetention] specify either counts such as keep-last=6, or keep-all=1`,
  });
}

export const standbyJobsOf = (store: ConfigStore): StandbyJobConfig[] =>
  jobs(store, standbySection).map(jobFromSection);

/** Throws 'not-found' if there is no such job. */
export const requireStandbyJob = (store: ConfigStore, id: string): StandbyJobConfig =>
  jobFromSection(requireJob(store, standbySection, id));

/** Like `requireStandbyJob`, but also throws 'state' if the job belongs to another node. */
export function requireLocalJob(
  { store, settings }: Pick<BackupServices, 'store' | 'settings'>,
  id: string,
): StandbyJobConfig {
  const job = requireStandbyJob(store, id);
  if (job.node === settings.node) return job;
  throw new RyokanError(
    'state',
    msg`[standby.otherNode] the standby job '${id}' runs on node '${job.node}'. Add --node ${job.node}. If that node is lost, recover its guests on this node, and run 'ryokan standby set ${id} --node ${settings.node}'`,
  );
}

/** Returns the paired site that the job's source belongs to, if any. */
export function siteOfJob(
  { storage }: Pick<BackupServices, 'storage'>,
  job: StandbyJobConfig,
): string | undefined {
  const source = storage.configs().find((config) => config.storage === job.source);
  return source && siteOfStorage(source);
}

/** Held while a task fetches backups for the job. A failover does not need it, so a hanging source cannot delay one. */
export const jobLockName = (id: string): string => `standby-${id}`;

export function standbyJobType({ settings: { node }, tasks, locks }: BackupServices): JobType {
  return {
    type: standbySection,
    node,
    async start(section) {
      const { id } = section;
      if (sectionValue(section, 'node') === node && locks.holder(jobLockName(id)) === undefined)
        await tasks.start(standbyRun, { node, id }, 'root@pam');
    },
  };
}

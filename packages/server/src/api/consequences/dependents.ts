/** Finds the guests and jobs that stop working without a storage, volume, bridge or mapping. */
import { type AnyText, msg } from '@ryokan/api/text.ts';
import { storagesOfJob } from '../../backup/check/health/job-storages.ts';
import { jobSectionType } from '../../backup/core/job-selection.ts';
import type { DocumentChange, PlannedConsequence } from '../../config-store/dry-run.ts';
import type { ConfigStore } from '../../config-store/store.ts';
import { guestsByBridge } from '../../network/sdn/config/cluster-rules.ts';
import { acceptsBackups, parseStorageConfig } from '../../storage/core/config/storage-config.ts';
import { linkedCloneText } from '../../storage/core/volumes.ts';
import {
  configLines,
  findVolumeUsers,
  type VolumeUserServices,
} from '../../storage/deletion/volume-users.ts';
import { jobs } from '../../tasks/jobs/jobs.ts';

export const seesDatacenter = { path: '/', privileges: ['Sys.Audit', 'Sys.Modify'] } as const;

export const networkName = (id: string) => msg`[consequence.network] network '${id}'`;

export const brokenGuest = (vmid: number, detail: AnyText): PlannedConsequence => ({
  action: 'break',
  kind: 'guest',
  id: String(vmid),
  vmid,
  detail,
});

interface Reference {
  readonly vmid: number;
  readonly key: string | undefined;
  readonly section: string | undefined;
}

function brokenBy({ vmid, key = '?', section }: Reference): PlannedConsequence {
  if (section !== undefined && section !== 'PENDING')
    return brokenGuest(vmid, msg`[consequence.snapshotNeeds] its snapshot '${section}' needs it`);
  return brokenGuest(
    vmid,
    key.startsWith('unused')
      ? msg`[consequence.unusedNeeds] its unused disk '${key}' is there`
      : msg`[consequence.startNeeds] it cannot start, because '${key}' needs it`,
  );
}

function guestsWithLine(
  store: ConfigStore,
  matches: (line: string) => boolean,
  only?: string,
): PlannedConsequence[] {
  return [...configLines(store)]
    .filter(({ line, node }) => node === (only ?? node) && matches(line))
    .map(brokenBy);
}

export const volumeDependents = (services: VolumeUserServices, volid: string): PlannedConsequence[] =>
  findVolumeUsers(services, volid)
    .filter(({ isSameVolume }) => isSameVolume)
    .map((user) => (user.isClone ? brokenGuest(user.vmid, linkedCloneText) : brokenBy(user)));

/** With `node`, the storage goes away only on that node. */
export function storageDependents(store: ConfigStore, storage: string, node?: string): PlannedConsequence[] {
  // The first word is the key, which could have the name of a storage.
  const isOnStorage = (line: string) =>
    line
      .split(/[\s,="']+/)
      .slice(1)
      .some((word) => word.startsWith(`${storage}:`));
  return [...guestsWithLine(store, isOnStorage, node), ...jobsWritingTo(store, storage)];
}

/** For the jobs, a storage that no longer accepts backups is the same as a removed one. */
export function contentDependents(
  store: ConfigStore,
  { before, after }: DocumentChange,
): PlannedConsequence[] {
  const accepting = parseStorageConfig(before ?? '').storages.filter(acceptsBackups);
  return parseStorageConfig(after ?? '')
    .storages.filter(
      (config) => !acceptsBackups(config) && accepting.some(({ storage }) => storage === config.storage),
    )
    .flatMap(({ storage }) => jobsWritingTo(store, storage));
}

function jobsWritingTo(store: ConfigStore, storage: string): PlannedConsequence[] {
  return jobs(store, jobSectionType)
    .filter((job) => storagesOfJob(job).includes(storage))
    .map(
      ({ id }): PlannedConsequence => ({
        action: 'break',
        kind: 'job',
        id,
        name: msg`[consequence.backupJob] backup job '${id}'`,
        detail: msg`[consequence.writesTo] it writes to storage '${storage}'`,
        visibleWith: seesDatacenter,
      }),
    );
}

/** `node` is undefined for a network of the whole cluster. */
export const bridgeDependents = (store: ConfigStore, bridge: string, node?: string): PlannedConsequence[] =>
  (guestsByBridge(store).get(bridge) ?? [])
    .filter((guest) => guest.node === (node ?? guest.node))
    .map(({ vmid }) => brokenGuest(vmid, msg`[consequence.connectedTo] it is connected to '${bridge}'`));

/** `prefix` starts the keys of the devices of this kind, such as `hostpci`. */
export const mappingDependents = (store: ConfigStore, prefix: string, id: string): PlannedConsequence[] =>
  guestsWithLine(
    store,
    (line) =>
      line.startsWith(prefix) &&
      line.split(/[\s,]+/).some((word) => [`mapping=${id}`, `dirid=${id}`, id].includes(word)),
  );

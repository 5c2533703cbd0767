/** The unfinished run of the setup. It is stored in the config store, so that any node can resume it. */
import { RyokanError } from '@ryokan/api/errors.ts';
import type { CephSetupChoices, cephSetupSteps } from '@ryokan/api/methods/ceph/setup.ts';
import { taskStatus } from '@ryokan/api/methods/node/tasks.ts';
import { parseUpid } from '@ryokan/api/schema/upid.ts';
import { msg, type TextsByProperty } from '@ryokan/api/text.ts';
import { catalog } from '../../config-store/catalog/catalog.ts';
import { type ConfigStore, update } from '../../config-store/store.ts';
import type { NodeClient } from './node-client.ts';

export const setupRecordPath = catalog.cephSetup.path();
export type SetupStep = (typeof cephSetupSteps)[number];

export interface RecordedDisk {
  readonly node: string;
  readonly devpath: string;
  readonly size: number;
  readonly serial?: string | undefined;
}

export interface SetupRecord {
  readonly upid: string;
  readonly step: SetupStep;
  /** With the defaults filled in, and with a list of disks in place of `all`. */
  readonly choices: CephSetupChoices;
  /** Identifies the chosen disks, whose names can change with a reboot. */
  readonly disks: readonly RecordedDisk[];
  /** Set once a run has started to create the pool. */
  readonly ownsPool: boolean;
  readonly failure?: { readonly error: string; readonly texts?: TextsByProperty };
}

const recordDocument = catalog.cephSetup.as<SetupRecord>(
  () =>
    msg`[ceph.setupRecordDamaged] the record of Ceph's setup is damaged. Delete /etc/pve/${setupRecordPath}`,
);

export const readSetupRecord = recordDocument.read;

export const writeSetupRecord = (store: ConfigStore, record: SetupRecord | undefined, author: string) =>
  update(store, setupRecordPath, () => (record ? recordDocument.format(record) : null), { author });

/**
 * A run whose node does not respond counts as interrupted. If its task is in fact still running, the setup's lock
 * keeps a second one from starting.
 */
export async function isRunning(client: NodeClient, { upid, failure }: SetupRecord): Promise<boolean> {
  if (failure) return false;
  const node = parseUpid(upid)?.node ?? '';
  const task = await client.getOnce(node, taskStatus, { node, upid }).catch(() => undefined);
  return task?.status === 'running';
}

export async function assertSetupNotRunning(store: ConfigStore, client: NodeClient): Promise<void> {
  const record = readSetupRecord(store);
  if (record && (await isRunning(client, record)))
    throw new RyokanError(
      'locked',
      msg`[ceph.setupRunning] the setup of Ceph is running. Wait for its task to end, or stop it`,
    );
}

/** Defines the options of a migration to another cluster and transfers the guest's volumes. */

import { setTimeout as sleep } from 'node:timers/promises';
import { RyokanError } from '@ryokan/api/errors.ts';
import { withExplicitFeatures } from '@ryokan/api/methods/guests/creation-defaults.ts';
import { parseVolumeId } from '@ryokan/api/schema/volume-id.ts';
import { msg } from '@ryokan/api/text.ts';
import { type GuestConfigFile, newConfigFile } from '../../guests/core/config/config-file.ts';
import type { GuestDriver } from '../../guests/core/driver.ts';
import type { GuestServices } from '../../guests/core/guest-services.ts';
import { withPortableMeta } from '../../guests/core/identity.ts';
import type { EgressPolicy } from '../../host/net/egress-policy.ts';
import { sendFormats, sendVolume } from '../../storage/copy/streams/volume-streams.ts';
import type { TaskContext } from '../../tasks/task.ts';
import { waitUntil } from '../../util/wait-until.ts';
import type { NameMapping } from '../name-mapping.ts';
import { type PlacedVolume, withPlacedVolumes } from '../placed-volumes.ts';
import type { TunnelCommands } from './commands.ts';
import { type EndpointOptions, type RemoteCluster, writeInTunnelChunks } from './endpoint.ts';

export interface RemoteMigration {
  readonly vmid: number;
  readonly endpoint: EndpointOptions;
  readonly reach: EgressPolicy;
  readonly targetVmid: number;
  readonly storages: NameMapping;
  readonly bridges: NameMapping;
  readonly remove: boolean;
  /** Lets the target assign a new uid if one of its guests has the uid. */
  readonly allowNewUid: boolean;
  /** Allows live migration of a running VM. */
  readonly online: boolean;
  /**
   * Time in seconds that a running container gets to shut down. If undefined, the container must already be
   * stopped.
   */
  readonly restartWithin: number | undefined;
  /** Rate limit in bytes per second. */
  readonly rateLimit: number | undefined;
}

export interface RemoteSendContext {
  readonly services: GuestServices;
  readonly driver: GuestDriver;
  readonly options: RemoteMigration;
  readonly cluster: RemoteCluster;
  readonly socketPath: string;
  readonly tunnel: TunnelCommands;
  readonly task: TaskContext;
}

export function volumesOf(
  driver: GuestDriver,
  { properties }: GuestConfigFile,
): { key: string; volid: string }[] {
  return Object.entries(properties).flatMap(([key, text]) => {
    const volid =
      driver.config.isVolumeKey(key) && !text.includes('media=cdrom')
        ? driver.config.volumeOf(key, text)
        : undefined;
    return volid === undefined ? [] : [{ key, volid }];
  });
}

/**
 * Returns the config without its lock and snapshots, and with all CD-ROM drives emptied. The uid is left out too,
 * because the target cluster may run a release that rejects it. See `offerUid`.
 */
export function withoutDiscs(driver: GuestDriver, file: GuestConfigFile): GuestConfigFile {
  const own = Object.entries(withPortableMeta(withExplicitFeatures(file.properties))).flatMap(
    ([key, text]) => {
      if (['lock', 'parent', 'vmstate'].includes(key)) return [];
      const isDisc = driver.config.isVolumeKey(key) && text.includes('media=cdrom');
      return [[key, isDisc ? 'none,media=cdrom' : text] as const];
    },
  );
  return newConfigFile(Object.fromEntries(own));
}

/** Sends all volumes except those whose keys are in `without`. Returns the config for the target cluster. */
export async function sendVolumes(
  sending: RemoteSendContext,
  file: GuestConfigFile,
  without: readonly string[] = [],
): Promise<GuestConfigFile> {
  const { driver } = sending;
  const placed = new Map<string, PlacedVolume>();
  for (const { key, volid } of volumesOf(driver, file))
    if (!without.includes(key) && !placed.has(volid))
      placed.set(volid, { volid: await sendOne(sending, volid) });
  return withPlacedVolumes(driver.config, withoutDiscs(driver, file), placed);
}

/** Returns the target storage for a source storage. Throws 'parameter' if no mapping covers it. */
export function storageFor({ storages }: RemoteMigration, storage: string): string {
  const target = storages.get(storage) ?? storages.get('*');
  if (target !== undefined) return target;
  throw new RyokanError(
    'parameter',
    msg`[remote.noStorage] target-storage has no entry for storage '${storage}'`,
  );
}

async function sendOne(sending: RemoteSendContext, volid: string): Promise<string> {
  const { services, options, cluster, socketPath, tunnel, task } = sending;
  const { storage, name } = parseVolumeId(volid);
  const target = storageFor(options, storage);
  const volume = await services.storage.info(volid);
  const formats = (await sendFormats(services, volume)).filter(
    (candidate) => candidate === 'raw+size' || candidate === 'tar+size',
  );
  const importRequest = {
    volname: name.slice(name.lastIndexOf('/') + 1),
    format: volume.format,
    storage: target,
    export_formats: formats.join(','),
    with_snapshots: 0,
    allow_rename: 1,
  };
  const { socket } = await tunnel.run<{ socket: string }>('disk-import', importRequest);
  const { ticket } = await tunnel.run<{ ticket: string }>('ticket', { path: socket });
  const connection = await cluster.connect(socketPath, { ticket, socket });
  const begin = performance.now();
  let sent = 0;
  const sink = async (bytes: Buffer) => {
    await writeInTunnelChunks(connection, bytes);
    sent += bytes.length;
    const due =
      options.rateLimit === undefined ? 0 : (sent / options.rateLimit) * 1000 - (performance.now() - begin);
    if (due > 1) await sleep(due, undefined, { signal: task.signal });
  };
  try {
    const [format = 'raw+size'] = formats;
    await sendVolume(services, { volid, format }, sink, task);
    const importedVolume = async () => {
      // Keep the connection open until the target has read all the data.
      const state = await tunnel.run<{ status: string; volid?: string; msg?: string }>('query-disk-import');
      if (state.status === 'complete' && state.volid !== undefined) {
        task.log(msg`[migration.copied] copied '${volid}'`);
        return state.volid;
      }
      if (state.status !== 'pending')
        throw new RyokanError(
          'failed',
          msg`[remote.importFailed] '${volid}' could not be stored on the target cluster: ${state.msg ?? state.status}`,
        );
      return undefined;
    };
    return await waitUntil(importedVolume, { intervalMs: 200, signal: task.signal });
  } finally {
    connection.destroy();
  }
}

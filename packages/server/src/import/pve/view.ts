/** Gives access to the volumes of a guest: directly, or through a temporary snapshot if it runs and they must be consistent. */
import { posix } from 'node:path';
import { RyokanError } from '@ryokan/api/errors.ts';
import { Type } from '@ryokan/api/schema/types.ts';
import { msg } from '@ryokan/api/text.ts';
import type { ConfigProperties } from '../../guests/core/config/config-file.ts';
import type { SourceNote, SourceView, ViewRequest } from '../assistant/source.ts';
import { printable } from '../assistant/translate.ts';
import type { PveApi } from './api.ts';
import { idsOnVolume, missingError, readConfig, requireVolume, volumesOf } from './config.ts';
import { currentPower, guestPath, initPid, lastChange, type PveGuest } from './guests.ts';
import { type ClusterReader, type FileRequest, unreadableFileText, type VolumeFacts } from './reader.ts';

export interface PveCluster {
  readonly api: PveApi;
  readonly reader: ClusterReader;
}

const probeBytes = 32 * 1024 ** 2;

const volidsOf = (config: ConfigProperties): string[] => volumesOf(config).map(({ volid }) => volid);

export const noLiveViewText = msg`[pveSource.noLiveView] a rehearsal is possible only while this guest is off, because the source cannot provide a temporary snapshot of all its volumes`;

/** `facts` is in the order of `volumesOf`. */
export async function canReadLive(
  api: PveApi,
  guest: PveGuest,
  config: ConfigProperties,
  facts: readonly VolumeFacts[],
): Promise<boolean> {
  // ZFS over iSCSI does not export snapshots. In a volume chain, a running VM's TPM snapshot could not be removed again.
  const tpm = facts[volumesOf(config).findIndex(({ key }) => key === 'tpmstate0')];
  if (tpm?.chain || facts.some(({ type }) => type === 'zfs')) return false;
  const schema = Type.Object({ hasFeature: Type.Unknown() });
  return (
    Number((await api.get(schema, `${guestPath(guest)}/feature`, { feature: 'snapshot' })).hasFeature) === 1
  );
}

export async function openView(
  cluster: PveCluster,
  guest: PveGuest,
  { name, live, isFirstCopy, isRetired }: ViewRequest,
): Promise<SourceView> {
  const { api, reader } = cluster;
  const isRunning = live && (await currentPower(api, guest)) !== 'off';
  const { properties, snapshots } = await readConfig(reader, guest);
  if (isRunning && isFirstCopy && !(await snapshotForChanges(cluster, guest, properties, name)))
    return changingView(cluster, guest, properties);
  const snapshot = isRunning ? name : undefined;
  const config = snapshot ? await ensureSnapshot(cluster, guest, name) : properties;
  const first = snapshots[name];
  const earlier = first && !snapshot ? { snapshot: name, history: snapshotHistory(name, first) } : undefined;
  const address = (key: string) => ({ node: guest.host, volid: requireVolume(config, key).volid, snapshot });
  const inUseError = () =>
    new RyokanError(
      'state',
      msg`[pveSource.inUse] guest ${guest.id} was started or changed at the source, so its copy would be inconsistent. Resume the import to copy it again`,
    );
  const history = async () => {
    if (snapshot) return snapshotHistory(snapshot, config);
    // In this order, a start between the two queries cannot go unnoticed.
    const change = await lastChange(api, guest);
    const power = await currentPower(api, guest, isRetired);
    if (power === 'on') throw inUseError();
    if (power === 'unknown')
      throw new RyokanError(
        'unavailable',
        msg`[pveSource.busy] guest ${guest.id} is locked at the source, for example by a backup. The import continues afterward`,
      );
    return change;
  };
  const initial = await history();
  async function* whileUnchanged(content: AsyncIterable<Buffer>): AsyncGenerator<Buffer> {
    yield* content;
    if ((await history()) !== initial) throw inUseError();
  }
  return {
    openDisk: async (key) => reader.openDisk(address(key), await history(), earlier),
    openFiles(key) {
      const [volume, ids] = [address(key), idsOnVolume(config, requireVolume(config, key))];
      return {
        archive: () => whileUnchanged(reader.readFiles(volume, ids)),
        rsync: (options, input) => whileUnchanged(reader.readFiles(volume, ids, { options, input })),
        stamps: () => whileUnchanged(reader.readFiles(volume, ids, 'stamps')),
      };
    },
  };
}

const snapshotHistory = (name: string, { snaptime }: ConfigProperties): string => `${name} ${snaptime}`;

/** Takes a snapshot if the storages can list the changes since. Returns false otherwise, or if the source refuses. */
async function snapshotForChanges(
  cluster: PveCluster,
  guest: PveGuest,
  config: ConfigProperties,
  name: string,
): Promise<boolean> {
  if (guest.type !== 'qemu') return false;
  const facts = await cluster.reader.inspect(guest.host, volidsOf(config));
  if (facts.length === 0 || facts.some(({ type }) => type !== 'zfspool' && type !== 'rbd')) return false;
  try {
    await ensureSnapshot(cluster, guest, name);
    return true;
  } catch (error) {
    if (!(error instanceof RyokanError) || error.code === 'unavailable') throw error;
    await releaseView(cluster, guest, name);
    return false;
  }
}

/** Reads the volumes while the guest writes to them, which works on every storage and changes nothing at the source. */
function changingView({ api, reader }: PveCluster, guest: PveGuest, config: ConfigProperties): SourceView {
  const address = (key: string) => ({
    node: guest.host,
    volid: requireVolume(config, key).volid,
    isChanging: true,
  });
  async function* read(key: string, request: FileRequest): AsyncGenerator<Buffer> {
    const pid = await initPid(api, guest);
    if (pid === undefined)
      throw new RyokanError(
        'unsupported',
        msg`[pveSource.notRunning] container ${guest.id} is no longer running at the source`,
      );
    const folder = posix.resolve('/', requireVolume(config, key).options.get('mp') ?? '').replace(/\/$/, '');
    yield* reader.readFiles({ ...address(key), mounted: { pid, folder } }, [], request);
  }
  return {
    isChanging: true,
    openDisk: (key) => reader.openDisk(address(key), 'running'),
    openFiles: (key) => ({
      archive: () => read(key, 'archive'),
      stamps: () => read(key, 'stamps'),
      rsync: (options, input) => read(key, { options, input }),
    }),
  };
}

/** Returns the config of the snapshot. Reuses the snapshot of an interrupted attempt, so that its copy can resume. */
async function ensureSnapshot(
  cluster: PveCluster,
  guest: PveGuest,
  snapname: string,
): Promise<ConfigProperties> {
  const { api, reader } = cluster;
  const { properties, snapshots } = await readConfig(reader, guest);
  const existing = snapshots[snapname];
  if (existing && existing.snapstate === undefined) return existing;
  if (existing) await releaseView(cluster, guest, snapname);
  if (!(await canReadLive(api, guest, properties, await reader.inspect(guest.host, volidsOf(properties)))))
    throw new RyokanError('unsupported', noLiveViewText);
  const description = 'Temporary snapshot for an import in Ryokan';
  await api.runTask(guest.host, 'POST', `${guestPath(guest)}/snapshot`, { snapname, description });
  const created = (await readConfig(reader, guest)).snapshots[snapname];
  if (!created) throw missingError(snapname);
  return created;
}

export async function releaseView(
  { api, reader }: PveCluster,
  guest: PveGuest,
  snapname: string,
): Promise<void> {
  const path = `${guestPath(guest)}/snapshot`;
  // Most views have no snapshot. Querying the API lets it clean up while SSH is down.
  const snapshots = await api.get(Type.Array(Type.Object({ name: Type.String() })), path);
  if (!snapshots.some(({ name }) => name === snapname)) return;
  const config = (await readConfig(reader, guest)).snapshots[snapname] ?? {};
  await reader.release(guest.host, volidsOf(config), snapname);
  await api.runTask(guest.host, 'DELETE', `${path}/${snapname}`);
}

/** The copy would fail on a file that the container cannot read, but only after the shutdown. */
export async function checkFiles(
  { api, reader }: PveCluster,
  guest: PveGuest,
  keys: readonly string[],
): Promise<SourceNote[]> {
  const pid = guest.type === 'lxc' ? await initPid(api, guest) : undefined;
  if (pid === undefined) return [];
  const { properties } = await readConfig(reader, guest);
  const notes: SourceNote[] = [];
  for (const volume of volumesOf(properties, keys)) {
    if (!keys.includes(volume.key) || idsOnVolume(properties, volume).length === 0) continue;
    const { key, options } = volume;
    const folder = posix.resolve('/', options.get('mp') ?? '');
    const { path, isComplete } = await reader.findUnreadable(guest.host, pid, folder === '/' ? '' : folder);
    if (path !== undefined)
      notes.push({ level: 'blocker', key, message: unreadableFileText(printable(path)) });
    else if (!isComplete) notes.push({ level: 'info', key, message: incompleteSearchText });
  }
  return notes;
}

const incompleteSearchText = msg`[pveSource.filesUnchecked] Not all files could be checked before the shutdown. The copy reports any that it cannot read.`;

/** Reads the beginning of a volume, even of a running guest. Of a subvolume, only the root folder is opened. */
export async function probeVolume(
  reader: ClusterReader,
  guest: PveGuest,
  key: string,
): Promise<{ bytesPerSecond?: number }> {
  const { volid } = requireVolume((await readConfig(reader, guest)).properties, key);
  const disk = await reader.openDisk({ node: guest.host, volid, isChanging: true }, '');
  try {
    let since: number | undefined;
    let bytes = 0;
    for await (const piece of disk.read({ offset: 0, length: Math.min(disk.size, probeBytes) })) {
      since ??= performance.now();
      if (typeof piece !== 'number') bytes += piece.length;
    }
    if (since === undefined || bytes < probeBytes / 4) return {};
    return { bytesPerSecond: Math.round((bytes * 1000) / (performance.now() - since)) };
  } finally {
    await disk.close();
  }
}

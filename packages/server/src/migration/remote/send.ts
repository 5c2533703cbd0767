/**
 * Migrates a guest to another cluster by sending its volumes and then its config. The local guest is kept
 * until the transfer is complete.
 */

import { RyokanError } from '@ryokan/api/errors.ts';
import type { Text } from '@ryokan/api/text.ts';
import { msg } from '@ryokan/api/text.ts';
import { isInDryRun, reportConsequences } from '../../config-store/dry-run.ts';
import { type GuestConfigFile, serializeConfigFile } from '../../guests/core/config/config-file.ts';
import { assertNotFollowed } from '../../guests/core/config/standby-mark.ts';
import { assertRestoreComplete } from '../../guests/core/copy/incomplete-disk.ts';
import type { GuestServices } from '../../guests/core/guest-services.ts';
import { remoteMigrationPath, updateGuestConfigFile } from '../../guests/core/guest-store.ts';
import { configuredHaGuests } from '../../guests/core/ha-start.ts';
import { removeWithVolumes } from '../../guests/core/removal.ts';
import { heldConsequences } from '../../guests/core/trash/held-consequences.ts';
import { type Guest, withLockedGuest } from '../../guests/guest.ts';
import { guestFirewall } from '../../network/firewall/documents.ts';
import { replicationJobs } from '../../replication/jobs.ts';
import { isEncrypted } from '../../storage/images/volume-ids.ts';
import type { TaskContext } from '../../tasks/task.ts';
import { withPeerWatch } from '../../transfer/peer-watch.ts';
import { lockForMigration } from '../handover.ts';
import { mapName, type NameMapping } from '../name-mapping.ts';
import { migrationStrategies } from '../strategies.ts';
import { cloudInitDrivesOf, withCloudInitRequest } from './cloud-init.ts';
import { TunnelCommands } from './commands.ts';
import { RemoteCluster } from './endpoint.ts';
import { RemoteHandover } from './handover.ts';
import { offerUid } from './identity.ts';
import { type RemoteMigration, type RemoteSendContext, sendVolumes, volumesOf } from './send-volumes.ts';
import type { RemoteTransfer } from './strategy.ts';

/** Throws if the guest cannot be migrated to another cluster. */
export function assertRemotelyMigratable(
  services: GuestServices,
  guest: Guest,
  { storages, restartWithin, online, remove }: RemoteMigration,
): void {
  const { store } = services;
  const { vmid, driver } = guest;
  const refuse = (text: Text) => new RyokanError('state', text);
  // The mark stays in this cluster, so the guest could start in the other one while it runs at its own site.
  assertNotFollowed(store, vmid, driver.label);
  // A disarmed HA would start the guest here again once it is armed.
  if (configuredHaGuests(store).has(vmid))
    throw refuse(
      msg`[remote.ha] cannot migrate HA-managed ${driver.label} to remote cluster. Remove it from HA first`,
    );
  if (replicationJobs(store).some((job) => job.vmid === vmid))
    throw refuse(
      msg`[remote.replicated] ${driver.label} ${vmid} is replicated. Remove its replication jobs first`,
    );
  if (storages.size === 0)
    throw refuse(msg`[remote.storages] target-storage must name a storage of the other cluster`);
  const snapshots = Object.keys(guest.config.snapshots);
  if (remove && snapshots.length > 0)
    throw refuse(
      msg`[remote.snapshotsLost] snapshots are not transferred to another cluster, and --delete would destroy them: ${snapshots.join(', ')}. Delete the snapshots first, or migrate without --delete`,
    );
  if (remove && isInDryRun())
    reportConsequences(
      heldConsequences(
        services,
        volumesOf(driver, guest.config).map(({ volid }) => volid),
      ),
    );
  const strategy = migrationStrategies[driver.type].remote;
  const hostPaths = strategy.hostPaths(guest.config);
  if (hostPaths.length > 0)
    throw refuse(
      msg`[remote.hostPaths] devices, files and directories of the node are not transferred, and their paths may name other data in the target cluster: ${hostPaths.join(', ')}. Detach them, or set shared=1 if the target has the same content there`,
    );
  if (!guest.isRunning() || restartWithin !== undefined) return;
  // A guest type without live migration would be shut down, which `online` does not allow.
  if (!online || !strategy.createLiveReceiver)
    throw refuse(
      msg`[remote.running] ${driver.label} ${vmid} is running. Use --online 1 for VMs and --restart 1 for containers, or shut it down first`,
    );
  const bound = strategy.boundDevices(guest.config.properties);
  if (bound.length > 0)
    throw refuse(
      msg`[migration.boundResources] can't migrate VM which uses local devices: ${bound.join(', ')}. Shut it down first, or detach them`,
    );
}

export async function migrateToCluster(
  services: GuestServices,
  options: RemoteMigration,
  task: TaskContext,
): Promise<void> {
  const { vmid, targetVmid } = options;
  await withLockedGuest(services, vmid, task, async (guest) => {
    const { driver } = guest;
    assertRemotelyMigratable(services, guest, options);
    for (const { volid } of volumesOf(driver, guest.config))
      await assertRestoreComplete(services, vmid, volid);
    const transfer = guest.isRunning()
      ? await migrationStrategies[driver.type].remote.prepareRunning(services, guest)
      : prepareStopped(guest);
    task.undo(...transfer.undo);
    await services.store.commit([], [{ path: remoteMigrationPath(vmid), text: '1\n' }], {
      author: task.user,
    });
    const origin = await lockForMigration(services, driver.type, vmid, task.user);
    const cluster = await RemoteCluster.open(options.endpoint, options.reach);
    await withPeerWatch(cluster.peer, task.signal, ({ signal }) => {
      // A stopped task keeps the tunnel open, so that it can tell the target to clean up.
      signal.addEventListener('abort', () => task.signal.aborted || cluster.disconnect());
      return sendThroughTunnel(
        { services, driver, options, cluster, task: { ...task, signal } },
        transfer,
        origin.file,
      );
    });
    task.log(msg`[remote.moved] ${driver.label} ${vmid} was moved to the target cluster as ${targetVmid}`);
    if (Object.keys({ ...origin.file.pending.properties, ...origin.file.pending.delete }).length > 0)
      task.warn(
        msg`[remote.pendingDropped] Pending changes were not transferred. Volumes that only they refer to remain on this node`,
      );
    if (options.remove) {
      const volumes = [...volumesOf(driver, origin.file), ...cloudInitDrivesOf(driver, origin.file)];
      await removeWithVolumes(services, driver, vmid, new Set(volumes.map(({ volid }) => volid)), task);
    } else await keepStoppedCopy(services, guest, task);
  });
}

/** Leaves the original locked, as Proxmox VE does, because it must not start while its copy runs in the other cluster. */
async function keepStoppedCopy(
  services: GuestServices,
  { vmid, config, driver }: Guest,
  task: TaskContext,
): Promise<void> {
  if (config.properties.onboot === '1') {
    await updateGuestConfigFile(services, vmid, task.user, (file) => ({
      ...file,
      properties: { ...file.properties, onboot: '0' },
    }));
    task.log(msg`[remote.onbootReset] the original on this node no longer starts at boot`);
  }
  const command = `${driver.type === 'lxc' ? 'pct' : 'qm'} unlock ${vmid}`;
  task.log(
    msg`[remote.originalLocked] the original on this node stays locked, so that the guest does not run twice. To remove or use it, first run '${command}'`,
  );
}

async function sendThroughTunnel(
  context: Omit<RemoteSendContext, 'socketPath' | 'tunnel'>,
  transfer: RemoteTransfer,
  origin: GuestConfigFile,
): Promise<void> {
  const { services, driver, options, cluster, task } = context;
  const { vmid, targetVmid, storages, bridges } = options;
  const base = `/nodes/localhost/${driver.type}/${targetVmid}`;
  const { ticket, socket } = await cluster.call<{ ticket: string; socket: string }>(
    'POST',
    `${base}/mtunnel`,
    {
      storages: [...new Set(storages.values())].join(','),
      ...(bridges.size > 0 ? { bridges: [...new Set(bridges.values())].join(',') } : {}),
    },
  );
  const socketPath = `${base}/mtunnelwebsocket`;
  const tunnel = new TunnelCommands(await cluster.connect(socketPath, { ticket, socket }));
  const handover = new RemoteHandover({ ...context, tunnel }, transfer.undo);
  try {
    const { api, features = [] } = await tunnel.run<{ api: number; features?: string[] }>('version');
    task.log(msg`[remote.connected] connected to the other cluster (protocol version ${api})`);
    const sending: RemoteSendContext = { ...context, socketPath, tunnel };
    assertStaysEncrypted(sending, origin, features);
    await offerUid(sending, origin.properties, { api, features });
    const placed = await transfer.placeVolumes(sending, origin);
    const file = withCloudInitRequest(sending, origin, placed, features);
    const firewall = services.store.get(guestFirewall(vmid))?.text;
    const conf = serializeConfigFile(withBridges(file, bridges), driver.type);
    await tunnel.run('config', { conf, ...(firewall === undefined ? {} : { 'firewall-config': firewall }) });
    await transfer.restoreRunState(sending, handover.handOver);
    await handover.unlock();
  } finally {
    // The outcome is decided by now, so a failure of this command changes nothing.
    await tunnel.run('quit', handover.isCommitted ? {} : { cleanup: true }).catch(() => {});
    tunnel.close();
  }
}

/** Proxmox VE, which lists no features, has no encrypted disks and would store the data as it arrives. */
function assertStaysEncrypted(
  { driver }: RemoteSendContext,
  file: GuestConfigFile,
  features: readonly string[],
): void {
  const disk = volumesOf(driver, file).find(({ volid }) => isEncrypted(volid));
  if (!disk || features.length > 0) return;
  throw new RyokanError(
    'unsupported',
    msg`[remote.noEncryption] the disk '${disk.key}' is encrypted, which the other cluster does not support. To migrate it without encryption, first move it to the format 'raw'`,
  );
}

const prepareStopped = ({ vmid, driver }: Guest): RemoteTransfer => ({
  undo: migrationStrategies[driver.type].remote.undoForStopped(vmid),
  placeVolumes: sendVolumes,
  restoreRunState: (_sending, handOver) => handOver('unlock'),
});

function withBridges(file: GuestConfigFile, bridges: NameMapping): GuestConfigFile {
  const mapped = (text: string) =>
    text.replace(
      /(^|,)bridge=([^,]+)/,
      (_all, before: string, name: string) => `${before}bridge=${mapName(bridges, name)}`,
    );
  const properties = Object.entries(file.properties).map(
    ([key, text]) => [key, /^net\d+$/.test(key) ? mapped(text) : text] as const,
  );
  return { ...file, properties: Object.fromEntries(properties) };
}

/**
 * Migrates a guest to another cluster by sending its volumes and then its config. The local guest is kept
 * until the transfer is complete.
 */
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { type GuestConfigFile, serializeConfigFile } from '../../guests/core/config/config-file.ts';
import type { GuestDriver } from '../../guests/core/driver.ts';
import { guestLock } from '../../guests/core/guest-lock.ts';
import type { GuestServices } from '../../guests/core/guest-services.ts';
import { readGuest, updateGuestConfigFile, withoutConfigLock } from '../../guests/core/guest-store.ts';
import { haGuests } from '../../guests/core/ha-start.ts';
import { removeWithVolumes } from '../../guests/core/removal.ts';
import { shutDown } from '../../guests/lxc/lifecycle/power.ts';
import { withQmp } from '../../guests/qemu/lifecycle/power.ts';
import { guestFirewall } from '../../network/firewall/documents.ts';
import { replicationJobs } from '../../replication/jobs.ts';
import type { TaskContext } from '../../tasks/task.ts';
import { lockForMigration } from '../handover.ts';
import { nodeDevices } from '../qemu/node-devices.ts';
import { allocateRemoteDisks, sendVm } from '../qemu/remote-send.ts';
import { isVmExecuting } from '../qemu/send-running.ts';
import { recoverMigrationSourceUndo, settleContainerUndo } from '../undo-names.ts';
import { TunnelCommands } from './commands.ts';
import { RemoteCluster } from './endpoint.ts';
import { type RemoteMigration, type RemoteSendContext, sendVolumes, volumesOf } from './send-volumes.ts';

/** Throws if the guest cannot be migrated to another cluster. */
export function assertRemotelyMigratable(
  { store, paths, settings }: GuestServices,
  driver: GuestDriver,
  { vmid, storages, restartWithin, online }: RemoteMigration,
): void {
  const refuse = (text: ReturnType<ReturnType<typeof msg>>) => new RyokanError('state', text);
  if (haGuests(store).has(vmid))
    throw refuse(
      msg('remote.ha')`cannot migrate HA-managed ${driver.label} to remote cluster. Remove it from HA first`,
    );
  if (replicationJobs(store).some((job) => job.vmid === vmid))
    throw refuse(
      msg('remote.replicated')`${driver.label} ${vmid} is replicated. Remove its replication jobs first`,
    );
  if (storages.size === 0)
    throw refuse(msg('remote.storages')`target-storage must name a storage of the other cluster`);
  if (!driver.lifecycle.isRunning(paths, vmid) || restartWithin !== undefined) return;
  if (!online)
    throw refuse(
      msg(
        'remote.running',
      )`${driver.label} ${vmid} is running. Use --online 1 for VMs and --restart 1 for containers, or shut it down first`,
    );
  const guest = readGuest(store, driver.type, settings.node, vmid);
  const { properties } = guest.file;
  const bound = [
    ...nodeDevices(properties).map(({ key }) => key),
    ...(properties.tpmstate0 ? ['tpmstate0'] : []),
  ];
  if (bound.length > 0)
    throw refuse(
      msg(
        'migration.boundResources',
      )`can't migrate VM which uses local devices: ${bound.join(', ')}. Shut it down first, or detach them`,
    );
}

export async function migrateToCluster(
  services: GuestServices,
  driver: GuestDriver,
  options: RemoteMigration,
  task: TaskContext,
): Promise<void> {
  const { vmid, targetVmid, storages, bridges } = options;
  await guestLock(services, driver.type, vmid, task, async () => {
    assertRemotelyMigratable(services, driver, options);
    const wasRunning = driver.lifecycle.isRunning(services.paths, vmid);
    const isLive = wasRunning && driver.type === 'qemu';
    const wasPaused = isLive && !(await withQmp(services, vmid, isVmExecuting));
    if (isLive) task.undo(recoverMigrationSourceUndo, { vmid, paused: wasPaused ? 1 : 0 });
    else task.undo(settleContainerUndo, { vmid, running: wasRunning ? 1 : 0, volids: '' });
    const guest = await lockForMigration(services, driver.type, vmid, task.user);
    const cluster = await RemoteCluster.open(options.endpoint, options.reach);
    const base = `/nodes/localhost/${driver.type}/${targetVmid}`;
    const opened = await cluster.call<{ ticket: string; socket: string }>('POST', `${base}/mtunnel`, {
      storages: [...new Set(storages.values())].join(','),
      ...(bridges.size > 0 ? { bridges: [...new Set(bridges.values())].join(',') } : {}),
    });
    const socketPath = `${base}/mtunnelwebsocket`;
    const { ticket, socket } = opened;
    const tunnel = new TunnelCommands(await cluster.connect(socketPath, { ticket, socket }));
    try {
      const { api } = await tunnel.run<{ api: number }>('version');
      task.log(msg('remote.connected')`connected to the other cluster (protocol version ${api})`);
      if (wasRunning && !isLive)
        await shutDown(services, vmid, { timeout: options.restartWithin, forceStop: true }, task);
      const sending: RemoteSendContext = { services, driver, options, cluster, socketPath, tunnel, task };
      const vm = isLive ? await allocateRemoteDisks(sending, guest.file) : undefined;
      const file = vm?.file ?? (await sendVolumes(sending, guest.file));
      const firewall = services.store.get(guestFirewall(vmid))?.text;
      const conf = serializeConfigFile(withBridges(file, bridges), driver.type);
      await tunnel.run('config', {
        conf,
        ...(firewall === undefined ? {} : { 'firewall-config': firewall }),
      });
      if (vm) await sendVm(sending, vm, wasPaused);
      else if (wasRunning) await tunnel.run('start');
      await tunnel.run('unlock');
      await tunnel.run('quit');
    } catch (error) {
      await tunnel.run('quit', { cleanup: true }).catch(() => {});
      throw error;
    } finally {
      tunnel.close();
    }
    task.keep();
    task.log(msg('remote.moved')`${driver.label} ${vmid} was moved to the target cluster as ${targetVmid}`);
    if (options.remove) {
      const volumes = new Set(volumesOf(driver, guest.file).map(({ volid }) => volid));
      await removeWithVolumes(services, driver, vmid, volumes, task);
    } else await updateGuestConfigFile(services, vmid, task.user, withoutConfigLock);
  });
}

function withBridges(file: GuestConfigFile, bridges: ReadonlyMap<string, string>): GuestConfigFile {
  const mapped = (text: string) =>
    text.replace(/(^|,)bridge=([^,]+)/, (_all, before: string, name: string) => {
      const other = bridges.get(name) ?? bridges.get('*') ?? name;
      return `${before}bridge=${other}`;
    });
  const properties = Object.entries(file.properties).map(
    ([key, text]) => [key, /^net\d+$/.test(key) ? mapped(text) : text] as const,
  );
  return { ...file, properties: Object.fromEntries(properties) };
}

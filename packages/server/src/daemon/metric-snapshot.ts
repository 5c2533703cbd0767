/** Collects what this node sends to metric servers. Only the drive counters of VMs need a query. */
import { balloonState } from '../api/handlers/qemu/balloon-state.ts';
import type { GuestMonitor } from '../guests/core/running-guests.ts';
import type { GuestSummary } from '../guests/core/summary.ts';
import type { GuestIndex } from '../guests/guest-index.ts';
import type { Balancer } from '../guests/qemu/balloon/balancer.ts';
import { driveStatistics } from '../guests/qemu/monitor/drive-statistics.ts';
import type { QemuMonitor } from '../guests/qemu/monitor/monitor.ts';
import { networkTraffic } from '../host/process/procfs.ts';
import { nodeValues } from '../metrics/exporters/node-values.ts';
import type { GuestValues, Snapshot, StorageValues, Values } from '../metrics/exporters/snapshot.ts';
import { type TrafficByGuest, trafficByGuest } from '../metrics/guest-traffic.ts';
import type { Sampler } from '../metrics/sampler.ts';
import type { Services } from '../node/services.ts';
import type { ResourceTable } from '../status/resources.ts';
import type { StorageSummary } from '../storage/core/manager.ts';

export interface SnapshotSources {
  readonly guests: GuestIndex;
  readonly monitor: QemuMonitor;
  readonly containers: GuestMonitor;
  readonly sampler: Sampler;
  readonly resources: ResourceTable;
  readonly balancer: Balancer;
  /** As of their latest measurement. */
  readonly storages: readonly StorageSummary[];
}

export async function collectSnapshot(
  { settings, membership }: Services,
  live: SnapshotSources,
): Promise<Snapshot> {
  const { node } = settings;
  const time = Math.floor(Date.now() / 1000);
  const traffic = networkTraffic();
  const nics = trafficByGuest(traffic);
  const guests = [...live.guests.all()].filter((guest) => guest.node === node);
  return {
    time,
    node,
    cluster: membership.members?.name,
    values: nodeValues(live.sampler.node(), live.resources.get(`node/${node}`)?.maxcpu ?? 1, traffic),
    guests: await Promise.all(guests.map((guest) => guestValues(live, guest, nics))),
    storages: live.storages.filter(({ active }) => active).map(storageValues),
  };
}

async function guestValues(
  live: SnapshotSources,
  guest: GuestSummary,
  nics: TrafficByGuest,
): Promise<GuestValues> {
  const { type, vmid, name, cpus, maxmem, maxdisk, tags, lock } = guest;
  const { cpu, mem, disk, netin, netout, diskread, diskwrite, uptime } =
    live.resources.get(`${type}/${vmid}`) ?? {};
  const running = (type === 'qemu' ? live.monitor : live.containers).get(vmid);
  const sample = live.sampler.guest(vmid);
  const values: Values = {
    name,
    status: running ? 'running' : 'stopped',
    tags,
    lock,
    template: guest.template ? 1 : undefined,
    pid: running?.process.pid,
    uptime,
    cpu,
    cpus,
    mem,
    maxmem,
    disk,
    maxdisk,
    diskread,
    diskwrite,
    netin,
    netout,
    ...sample.pressure,
    ...(type === 'qemu'
      ? { ...(await vmValues(live, guest)), memhost: running ? sample.memory : 0, nics: nics.get(vmid) }
      : { type, swap: sample.swap ?? 0, maxswap: guest.maxswap }),
  };
  return { type, vmid, name, values };
}

async function vmValues({ monitor, balancer }: SnapshotSources, guest: GuestSummary): Promise<Values> {
  const running = monitor.get(guest.vmid);
  return {
    ...balloonState(guest, balancer.figures(guest.vmid)),
    serial: guest.serial ? 1 : undefined,
    qmpstatus: running ? (running.watch?.qmpstatus ?? 'running') : 'stopped',
    'running-qemu': running?.watch?.qemuVersion,
    'running-machine': running?.watch?.machine,
    blockstat: running && (await driveStatistics(running)),
  };
}

function storageValues({ config, content, shared, total, used, available }: StorageSummary): StorageValues {
  const { storage, type } = config;
  const state = { active: 1, enabled: 1, shared: Number(shared), content: [...content].sort().join(',') };
  return { storage, type, values: { type, total, used, avail: available, ...state } };
}

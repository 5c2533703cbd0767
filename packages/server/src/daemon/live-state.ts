/** The daemon's live view of the node, covering guests, their processes, metrics and the resource table. */

import { availableParallelism } from 'node:os';
import { setTimeout as sleep } from 'node:timers/promises';
import { messageOf, textOf } from '@ryokan/api/errors.ts';
import { lxcStart } from '@ryokan/api/methods/lxc/lxc.ts';
import { taskOutcome } from '@ryokan/api/schema/upid.ts';
import { msg, textIn } from '@ryokan/api/text.ts';
import { readUserConfig, userCfg } from '../access/access-documents.ts';
import { nodeOption } from '../config-store/documents/datacenter-options.ts';
import { guestOwner } from '../guests/core/guest-store.ts';
import { Outages } from '../guests/core/outages.ts';
import { holdRunningShare } from '../guests/core/quota/restart.ts';
import { AllGuests } from '../guests/core/running-guests.ts';
import { GuestAddresses, type InterfaceAddresses } from '../guests/guest-addresses.ts';
import { GuestIndex } from '../guests/guest-index.ts';
import { removeOutput } from '../guests/lxc/application/output.ts';
import { containerInterfaces } from '../guests/lxc/interfaces.ts';
import { containerRuntime } from '../guests/lxc/lifecycle/runtime.ts';
import { LxcMonitor } from '../guests/lxc/monitor.ts';
import { findGuestAddresses } from '../guests/network/addresses.ts';
import { agentInterfaces } from '../guests/qemu/agent/interfaces.ts';
import { Balancer } from '../guests/qemu/balloon/balancer.ts';
import { QemuMonitor } from '../guests/qemu/monitor/monitor.ts';
import { dropBitmaps } from '../guests/qemu/saved-bitmaps/save-restore.ts';
import { findServiceCheck } from '../guests/service-check/definition.ts';
import { ServiceMonitor } from '../guests/service-check/monitor.ts';
import { runProbe } from '../guests/service-check/probe.ts';
import type { ServiceCheck } from '../guests/service-check/types.ts';
import { guestPressure } from '../host/process/pressure.ts';
import { memoryInfo } from '../host/process/procfs.ts';
import { guarded } from '../host/unexpected-errors.ts';
import { MetricsArchive } from '../metrics/archive.ts';
import { MetricSender } from '../metrics/exporters/sender.ts';
import { GuestUsageCache } from '../metrics/guest-usage.ts';
import { Sampler, sampleSeconds } from '../metrics/sampler.ts';
import type { Services } from '../node/services.ts';
import type { EventHub } from '../status/events.ts';
import { MetricExport } from '../status/metric-export.ts';
import { isPaused, ResourceTable } from '../status/resources.ts';
import { StorageMeasurements } from '../storage/core/activation/measurements.ts';
import { storageConfigPath } from '../storage/core/config/storage-config.ts';
import type { StorageSummary } from '../storage/core/manager.ts';
import { collectSnapshot } from './metric-snapshot.ts';

/** Work that queries guests or runs commands is done only every ten seconds. */
const samplesPerRound = 10 / sampleSeconds;

export interface LiveState {
  readonly guests: GuestIndex;
  readonly monitor: QemuMonitor;
  readonly containers: LxcMonitor;
  readonly outages: Outages;
  readonly checks: ServiceMonitor;
  readonly sampler: Sampler;
  readonly guestUsage: GuestUsageCache;
  readonly metricExport: MetricExport;
  readonly metricSender: MetricSender;
  readonly resources: ResourceTable;
  readonly balancer: Balancer;
  /** Returns the last measurement of a storage. */
  storageStatus(name: string): StorageSummary | undefined;
  /** Resolves after a measurement of all storages that began after this call. */
  measureStorages(): Promise<void>;
  /** Discovers running guests and starts collecting metrics. */
  open(): Promise<void>;
  close(): Promise<void>;
}

/**
 * Creates the components and wires them together. They depend on each other: a guest change updates the
 * guest's resource row, and that row includes the guest's metrics.
 */
export function createLiveState(services: Services, events: EventHub): LiveState {
  const { settings, store, log } = services;
  const cpuCount = availableParallelism();
  const resources = new ResourceTable({
    node: settings.node,
    cpuCount,
    guests: () => guests,
    monitor: () => all,
    sampler: () => sampler,
    address: (vmid) => addresses.get(vmid),
    service: (guest) => checks.verdict(guest),
    events,
  });
  const changed = (vmid: number) => {
    sampler.measureNew(vmid);
    resources.updateGuest(vmid);
  };
  const outages = new Outages(services);
  const monitor = new QemuMonitor(services, changed, outages);
  const containers = new LxcMonitor(
    services,
    changed,
    (vmid) => startAfterReboot(services, outages, vmid),
    outages,
  );
  const all = new AllGuests([monitor, containers]);
  const checks: ServiceMonitor = new ServiceMonitor({
    running: () => all.all(),
    isPaused,
    checkOf: (vmid): ServiceCheck | undefined => guests.get(vmid) && findServiceCheck(store, vmid),
    probe: (vmid, check, signal) => runProbe(services, vmid, check, signal),
    onChange: (vmid) => resources.updateGuest(vmid),
    now: () => performance.now() / 1000,
  });
  const guests = new GuestIndex(store, (vmid, summary, path) => {
    checks.reconsider(vmid);
    outages.reconcile(vmid);
    if (summary?.node !== settings.node) void dropBitmaps(services, vmid);
    resources.updateGuest(vmid);
    // A guest that has only moved keeps the history that this node has recorded.
    if (!summary && !guestOwner(store, vmid)) {
      sampler.forget(vmid);
      guarded('the log of a removed guest', () => removeOutput(services.paths, vmid))();
    }
    if (!events.active) return;
    events.publish({
      type: 'config',
      dataFor: (call) => (call.can(`/vms/${vmid}`, ['VM.Audit']) ? { path } : undefined),
    });
  });
  const balancer = new Balancer({
    monitor,
    guest: (vmid) => guests.get(vmid),
    host: () => {
      const { total, available } = memoryInfo();
      return { total, used: total - available };
    },
    target: () => Number(nodeOption(store, settings.node, 'ballooning-target') ?? 80) / 100,
    log,
    onFigures: (vmid) => resources.updateGuest(vmid),
  });
  const addresses = new GuestAddresses(
    () => all,
    (vmid) => {
      const guest = guests.get(vmid);
      if (guest?.type === 'lxc') return containerInterfaces(services.paths, vmid);
      const withoutAgent = async (): Promise<readonly InterfaceAddresses[]> =>
        (await findGuestAddresses(services, vmid)).map(({ address }) => ({
          'ip-addresses': [{ 'ip-address': address }],
        }));
      return guest?.agent
        ? agentInterfaces(services, vmid, () => monitor.connection(vmid)).catch(withoutAgent)
        : withoutAgent();
    },
    (vmid) => resources.updateGuest(vmid),
  );
  // Cap resident memory at the guest's maximum, so that QEMU's own overhead does not count as guest usage.
  const sampler = new Sampler(
    all,
    cpuCount,
    (vmid, resident) => balancer.usedMemory(vmid) ?? Math.min(resident, guests.get(vmid)?.maxmem ?? resident),
    new MetricsArchive(services.paths.metricsDb),
    (vmid) => guestPressure(vmid, services.settings.controlGroup),
  );
  const guestUsage = new GuestUsageCache({
    sampler,
    guests: () => guests.all(),
    reportsMemory: (vmid) => balancer.usedMemory(vmid) !== undefined,
  });
  const metricExport = new MetricExport();
  const recordExport = () =>
    metricExport.record(Math.floor(Date.now() / 1000), resources.own(), sampler.node());
  let storages: readonly StorageSummary[] = [];
  const measurements = new StorageMeasurements(services.storage, (all, measured) => {
    storages = all.flatMap(({ config }) => measurements.get(config.storage) ?? []);
    resources.setStorages(all);
    if (measured?.active) recordUsage(sampler, measured);
  });
  const notMeasured = (error: unknown) =>
    log.warn({ reason: messageOf(error) }, 'storages could not be measured');
  const refreshStorages = () => measurements.refresh().catch(notMeasured);
  const stopStorages = store.watch(
    storageConfigPath,
    () => void measurements.followConfig().catch(notMeasured),
  );
  const collect = () =>
    collectSnapshot(services, { guests, monitor, containers, sampler, resources, balancer, storages });
  const refreshPools = () => resources.setPools(readUserConfig(store).pools);
  const stopPools = store.watch(userCfg, refreshPools);
  return {
    guests,
    monitor,
    containers,
    outages,
    checks,
    sampler,
    guestUsage,
    metricExport,
    metricSender: new MetricSender({ store, log, collect }),
    resources,
    balancer,
    storageStatus: (name) => measurements.get(name),
    measureStorages: refreshStorages,
    async open() {
      outages.open((vmid) => resources.updateGuest(vmid));
      await monitor.open();
      await containers.open();
      resources.updateNode();
      refreshPools();
      resources.updateAllGuests();
      await Promise.race([refreshStorages(), sleep(firstMeasurementTimeoutMs, undefined, { ref: false })]);
      recordExport();
      let samples = 0;
      const onSample = () => {
        resources.updateMetrics();
        if (samples++ % samplesPerRound > 0) return;
        recordExport();
        void sampler.rootUsage.refresh(
          new Map([...containers.all()].map(({ vmid, process }) => [vmid, process.pid])),
        );
        void balancer.round();
        if (events.active) void addresses.refreshStale();
        void refreshStorages();
      };
      // Errors such as running out of file descriptors may be transient, so keep sampling.
      sampler.start(onSample, (error) => log.warn({ err: error }, 'measuring failed'));
      guestUsage.start();
    },
    async close() {
      await guestUsage.stop();
      sampler.stop();
      stopPools();
      stopStorages();
      await monitor.releaseExits();
      monitor.close();
      containers.close();
      outages.close();
    },
  };
}

/** No user waits for this task, so its failure is an outage. */
async function startAfterReboot(
  { tasks, settings, paths, store, locks }: Services,
  outages: Outages,
  vmid: number,
): Promise<void> {
  const start = async () => {
    const upid = await tasks.start(lxcStart, { node: settings.node, vmid }, 'root@pam');
    // The task can outlive this daemon.
    holdRunningShare({ store, locks }, vmid, { upid });
    const task = await tasks.wait(upid);
    return taskOutcome(task.status) === 'failed' ? (textIn(task, 'status') ?? '') : undefined;
  };
  const failure = await start().catch((error: unknown) => textOf(error));
  if (failure === undefined || containerRuntime.isRunning(paths, vmid)) return;
  outages.begin(
    vmid,
    msg`[health.rebootFailed] The container did not start after its reboot: ${failure}. Remove the cause and start it`,
  );
}

/** The daemon starts without the status of a storage that takes longer than this. */
const firstMeasurementTimeoutMs = 5000;

function recordUsage(sampler: Sampler, { config, total, used, metadata }: StorageSummary): void {
  const values = { total, used, ...(metadata === undefined ? {} : { metadata }) };
  sampler.storage(config.storage).add(Math.floor(Date.now() / 1000), values);
}

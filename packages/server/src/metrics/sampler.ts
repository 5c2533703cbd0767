/**
 * Samples CPU, memory, network and disk usage of the node and its running guests every two seconds. All data
 * is read from /proc in one pass without spawning processes, which is cheap enough to keep lists current.
 */

import { statfsSync } from 'node:fs';
import type { GuestMonitor, GuestReading, RunningGuest } from '../guests/core/running-guests.ts';
import { every, type Periodic } from '../host/every.ts';
import { nodePressure, type Pressure } from '../host/process/pressure.ts';
import {
  type CpuTimes,
  cpuTimes,
  loadAverage,
  memoryInfo,
  networkTraffic,
  processIo,
  processStat,
  type Traffic,
  ticksPerSecond,
} from '../host/process/procfs.ts';
import type { MetricsArchive } from './archive.ts';
import { type GuestTraffic, type TrafficByGuest, totalTraffic, trafficByGuest } from './guest-traffic.ts';
import { RootUsage } from './root-usage.ts';
import { Series } from './series.ts';

export const sampleSeconds = 2;

export interface GuestSample {
  /** CPU usage in host CPUs. For example, 1.5 is one and a half CPUs. */
  readonly cpus: number;
  /** Resident memory of the QEMU process, or memory used by a container's processes, in bytes. */
  readonly memory: number;
  readonly swap?: number;
  /** Byte counters since the guest started, from the guest's perspective. */
  readonly netin: number;
  readonly netout: number;
  /** The same counters by the name of the host interface. */
  readonly nics?: Readonly<Record<string, GuestTraffic>> | undefined;
  readonly diskread: number;
  readonly diskwrite: number;
  /** Bytes per second since the previous sample. */
  readonly diskRates?: { readonly read: number; readonly write: number };
  readonly pressure?: Pressure;
}

export interface NodeSample {
  /** Utilization across all CPUs, from 0 to 1. */
  readonly cpu: number;
  readonly wait: number;
  readonly memory: ReturnType<typeof memoryInfo>;
  readonly root: { readonly total: number; readonly free: number; readonly available: number };
}

/** A guest's previous reading, used to compute rates. */
interface Reading {
  readonly pid: number;
  /** CPU time in ticks. */
  readonly ticks: number;
  /** Milliseconds since the epoch. */
  readonly time: number;
  readonly sample: GuestSample;
}

export class Sampler {
  readonly nodeSeries: Series;
  readonly rootUsage = new RootUsage();
  private readonly guestSeries = new Map<number, Series>();
  private readonly storageSeries = new Map<string, Series>();
  private readonly guests = new Map<number, GuestSample>();
  private readonly last = new Map<number, Reading>();
  private lastCpu: CpuTimes;
  private lastTraffic: Traffic;
  private lastTime = Date.now();
  private current: NodeSample;
  private timer: Periodic | undefined;
  private firstTimer: NodeJS.Timeout | undefined;

  constructor(
    private readonly monitor: GuestMonitor,
    private readonly cpuCount: number,
    /**
     * Returns a guest's memory usage in bytes, as reported by the guest or otherwise based on its resident
     * memory.
     */
    private readonly usedOf: (vmid: number, resident: number) => number,
    /** If omitted, metrics are not persisted. */
    private readonly archive?: MetricsArchive,
    private readonly pressureOf: (vmid: number) => Pressure = () => ({}),
  ) {
    this.nodeSeries = this.open('node');
    this.lastCpu = cpuTimes();
    this.lastTraffic = hostTraffic(networkTraffic());
    this.current = { cpu: 0, wait: 0, memory: memoryInfo(), root: rootSpace() };
  }

  start(onSample: () => void, onError: (error: unknown) => void): void {
    const measure = () => {
      try {
        this.sample();
        onSample();
      } catch (error) {
        onError(error);
      }
    };
    this.timer = every('the sampling of metrics', sampleSeconds * 1000, measure);
    // Take an early first sample, so that charts and gauges have data soon after startup.
    this.firstTimer = setTimeout(measure, 1000);
  }

  stop(): void {
    void this.timer?.stop();
    clearTimeout(this.firstTimer);
    for (const series of [this.nodeSeries, ...this.guestSeries.values(), ...this.storageSeries.values()])
      series.flush();
    this.archive?.close();
  }

  private open(name: string): Series {
    return new Series(this.archive?.series(name));
  }

  node(): NodeSample {
    return this.current;
  }

  /** Samples a newly discovered guest, so that its memory usage appears before the next interval. */
  measureNew(vmid: number): void {
    const guest = this.monitor.get(vmid);
    if (!guest || this.last.get(vmid)?.pid === guest.process.pid) return;
    this.sampleGuest(guest, Date.now(), trafficByGuest(networkTraffic()));
  }

  /** Returns a guest's latest sample, or zeros before the first one. */
  guest(vmid: number): GuestSample {
    return this.guests.get(vmid) ?? { cpus: 0, memory: 0, netin: 0, netout: 0, diskread: 0, diskwrite: 0 };
  }

  /** Returns a running guest's memory usage in bytes. */
  usedMemory(vmid: number): number {
    return this.usedOf(vmid, this.guest(vmid).memory);
  }

  series(vmid: number): Series {
    const series = this.guestSeries.get(vmid) ?? this.open(`guest/${vmid}`);
    this.guestSeries.set(vmid, series);
    return series;
  }

  /** Returns a storage's series, which records `total` and `used` in bytes. */
  storage(name: string): Series {
    const series = this.storageSeries.get(name) ?? this.open(`storage/${name}`);
    this.storageSeries.set(name, series);
    return series;
  }

  /** Deletes all metrics of a removed guest. */
  forget(vmid: number): void {
    this.guestSeries.delete(vmid);
    this.archive?.forget(`guest/${vmid}`);
    this.guests.delete(vmid);
    this.last.delete(vmid);
  }

  private sample(): void {
    const now = Date.now();
    const seconds = Math.max(0.001, (now - this.lastTime) / 1000);
    this.lastTime = now;
    const time = Math.floor(now / 1000);
    const traffic = networkTraffic();
    this.sampleNode(time, seconds, traffic);
    const guestTraffic = trafficByGuest(traffic);
    for (const guest of this.monitor.all()) this.sampleGuest(guest, now, guestTraffic);
    for (const vmid of this.guests.keys()) {
      if (this.monitor.get(vmid)) continue;
      this.guests.delete(vmid);
      this.last.delete(vmid);
    }
  }

  private sampleNode(time: number, seconds: number, traffic: ReturnType<typeof networkTraffic>): void {
    const cpu = cpuTimes();
    const total = Math.max(1, cpu.total - this.lastCpu.total);
    const wait = (cpu.ioWait - this.lastCpu.ioWait) / total;
    const busy = 1 - (cpu.idle - this.lastCpu.idle) / total - wait;
    this.lastCpu = cpu;
    this.current = {
      cpu: Math.min(1, Math.max(0, busy)),
      wait: Math.max(0, wait),
      memory: memoryInfo(),
      root: rootSpace(),
    };
    const sum = hostTraffic(traffic);
    const { memory, root } = this.current;
    this.nodeSeries.add(time, {
      cpu: this.current.cpu,
      iowait: this.current.wait,
      maxcpu: this.cpuCount,
      loadavg: loadAverage()[0],
      memtotal: memory.total,
      memused: memory.total - memory.available,
      memavailable: memory.available,
      ...nodePressure(),
      swaptotal: memory.swapTotal,
      swapused: memory.swapTotal - memory.swapFree,
      roottotal: root.total,
      rootused: root.total - root.free,
      netin: Math.max(0, sum.received - this.lastTraffic.received) / seconds,
      netout: Math.max(0, sum.sent - this.lastTraffic.sent) / seconds,
    });
    this.lastTraffic = sum;
  }

  private sampleGuest(guest: RunningGuest, time: number, traffic: TrafficByGuest): void {
    const { vmid } = guest;
    const { pid } = guest.process;
    const reading = guest.reading ? guest.reading() : processReading(pid);
    if (!reading) return;
    const { ticks } = reading;
    const previous = this.last.get(vmid);
    // Counters restart from zero in a new process.
    const before = previous?.pid === pid ? previous : undefined;
    const seconds = before ? Math.max(0.001, (time - before.time) / 1000) : sampleSeconds;
    // The kernel averages pressure over ten seconds, so reading it with every sample would add nothing.
    const isPressureCurrent = before && Math.floor(before.time / 10_000) === Math.floor(time / 10_000);
    const sample: GuestSample = {
      pressure: (isPressureCurrent && before.sample.pressure) || this.pressureOf(vmid),
      cpus: before ? Math.max(0, ticks - before.ticks) / ticksPerSecond / seconds : 0,
      memory: reading.memory,
      ...(reading.swap === undefined ? {} : { swap: reading.swap }),
      ...totalTraffic(traffic, vmid),
      nics: traffic.get(vmid),
      diskread: reading.read,
      diskwrite: reading.written,
    };
    this.last.set(vmid, { pid, ticks, time, sample });
    const rate = (key: 'netin' | 'netout' | 'diskread' | 'diskwrite') =>
      before ? Math.max(0, sample[key] - before.sample[key]) / seconds : 0;
    this.guests.set(vmid, { ...sample, diskRates: { read: rate('diskread'), write: rate('diskwrite') } });
    this.series(vmid).add(Math.floor(time / 1000), {
      cpu: sample.cpus,
      mem: this.usedOf(vmid, sample.memory),
      memhost: sample.memory,
      ...sample.pressure,
      netin: rate('netin'),
      netout: rate('netout'),
      diskread: rate('diskread'),
      diskwrite: rate('diskwrite'),
    });
  }
}

/** Sums the traffic of the node's own interfaces since boot, excluding loopback and guest interfaces. */
function hostTraffic(traffic: ReadonlyMap<string, Traffic>): Traffic {
  const sum = { received: 0, sent: 0 };
  for (const [name, counters] of traffic) {
    if (name === 'lo' || /^(?:tap|veth)\d/.test(name)) continue;
    sum.received += counters.received;
    sum.sent += counters.sent;
  }
  return sum;
}

/** Returns a process's resource usage, or undefined if it has exited. */
function processReading(pid: number): GuestReading | undefined {
  const stat = processStat(pid);
  if (!stat) return undefined;
  const io = processIo(pid);
  return { ticks: stat.utime + stat.stime, memory: stat.rss, read: io?.read ?? 0, written: io?.written ?? 0 };
}

function rootSpace(): NodeSample['root'] {
  const { blocks, bsize, bfree, bavail } = statfsSync('/');
  return { total: blocks * bsize, free: bfree * bsize, available: bavail * bsize };
}

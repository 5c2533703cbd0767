/**
 * Records which parts of an image are written through its loop device. A loop device has no dirty bitmap, so this
 * reads the kernel's trace event for completed block requests, in a tracefs instance of its own. See the kernel's
 * Documentation/trace/events.rst and Documentation/block/stat.rst.
 */

import { randomBytes } from 'node:crypto';
import { closeSync, constants, openSync, readFileSync, readSync } from 'node:fs';
import { mkdir, rmdir, writeFile } from 'node:fs/promises';
import { basename } from 'node:path';
import { every, type Periodic } from '../../../host/every.ts';
import { errorCode } from '../../../host/files.ts';
import type { TaskContext } from '../../../tasks/task.ts';
import { MountNamespace } from '../volumes/mount-namespace.ts';

export interface ByteRange {
  readonly start: number;
  readonly end: number;
}

const sectorBytes = 512;
const minBlockBytes = 64 * 1024;
/** Limits the map of one device to 4 MiB. */
const maxBlocks = 4 * 1024 ** 2;
/** The kernel's buffer holds about 25,000 events per CPU. */
const drainIntervalMs = 50;
const event = 'events/block/block_rq_complete';
const eventLine = /^(?:block_rq_complete: )?(\d+,\d+) \S+ \(.*\) (\d+) \+ (\d+) /;

/** The writes to one loop device. */
class DeviceWrites {
  /** Major and minor number, as in `7,0`. */
  readonly id: string;
  private readonly blockBytes: number;
  private readonly written: Uint8Array;
  private tracedSectors = 0;
  private countedAtStart = 0;
  hasGaps = false;

  constructor(readonly device: string) {
    this.id = this.attribute('dev').replace(':', ',');
    const size = Number(this.attribute('size')) * sectorBytes;
    this.blockBytes = minBlockBytes * Math.max(1, Math.ceil(size / minBlockBytes / maxBlocks));
    this.written = new Uint8Array(Math.ceil(size / this.blockBytes));
  }

  add(sector: number, sectors: number): void {
    const perBlock = this.blockBytes / sectorBytes;
    this.written.fill(1, Math.floor(sector / perBlock), Math.ceil((sector + sectors) / perBlock));
    this.tracedSectors += sectors;
  }

  /** The sectors that the device itself has counted as written or discarded. It counts a request after its event. */
  countedSectors(): number {
    const fields = this.attribute('stat').split(/\s+/).map(Number);
    return (fields[6] ?? Number.NaN) + (fields[13] ?? Number.NaN);
  }

  /** Starts the comparison of the events with the device's own count. */
  restartCount(): void {
    this.countedAtStart = this.countedSectors();
    this.tracedSectors = 0;
  }

  /** `counted` must have been read before the events. */
  take(counted: number): ByteRange[] | undefined {
    const { written, blockBytes } = this;
    const isComplete = !this.hasGaps && this.tracedSectors >= counted - this.countedAtStart;
    const ranges: ByteRange[] = [];
    for (let first = written.indexOf(1); first >= 0;) {
      const next = written.indexOf(0, first);
      const end = next < 0 ? written.length : next;
      ranges.push({ start: first * blockBytes, end: end * blockBytes });
      first = written.indexOf(1, end);
    }
    written.fill(0);
    this.hasGaps = false;
    if (!isComplete) this.restartCount();
    return isComplete ? ranges : undefined;
  }

  private attribute(name: string): string {
    return readFileSync(`/sys/block/${basename(this.device)}/${name}`, 'latin1').trim();
  }
}

/** Undo that removes the tracefs instance of a killed task, with arguments `{ name }`. */
export const stopTrackingUndo = 'lxc.stop-tracking';

export async function removeTraceInstance(name: string, hidden: string): Promise<void> {
  const namespace = await MountNamespace.open([], hidden);
  try {
    const folder = namespace.folder('tracing');
    await namespace.mount(['-t', 'tracefs', 'tracefs', folder]);
    await rmdir(namespace.path(`${folder}/instances/${basename(name)}`)).catch((error: unknown) => {
      // Any other error means that the instance is gone or was never created.
      if (errorCode(error) === 'EBUSY') throw error;
    });
  } finally {
    namespace.close();
  }
}

export class WriteTracker {
  private readonly buffer = Buffer.alloc(64 * 1024);
  private partialLine = '';
  private readonly reader: Periodic;

  private constructor(
    private readonly namespace: MountNamespace,
    private readonly instance: string,
    private readonly pipe: number,
    private readonly devices: readonly DeviceWrites[],
  ) {
    this.reader = every('the tracking of writes', drainIntervalMs, () => this.drain());
  }

  /**
   * Starts to track loop devices, such as `/dev/loop0`. Returns undefined if the kernel does not allow tracing.
   * `hidden` is as in `MountNamespace.open`.
   */
  static async start(
    loopDevices: readonly string[],
    hidden: string,
    task?: Pick<TaskContext, 'undo'>,
  ): Promise<WriteTracker | undefined> {
    const namespace = await MountNamespace.open([], hidden);
    const folder = namespace.folder('tracing');
    const name = `ryokan-${randomBytes(8).toString('hex')}`;
    const instance = namespace.path(`${folder}/instances/${name}`);
    let pipe: number | undefined;
    try {
      await namespace.mount(['-t', 'tracefs', 'tracefs', folder]);
      task?.undo(stopTrackingUndo, { name });
      await mkdir(instance);
      pipe = openSync(`${instance}/trace_pipe`, constants.O_RDONLY | constants.O_NONBLOCK);
      // The context includes the name of a process, which the container could choose.
      await writeFile(`${instance}/options/context-info`, '0');
      const devices = loopDevices.map((device) => new DeviceWrites(device));
      await writeFile(`${instance}/${event}/filter`, filterFor(devices));
      await writeFile(`${instance}/${event}/enable`, '1');
      for (const device of devices) device.restartCount();
      return new WriteTracker(namespace, instance, pipe, devices);
    } catch {
      if (pipe !== undefined) closeSync(pipe);
      await rmdir(instance).catch(() => {});
      namespace.close();
      return undefined;
    }
  }

  /**
   * Returns the ranges with writes that have completed since the last call or the start. Returns undefined if any may
   * be missing, or if the device is not tracked.
   */
  take(loopDevice: string): ByteRange[] | undefined {
    const writes = this.devices.find(({ device }) => device === loopDevice);
    if (!writes) return undefined;
    const counted = writes.countedSectors();
    this.drain();
    return writes.take(counted);
  }

  async stop(): Promise<void> {
    await this.reader.stop();
    closeSync(this.pipe);
    await rmdir(this.instance).catch(() => {});
    this.namespace.close();
  }

  private drain(): void {
    try {
      for (let size = this.read(); size > 0; size = this.read()) {
        const lines = (this.partialLine + this.buffer.toString('latin1', 0, size)).split('\n');
        this.partialLine = lines.pop() ?? '';
        for (const line of lines) this.record(line);
      }
    } catch (error) {
      if (errorCode(error) !== 'EAGAIN') this.markGap();
    }
  }

  private read(): number {
    return readSync(this.pipe, this.buffer, 0, this.buffer.length, null);
  }

  /** The kernel reports an overflow of its buffer in a line of another form. */
  private record(line: string): void {
    const [, id, sector, sectors] = eventLine.exec(line) ?? [];
    const writes = this.devices.find((device) => device.id === id);
    if (writes) writes.add(Number(sector), Number(sectors));
    else this.markGap();
  }

  private markGap(): void {
    for (const device of this.devices) device.hasGaps = true;
  }
}

/** Selects everything but reads and empty flushes. The kernel stores the major number above 20 bits of minor number. */
function filterFor(devices: readonly DeviceWrites[]): string {
  const numbers = devices.map(({ id }) =>
    id.split(',').reduce((high, low) => high * 2 ** 20 + Number(low), 0),
  );
  const anyDevice = [0, ...numbers].map((number) => `dev == ${number}`).join(' || ');
  return `(${anyDevice}) && dev != 0 && nr_sector > 0 && !(rwbs ~ "R*")`;
}

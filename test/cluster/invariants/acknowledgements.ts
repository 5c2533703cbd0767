/** Reads the files to which guests append their acknowledgements, and returns each acknowledgement once. */
import { closeSync, fstatSync, openSync, readSync } from 'node:fs';
import type { WrittenRecord } from '../../support/vm/record-guest.ts';
import { parseRecordLines } from './disks.ts';

function readFrom(path: string, offset: number): Buffer {
  let descriptor: number | undefined;
  try {
    descriptor = openSync(path, 'r');
    const bytes = Buffer.alloc(Math.max(0, fstatSync(descriptor).size - offset));
    return bytes.subarray(0, readSync(descriptor, bytes, 0, bytes.length, offset));
  } catch {
    // The guest has not acknowledged anything yet, or it has just stopped.
    return Buffer.alloc(0);
  } finally {
    if (descriptor !== undefined) closeSync(descriptor);
  }
}

export class AcknowledgementReader {
  readonly #bytesByPath = new Map<string, number>();
  readonly #linesByBoot = new Map<number, number>();

  readVm(path: string): WrittenRecord[] {
    const offset = this.#bytesByPath.get(path) ?? 0;
    const bytes = readFrom(path, offset);
    const count = Math.floor(bytes.length / 8);
    this.#bytesByPath.set(path, offset + count * 8);
    return Array.from({ length: count }, (_, index) => ({
      number: bytes.readUInt32LE(index * 8),
      boot: bytes.readUInt32LE(index * 8 + 4),
    }));
  }

  /**
   * A container has one file per boot. Its path below /proc/PID does not identify it: PIDs are reused, and while a
   * killed init exits, the observer finds the container through a subshell with the same command line.
   */
  readContainer(path: string): WrittenRecord[] {
    const records = parseRecordLines(readFrom(path, 0).toString());
    const boot = records[0]?.boot;
    if (boot === undefined) return [];
    const unread = records.slice(this.#linesByBoot.get(boot));
    this.#linesByBoot.set(boot, records.length);
    return unread;
  }
}

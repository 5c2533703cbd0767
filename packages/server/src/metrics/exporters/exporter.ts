/** The interface between the sender and the protocols of the metric servers. */
import type { metricServerOptions } from '@ryokan/api/methods/cluster/metric-servers.ts';
import type { Static } from '@ryokan/api/schema/types.ts';
import type { EgressPolicy } from '../../host/net/egress-policy.ts';
import type { Snapshot } from './snapshot.ts';

/** Validated options of a server, including its credentials. */
export type ServerSettings = Static<typeof metricServerOptions> & { readonly reach: EgressPolicy };

export interface Exporter {
  /** False for UDP, where it is unknown which packets have arrived. */
  readonly retries: boolean;
  /** Converts a snapshot to request bodies or packets. */
  encode(snapshot: Snapshot): Buffer[] | Promise<Buffer[]>;
  /** Sends the result of `encode`. Sending it twice is harmless, because each value has a timestamp. */
  send(bodies: readonly Buffer[], signal: AbortSignal): Promise<void>;
  /** Rejects if the server cannot be reached. Sends no metrics. */
  test(): Promise<void>;
}

/** Sending delays no other work, so it can wait longer than the default timeouts of 1 and 5 s. */
export const sendTimeoutMs = (seconds = 0): number => Math.min(Math.max(seconds, 10), 60) * 1000;

/** A timeout of 0 selects the timeout of sending. */
export const testTimeoutMs = (seconds: number): number => Math.min(seconds || 10, 60) * 1000;

/** Joins lines into buffers of at most `maxBytes`. A line that is longer gets a buffer of its own. */
export function packLines(lines: readonly string[], maxBytes: number): Buffer[] {
  const buffers: Buffer[] = [];
  let [start, size] = [0, 0];
  const finish = (end: number) => {
    if (end > start) buffers.push(Buffer.from(lines.slice(start, end).join('')));
    [start, size] = [end, 0];
  };
  for (const [index, line] of lines.entries()) {
    const bytes = Buffer.byteLength(line);
    if (size + bytes > maxBytes) finish(index);
    size += bytes;
  }
  finish(lines.length);
  return buffers;
}

/** Source side of a VM migration. The source node owns the guest until the target has taken it over. */
import { randomBytes } from 'node:crypto';
import { msg } from '@ryokan/api/text.ts';
import { callNode } from '../../cluster/rpc/node-calls.ts';
import { guestLock } from '../../guests/core/guest-lock.ts';
import type { GuestServices } from '../../guests/core/guest-services.ts';
import type { StoredGuest } from '../../guests/core/guest-store.ts';
import { withQmp, withQmpIfRunning } from '../../guests/qemu/lifecycle/power.ts';
import type { QmpClient } from '../../guests/qemu/qmp/client.ts';
import { runningHardware } from '../../guests/qemu/saved-state/save.ts';
import { becomeReplica } from '../../replication/target/replica.ts';
import { fillImage } from '../../storage/images/qemu-img.ts';
import type { StreamFormat } from '../../storage/streams/format.ts';
import { offerStream, type StreamOffer } from '../../storage/streams/node-stream.ts';
import { sendVolume } from '../../storage/streams/volume-streams.ts';
import type { TaskContext } from '../../tasks/task.ts';
import { addressFor } from '../../transfer/source-node.ts';
import { targetMustWait } from '../../transfer/target-space.ts';
import {
  beginArrival,
  callAhead,
  cancelArrival,
  untilEnded,
  untilListening,
} from '../../transfer/target-task.ts';
import { beginLock, type ComingLock } from '../handover.ts';
import type { MovingVolume, Offer } from '../protocol.ts';
import { removeLeft, untilGone } from '../source-cleanup.ts';
import { settleDepartureUndo } from '../undo-names.ts';
import { credentialsFor, credentialsOption, forgetKey, keyUseFor, newKey, writeKey } from './channel.ts';
import { endConnections } from './conntrack.ts';
import { endHere, sendRunning } from './live.ts';
import { planMigration } from './plan.ts';
import { isGoing } from './send-running.ts';
import type { Departure, MigrationOptions } from './source-state.ts';

export async function migrateVm(
  services: GuestServices,
  options: MigrationOptions,
  task: TaskContext,
): Promise<void> {
  const { vmid, target } = options;
  await guestLock(services, 'qemu', vmid, task, async () => {
    const connected = callAhead({ services, target });
    // Query QEMU in parallel with planning.
    const [state, { running: isRunning, volumes }] = await Promise.all([
      withQmpIfRunning(services, vmid, async (qmp) => (qmp ? presentState(services, vmid, qmp) : undefined)),
      planMigration(services, options),
    ]);
    const running = isRunning ? state : undefined;
    task.undo(settleDepartureUndo, { vmid, paused: running?.paused ? 1 : 0 });
    const lock = beginLock(services, 'qemu', vmid, task.user);
    const replication = options.replication && {
      job: options.replication.job.id,
      moment: randomBytes(16).toString('hex'),
      ...(options.replication.job.removal === undefined ? {} : { isOver: true }),
    };
    if (options.replication) {
      await lock.written;
      await options.replication.update();
    }
    const streams = await offerStreams(services, volumes, options.network);
    const offer: Offer = {
      source: services.settings.node,
      digest: lock.digest,
      volumes,
      encrypted: options.encrypted,
      ...(running ? { running } : {}),
      ...(running && options.encrypted ? { key: newKey() } : {}),
      ...(options.network === undefined ? {} : { network: options.network }),
      ...(replication ? { replication } : {}),
      ...(streams.length > 0 ? { streams: Object.fromEntries(streams.map(addressOfStream)) } : {}),
    };
    const path = `/nodes/${target}/qemu/${vmid}/arrival`;
    const departure = { services, vmid, target, offer, options, task, path, connected };
    const { guest, upid } = await beginWhileLocking(departure, lock);
    task.log(msg('migration.prepares')`node '${target}' is preparing VM ${vmid}: ${upid}`);
    await sendStreams(departure, streams, upid);
    const addresses = running
      ? await withQmp(services, vmid, (qmp) => sendRunning(departure, qmp, upid))
      : [];
    if (!running) await sendStopped(departure, upid);
    const ended = untilEnded(departure, upid);
    if (running) await endHere(departure, guest, ended);
    await ended;
    await leave(departure, guest);
    await endConnections(addresses);
  });
}

async function presentState(
  services: GuestServices,
  vmid: number,
  qmp: QmpClient,
): Promise<NonNullable<Offer['running']>> {
  const [hardware, going] = await Promise.all([runningHardware(services, vmid, qmp), isGoing(qmp)]);
  return { hardware, paused: !going };
}

/**
 * Starts the target's task while the lock is still being written. The target waits for the lock, so the two
 * steps can overlap.
 */
async function beginWhileLocking(
  departure: Departure,
  lock: ComingLock,
): Promise<{ guest: StoredGuest; upid: string }> {
  const [locked, begun] = await Promise.allSettled([lock.written, beginArrival(departure, departure.offer)]);
  if (locked.status === 'fulfilled' && begun.status === 'fulfilled')
    return { guest: locked.value, upid: begun.value };
  if (begun.status === 'fulfilled') await cancelArrival(departure, begun.value).catch(() => {});
  throw locked.status === 'rejected' ? locked.reason : (begun as PromiseRejectedResult).reason;
}

interface OfferedVolume {
  readonly volid: string;
  readonly format: StreamFormat;
  readonly stream: StreamOffer;
}

const addressOfStream = ({ volid, stream: { host, port, key } }: OfferedVolume) =>
  [volid, { host, port, key }] as const;

async function offerStreams(
  services: GuestServices,
  volumes: readonly MovingVolume[],
  network: string | undefined,
): Promise<OfferedVolume[]> {
  const offered: OfferedVolume[] = [];
  for (const { volid, stream: format } of volumes)
    if (format) offered.push({ volid, format, stream: await offerStream(addressFor(services, network)) });
  return offered;
}

/** Resolves once the target node has fetched all streams. */
async function sendStreams(
  departure: Departure,
  streams: readonly OfferedVolume[],
  upid: string,
): Promise<void> {
  if (streams.length === 0) return;
  const { services, task } = departure;
  const over = new AbortController();
  const signal = AbortSignal.any([task.signal, over.signal]);
  // Also watch the target's task, because a failed target never fetches the streams.
  const given = untilEnded({ ...departure, task: { ...task, signal } }, upid);
  const sent = Promise.all(
    streams.map(async ({ volid, format, stream }) => {
      const withSnapshots = format === 'raw+size' ? {} : ({ withSnapshots: true } as const);
      await stream.send(
        (sink) => sendVolume(services, { volid, format, ...withSnapshots }, sink, task),
        signal,
      );
      task.log(msg('migration.copied')`copied '${volid}'`);
    }),
  );
  try {
    await Promise.race([sent, given]);
  } finally {
    over.abort();
    for (const { stream } of streams) stream.close();
    await Promise.allSettled([sent, given]);
  }
}

async function sendStopped(departure: Departure, upid: string): Promise<void> {
  const { services, vmid, target, offer, options, path, task } = departure;
  // Skip replicas. Their source volumes have not been written to since the last update.
  const images = offer.volumes.filter((one) => !one.generated && !one.isReplica && !one.stream);
  if (images.length === 0) return;
  const landing = await untilListening(departure, upid);
  if (landing.key !== undefined) writeKey(services.paths, vmid, landing.key);
  const mustWait = targetMustWait(
    departure,
    images.map(({ storage }) => storage),
  );
  for (const [index, { key, volid, size }] of images.entries()) {
    const use = keyUseFor(size);
    await fillImage({
      from: await services.storage.imageSource(volid),
      to: {
        format: 'raw',
        mustWait,
        source: {
          driver: 'nbd',
          export: key,
          'server.type': 'inet',
          'server.host': landing.host,
          'server.port': String(landing.diskPort),
          ...(landing.key === undefined ? {} : { 'tls-creds': credentialsFor(use) }),
        },
      },
      ...(landing.key === undefined ? {} : { object: credentialsOption(services.paths, vmid, use) }),
      zeroed: false,
      signal: task.signal,
      onProgress: (fraction) =>
        task.progress((index + fraction) / images.length, msg('task.copyingVolume')`copying '${volid}'`),
      ...(options.rateLimit === undefined ? {} : { rateLimit: options.rateLimit }),
    });
    task.log(msg('migration.copied')`copied '${volid}'`);
  }
  await callNode(services, target, { method: 'DELETE', path }, task.signal);
}

/** Cleans up the source node after the guest has moved. */
async function leave(
  { services, vmid, target, offer, options, task }: Departure,
  guest: StoredGuest,
): Promise<void> {
  await untilGone(services, guest);
  task.keep();
  forgetKey(services.paths, vmid);
  const [kept, left] = [true, false].map((isReplica) =>
    offer.volumes.filter((one) => (one.isReplica ?? false) === isReplica).map(({ volid }) => volid),
  ) as [string[], string[]];
  if (offer.replication?.isOver) left.push(...kept);
  else if (options.replication && offer.replication)
    await becomeReplica(services, options.replication.job, offer.replication.moment, {
      file: guest.file,
      volids: kept,
    });
  await removeLeft(services, left, task);
  task.log(msg('migration.moved')`VM ${vmid} is on node '${target}'`);
}

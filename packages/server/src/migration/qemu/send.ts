/** Source side of a VM migration. The source node owns the guest until the target has taken it over. */

import { randomBytes } from 'node:crypto';
import { msg } from '@ryokan/api/text.ts';
import type { GuestServices } from '../../guests/core/guest-services.ts';
import type { StoredGuest } from '../../guests/core/guest-store.ts';
import type { Guest } from '../../guests/guest.ts';
import { withQmp, withQmpIfRunning } from '../../guests/qemu/lifecycle/power.ts';
import type { QmpClient } from '../../guests/qemu/qmp/client.ts';
import { runningHardware } from '../../guests/qemu/saved-state/save.ts';
import type { StreamFormat } from '../../storage/copy/streams/format.ts';
import { offerStream, type StreamOffer } from '../../storage/copy/streams/node-stream.ts';
import { sendVolume } from '../../storage/copy/streams/volume-streams.ts';
import { parallelConnections } from '../../transfer/connection-settings.ts';
import { migrationAddress, streamAddressOf } from '../../transfer/endpoint.ts';
import { targetMustWait } from '../../transfer/target-space.ts';
import {
  cancelTargetTask,
  preconnectToTarget,
  startTargetTask,
  waitForTargetEndpoint,
  waitForTargetTask,
} from '../../transfer/target-task.ts';
import { type Tunnels, withTunnels } from '../../transfer/tunnel.ts';
import { beginLock, type PendingMigrationLock } from '../handover.ts';
import { SourceVolumesUndo } from '../left-volumes.ts';
import { departingVolumes, releaseSource } from '../release.ts';
import { catchUpReplica } from '../replica.ts';
import type { OutgoingMigration, TargetReplica } from '../strategy.ts';
import { recoverMigrationSourceUndo } from '../undo-names.ts';
import { newKey } from './channel.ts';
import { removeSourceConntrack } from './conntrack.ts';
import { killSourceAfterHandover, sendRunning } from './live.ts';
import { memoryChannels } from './memory-channels.ts';
import { isWrittenReplica, type MovingVolume, type ReversedReplication, type VmOffer } from './offer.ts';
import { planVmMigration } from './plan.ts';
import { findDifferences } from './replica-difference.ts';
import { defaultDowntimeMs, isVmExecuting } from './send-running.ts';
import { withSendingQmp } from './source-cleanup.ts';
import type { SourceState } from './source-state.ts';
import { sendStoppedDisks } from './stopped-disks.ts';
import { readResumeDelayMs, summaryText } from './summary.ts';

export function sendVm(migration: OutgoingMigration): Promise<void> {
  const { task } = migration;
  return withTunnels(task, (tunnels) =>
    sendThrough(tunnels, { ...migration, task: { ...task, signal: tunnels.signal } }),
  );
}

async function sendThrough(tunnels: Tunnels, migration: OutgoingMigration): Promise<void> {
  const { services, request, replica, rateLimit, target, task } = migration;
  const { vmid, network } = request;
  const connected = preconnectToTarget(migration);
  // Query QEMU in parallel with planning.
  const [state, { running: isRunning, volumes }] = await Promise.all([
    withQmpIfRunning(services, vmid, async (qmp) => (qmp ? currentRunState(migration, qmp) : undefined)),
    planVmMigration(migration),
  ]);
  const running = isRunning ? state : undefined;
  const options = { rateLimit, downtime: maxDowntimeMs(migration.guest) };
  const sources = {
    copied: volumes.flatMap(({ volid, isReplica }) => (isReplica ? [] : [volid])),
    replicated: volumes.flatMap(({ volid, isReplica }) => (isReplica ? [volid] : [])),
  };
  const volumesUndo = new SourceVolumesUndo(task, 'qemu', vmid, departingVolumes(migration, sources));
  task.undo(recoverMigrationSourceUndo, { vmid, paused: running?.paused ? 1 : 0 });
  const lock = beginLock(services, 'qemu', vmid, task.user);
  if (replica) {
    await lock.written;
    await catchUpReplica(migration);
  }
  const differences =
    replica && running
      ? await withQmp(services, vmid, (qmp) => findDifferences(qmp, volumes, replica.job.id))
      : [];
  // The rollback log of a disk that is sent in full would be as large as the disk.
  const keepsReplica =
    differences.length > 0 && differences.length === volumes.filter(isWrittenReplica).length;
  const moment = randomBytes(16).toString('hex');
  const streams = await offerStreams(services, volumes, request.target, network);
  // The disks of a stopped guest travel as an increment, whose connections are always encrypted.
  const encrypted = !running || request.channel !== 'insecure';
  const offer: VmOffer = {
    source: services.settings.node,
    digest: lock.digest,
    volumes,
    encrypted,
    ...(running ? { running, hasTunnel: true } : { connections: parallelConnections() }),
    ...(running && encrypted ? { key: newKey() } : {}),
    ...(network === undefined ? {} : { network }),
    ...(replica ? { replication: reversedReplication(replica, moment, keepsReplica) } : {}),
    ...(streams.length > 0 ? { streams: Object.fromEntries(streams.map(addressOfStream)) } : {}),
  };
  const sourceState: SourceState = { ...migration, vmid, offer, options, connected, tunnels, volumesUndo };
  const { guest, upid } = await beginWhileLocking(sourceState, lock);
  volumesUndo.setTargetTask(upid);
  task.log(msg`[migration.prepares] node '${target}' is preparing VM ${vmid}: ${upid}`);
  await sendStreams(sourceState, streams, upid);
  const sent = running
    ? await withSendingQmp(services, vmid, task.signal, (qmp, onChannels) =>
        sendRunning(sourceState, qmp, upid, differences, onChannels),
      )
    : undefined;
  if (!running) await sendStopped(sourceState, upid);
  const ended = waitForTargetTask(sourceState, upid);
  // Read while this node removes its QEMU. A failure of the target's task is reported below.
  const resumeDelayMs = ended.then(() => (sent ? readResumeDelayMs(sourceState, upid) : 0)).catch(() => 0);
  const handoverAtMs = sent ? await killSourceAfterHandover(sourceState, guest, ended, sent) : 0;
  await ended;
  await releaseSource(migration, guest, { ...sources, moment }, volumesUndo);
  if (sent) task.log(summaryText(sent.memory, handoverAtMs + (await resumeDelayMs)));
  task.log(msg`[migration.moved] VM ${vmid} is on node '${target}'`);
  if (sent) await removeSourceConntrack(await sent.addresses);
}

function maxDowntimeMs({ config }: Guest): number {
  const configured = Number(config.properties.migrate_downtime ?? 0) * 1000;
  return configured > 0 ? configured : defaultDowntimeMs;
}

const reversedReplication = (
  { job, isSeed }: TargetReplica,
  moment: string,
  keepsReplica: boolean,
): ReversedReplication => ({
  job: job.id,
  moment,
  ...(isSeed ? { isOver: true } : { keepsReplica }),
});

async function currentRunState(
  { services, request: { vmid }, rateLimit }: OutgoingMigration,
  qmp: QmpClient,
): Promise<NonNullable<VmOffer['running']>> {
  const [hardware, executing] = await Promise.all([runningHardware(services, vmid, qmp), isVmExecuting(qmp)]);
  return { hardware, paused: !executing, channels: memoryChannels(qmp, rateLimit) };
}

/**
 * Starts the target's task while the lock is still being written. The target waits for the lock, so the two
 * steps can overlap.
 */
async function beginWhileLocking(
  sourceState: SourceState,
  lock: PendingMigrationLock,
): Promise<{ guest: StoredGuest; upid: string }> {
  const [locked, begun] = await Promise.allSettled([
    lock.written,
    startTargetTask(sourceState, sourceState.offer),
  ]);
  if (locked.status === 'fulfilled' && begun.status === 'fulfilled')
    return { guest: locked.value, upid: begun.value };
  if (begun.status === 'fulfilled') await cancelTargetTask(sourceState, begun.value).catch(() => {});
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
  target: string,
  network: string | undefined,
): Promise<OfferedVolume[]> {
  const offered: OfferedVolume[] = [];
  for (const { volid, stream: format } of volumes)
    if (format)
      offered.push({
        volid,
        format,
        stream: await offerStream(await migrationAddress(services, target, network)),
      });
  return offered;
}

/** Resolves once the target node has fetched all streams. */
async function sendStreams(
  sourceState: SourceState,
  streams: readonly OfferedVolume[],
  upid: string,
): Promise<void> {
  if (streams.length === 0) return;
  const { services, task } = sourceState;
  const controller = new AbortController();
  const signal = AbortSignal.any([task.signal, controller.signal]);
  // Also watch the target's task, because a failed target never fetches the streams.
  const targetDone = waitForTargetTask({ ...sourceState, task: { ...task, signal } }, upid);
  const sent = Promise.all(
    streams.map(async ({ volid, format, stream }) => {
      const withSnapshots = format === 'raw+size' ? {} : ({ withSnapshots: true } as const);
      await stream.send(
        (sink) => sendVolume(services, { volid, format, ...withSnapshots }, sink, task),
        signal,
      );
      task.log(msg`[migration.copied] copied '${volid}'`);
    }),
  );
  try {
    await Promise.race([sent, targetDone]);
  } finally {
    controller.abort();
    for (const { stream } of streams) stream.close();
    await Promise.allSettled([sent, targetDone]);
  }
}

async function sendStopped(sourceState: SourceState, upid: string): Promise<void> {
  const { services, offer, options, task } = sourceState;
  // Skip replicas. Their source volumes have not been written to since the last update.
  const images = offer.volumes.filter((volume) => !volume.generated && !volume.isReplica && !volume.stream);
  if (images.length === 0) return;
  const endpoint = await waitForTargetEndpoint(sourceState, upid);
  const mustWait = targetMustWait(
    sourceState,
    images.map(({ storage }) => storage),
  );
  const waitForTarget = () => waitForTargetTask(sourceState, upid);
  const sent = { volumes: images, rateLimit: options.rateLimit, mustWait, waitForTarget };
  await sendStoppedDisks(services, { ...sent, address: streamAddressOf(endpoint) }, task);
}

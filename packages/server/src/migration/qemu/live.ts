/** Source side of a live migration, up to the exit of the local QEMU. */
import { msg } from '@ryokan/api/text.ts';
import { guestOwner, type StoredGuest } from '../../guests/core/guest-store.ts';
import type { Mirror } from '../../guests/qemu/copy/block-jobs.ts';
import type { QmpClient } from '../../guests/qemu/qmp/client.ts';
import type { TargetEndpoint } from '../../transfer/endpoint.ts';
import { targetMustWait } from '../../transfer/target-space.ts';
import { waitForTargetEndpoint } from '../../transfer/target-task.ts';
import { waitUntil } from '../../util/wait-until.ts';
import { waitForConfigHandover } from '../release.ts';
import { invalidateReplica } from '../replica.ts';
import { protectedAddresses, sendConnections } from './conntrack.ts';
import { connectDisks, connectMemory } from './destination.ts';
import { isWritten, isWrittenReplica } from './offer.ts';
import { type Difference, mirrorDifference } from './replica-difference.ts';
import { type Destination, prepareSending, sendRunningGuest } from './send-running.ts';
import { killSourceQemu } from './source-cleanup.ts';
import type { SourceState } from './source-state.ts';
import type { SentMemory } from './summary.ts';

interface SentVm {
  readonly memory: SentMemory;
  /** Resolves to the addresses whose conntrack entries were transferred. */
  readonly addresses: Promise<readonly string[]>;
}

export async function sendRunning(
  source: SourceState,
  qmp: QmpClient,
  upid: string,
  differences: readonly Difference[],
  onChannels: () => void,
): Promise<SentVm> {
  const { services, vmid, request, offer, options, task } = source;
  const [endpoint, addresses] = await Promise.all([
    waitForTargetEndpoint(source, upid),
    request.withConnections !== false ? protectedAddresses(services, vmid, qmp) : [],
  ]);
  if ((endpoint.channels ?? 1) > 1) onChannels();
  let connections = Promise.resolve();
  const [uri, server] = await Promise.all([
    connectMemory(source, endpoint),
    connectDisks(source, endpoint),
    prepareSource(source, qmp, endpoint),
  ]);
  const copied = offer.volumes.filter(isWritten);
  const mustWait = targetMustWait(
    source,
    copied.map(({ storage }) => storage),
  );
  const mirrored = copied.filter(({ key }) => !differences.some((difference) => difference.key === key));
  if (!endpoint.keepsReplica && copied.some(isWrittenReplica)) await invalidateReplica(source);
  const destination: Destination = {
    uri,
    disk: (key, name) => ({
      driver: 'nbd',
      'node-name': name,
      export: key,
      discard: 'unmap',
      server,
    }),
  };
  const keys = mirrored.map(({ key }) => key);
  const mirrors: Mirror[] = [];
  for (const difference of differences)
    mirrors.push(await mirrorDifference(source, qmp, difference, destination));
  const memory = await sendRunningGuest(
    qmp,
    keys,
    destination,
    { ...options, mustWait, mirrors },
    task,
    () => {
      // Awaited later, so that it does not add to the downtime.
      connections = sendConnections(services, vmid, source.target, addresses, task);
    },
  );
  return { memory, addresses: connections.then(() => addresses) };
}

async function prepareSource(
  { options, task }: SourceState,
  qmp: QmpClient,
  endpoint: TargetEndpoint,
): Promise<void> {
  const { channels = 1 } = endpoint;
  await prepareSending(qmp, options, channels);
  if (channels > 1) task.log(msg`[migration.channels] sending the memory over ${channels} connections`);
}

/**
 * Kills the local QEMU as soon as the config shows that the target owns the guest. The target resumes the
 * guest at the same time. `ended` resolves when the target's task finishes, which may happen before the
 * config update arrives. Returns the time of the handover, in terms of `performance.now()`.
 */
export async function killSourceAfterHandover(
  { services, vmid, target, task, volumesUndo }: SourceState,
  guest: StoredGuest,
  ended: Promise<void>,
  { addresses }: SentVm,
): Promise<number> {
  let targetTaskDone = false;
  const markDone = () => {
    targetTaskDone = true;
  };
  ended.then(markDone, markDone);
  const targetOwnsGuest = () => guestOwner(services.store, vmid)?.node === target;
  await waitUntil(() => targetTaskDone || targetOwnsGuest(), { intervalMs: 3 });
  const handoverAtMs = performance.now();
  await addresses;
  if (!targetOwnsGuest()) {
    await ended;
    await waitForConfigHandover(services, guest);
  }
  await killSourceQemu(services, vmid, task);
  // If the worker dies before this point, its undo kills QEMU.
  volumesUndo.keepOnly();
  return handoverAtMs;
}

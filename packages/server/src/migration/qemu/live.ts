/** Source side of a live migration, up to the exit of the local QEMU. */
import { urlHost } from '@ryokan/api/host-port.ts';
import { guestOwner, type StoredGuest } from '../../guests/core/guest-store.ts';
import type { Mirror } from '../../guests/qemu/copy/block-jobs.ts';
import type { JsonObject, QmpClient } from '../../guests/qemu/qmp/client.ts';
import type { TargetEndpoint } from '../../transfer/endpoint.ts';
import { targetMustWait } from '../../transfer/target-space.ts';
import { waitForTargetEndpoint } from '../../transfer/target-task.ts';
import { waitUntil } from '../../util/wait-until.ts';
import { waitForConfigHandover } from '../release.ts';
import { invalidateReplica } from '../replica.ts';
import {
  addCredentials,
  credentials,
  credentialsFor,
  keyUseFor,
  removeMigrationKey,
  writeKey,
} from './channel.ts';
import { protectedAddresses, sendConnections } from './conntrack.ts';
import { isWritten, isWrittenReplica, type MovingVolume } from './offer.ts';
import { type Difference, mirrorDifference } from './replica-difference.ts';
import { type Destination, prepareSending, sendRunningGuest } from './send-running.ts';
import { killSourceQemu } from './source-cleanup.ts';
import type { SourceState } from './source-state.ts';
import type { SentMemory } from './summary.ts';

const uses = ['memory', 'disks'] as const;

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
): Promise<SentVm> {
  const { services, vmid, offer, options, task } = source;
  const [endpoint, addresses] = await Promise.all([
    waitForTargetEndpoint(source, upid),
    prepareSource(source, qmp),
  ]);
  let connections = Promise.resolve();
  // A target node on an older version generates its own key.
  if (endpoint.key !== undefined && endpoint.key !== offer.key) {
    writeKey(services.paths, vmid, endpoint.key);
    await addCredentials(qmp, services.paths, vmid, uses);
  }
  const copied = offer.volumes.filter(isWritten);
  const mustWait = targetMustWait(
    source,
    copied.map(({ storage }) => storage),
  );
  const mirrored = copied.filter(({ key }) => !differences.some((difference) => difference.key === key));
  if (!endpoint.keepsReplica && copied.some(isWrittenReplica)) await invalidateReplica(source);
  const sizes = new Map(copied.map(({ key, size }) => [key, size]));
  const host = urlHost(endpoint.host);
  const destination: Destination = {
    uri: `tcp:${host}:${endpoint.port}`,
    disk: (key, name) => diskTarget(endpoint, { key, size: sizes.get(key) ?? 0 }, name),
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

/**
 * Prepares the source while the target node starts its QEMU. Returns the addresses whose conntrack entries
 * must be transferred.
 */
async function prepareSource(
  { services, vmid, request, offer, options }: SourceState,
  qmp: QmpClient,
): Promise<readonly string[]> {
  if (offer.key !== undefined) {
    writeKey(services.paths, vmid, offer.key);
    await addCredentials(qmp, services.paths, vmid, uses);
  }
  await prepareSending(qmp, offer.encrypted ? credentials : undefined, options);
  return request.withConnections !== false ? protectedAddresses(services, vmid, qmp) : [];
}

/** Returns the block node options through which the local QEMU writes to a disk on the target node. */
const diskTarget = (
  endpoint: TargetEndpoint,
  { key, size }: Pick<MovingVolume, 'key' | 'size'>,
  name: string,
): JsonObject => ({
  driver: 'nbd',
  'node-name': name,
  export: key,
  discard: 'unmap',
  server: { type: 'inet', host: endpoint.host, port: String(endpoint.diskPort) },
  ...(endpoint.key === undefined ? {} : { 'tls-creds': credentialsFor(keyUseFor(size)) }),
});

/**
 * Kills the local QEMU as soon as the config shows that the target owns the guest. The target resumes the
 * guest at the same time. `ended` resolves when the target's task finishes, which may happen before the
 * config update arrives. Returns the time of the handover, in terms of `performance.now()`.
 */
export async function killSourceAfterHandover(
  { services, vmid, target, task }: SourceState,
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
  task.keep();
  await killSourceQemu(services, vmid, task);
  removeMigrationKey(services.paths, vmid);
  return handoverAtMs;
}

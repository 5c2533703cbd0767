/** Source side of a live migration, up to the exit of the local QEMU. */
import { setTimeout as sleep } from 'node:timers/promises';
import { guestOwner, type StoredGuest } from '../../guests/core/guest-store.ts';
import type { JsonObject, QmpClient } from '../../guests/qemu/qmp/client.ts';
import { targetMustWait } from '../../transfer/target-space.ts';
import { untilListening } from '../../transfer/target-task.ts';
import { isWritten, type Landing, type MovingVolume, type Offer } from '../protocol.ts';
import { departureName, endDeparted, untilGone } from '../source-cleanup.ts';
import { addCredentials, credentials, credentialsFor, forgetKey, keyUseFor, writeKey } from './channel.ts';
import { protectedAddresses, sendConnections } from './conntrack.ts';
import { beginDifference, type Difference, endDifferences, sendDifferences } from './replica-difference.ts';
import { type Destination, prepareSending, sendRunningGuest } from './send-running.ts';
import type { Departure } from './source-state.ts';

const uses = ['memory', 'disks'] as const;

/** Sends the running VM. Returns the addresses whose conntrack entries were transferred. */
export async function sendRunning(
  departure: Departure,
  qmp: QmpClient,
  upid: string,
): Promise<readonly string[]> {
  const { services, vmid, offer, options, task } = departure;
  const [landing, addresses] = await Promise.all([
    untilListening(departure, upid),
    prepareHere(departure, qmp),
  ]);
  let connections: Promise<void> | undefined;
  // A target node on an older version generates its own key.
  if (landing.key !== undefined && landing.key !== offer.key) {
    writeKey(services.paths, vmid, landing.key);
    await addCredentials(qmp, services.paths, vmid, uses);
  }
  const differences = await beginDifferences(qmp, offer, landing);
  const copied = offer.volumes.filter(isWritten);
  const mustWait = targetMustWait(
    departure,
    copied.map(({ storage }) => storage),
  );
  if (differences.size > 0)
    await sendDifferences(qmp, [...differences.values()], options.rateLimit, {
      signal: task.signal,
      mustWait,
    });
  const mirrored = copied.filter(({ key }) => !differences.has(key));
  const sizes = new Map(mirrored.map(({ key, size }) => [key, size]));
  const host = landing.host.includes(':') ? `[${landing.host}]` : landing.host;
  const destination: Destination = {
    uri: `tcp:${host}:${landing.port}`,
    disk: (key, name) => diskTarget(landing, { key, size: sizes.get(key) ?? 0 }, name),
  };
  const keys = mirrored.map(({ key }) => key);
  await sendRunningGuest(qmp, keys, destination, { ...options, mustWait }, task, async () => {
    // Awaited later, so that it does not add to the downtime.
    connections = sendConnections(services, vmid, departure.target, addresses, task);
    if (differences.size === 0) return;
    await sendDifferences(qmp, [...differences.values()], undefined, task);
    await endDifferences(qmp, [...differences.values()]);
  });
  await connections;
  return addresses;
}

/**
 * Prepares the source while the target node starts its QEMU. Returns the addresses whose conntrack entries
 * must be transferred.
 */
async function prepareHere(
  { services, vmid, offer, options }: Departure,
  qmp: QmpClient,
): Promise<readonly string[]> {
  if (offer.key !== undefined) {
    writeKey(services.paths, vmid, offer.key);
    await addCredentials(qmp, services.paths, vmid, uses);
  }
  await prepareSending(qmp, offer.encrypted ? credentials : undefined, options);
  return options.withConnections ? protectedAddresses(services, vmid, qmp) : [];
}

async function beginDifferences(
  qmp: QmpClient,
  { volumes, replication }: Offer,
  landing: Landing,
): Promise<ReadonlyMap<string, Difference>> {
  const differences = new Map<string, Difference>();
  for (const volume of volumes) {
    const { key, isReplica } = volume;
    if (!replication || !isReplica || !isWritten(volume)) continue;
    const name = departureName(key);
    const copy = { job: name, nodes: [name] };
    const target = diskTarget(landing, volume, name);
    const begun = await beginDifference(qmp, key, replication.job, target, copy);
    if (begun) differences.set(key, begun);
  }
  return differences;
}

/** Returns the block node options through which the local QEMU writes to a disk on the target node. */
const diskTarget = (
  landing: Landing,
  { key, size }: Pick<MovingVolume, 'key' | 'size'>,
  name: string,
): JsonObject => ({
  driver: 'nbd',
  'node-name': name,
  export: key,
  discard: 'unmap',
  server: { type: 'inet', host: landing.host, port: String(landing.diskPort) },
  ...(landing.key === undefined ? {} : { 'tls-creds': credentialsFor(keyUseFor(size)) }),
});

/**
 * Kills the local QEMU as soon as the config shows that the target owns the guest, in parallel with the
 * target resuming it. `ended` resolves when the target's task finishes, which may happen before the config
 * update arrives.
 */
export async function endHere(
  { services, vmid, target, task }: Departure,
  guest: StoredGuest,
  ended: Promise<void>,
): Promise<void> {
  let isOver = false;
  const over = () => {
    isOver = true;
  };
  ended.then(over, over);
  const isTheirs = () => guestOwner(services.store, vmid)?.node === target;
  while (!isOver && !isTheirs()) await sleep(3);
  if (!isTheirs()) {
    await ended;
    await untilGone(services, guest);
  }
  task.keep();
  await endDeparted(services, vmid, task);
  forgetKey(services.paths, vmid);
}

/**
 * Preflight checks that run before a node joins or creates a cluster, so that problems are found before
 * anything changes.
 */

import { lookup } from 'node:dns/promises';
import { mkdtemp, open, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { scopeOf } from '@ryokan/api/ip-address.ts';
import { msg, type Text } from '@ryokan/api/text.ts';
import type { Applicant } from '../../cluster/admission.ts';
import type { JoinClient, Preview } from '../../cluster/join-client.ts';
import {
  addressesOf,
  allMembers,
  clientPort,
  type Members,
  peerPort,
  votersOf,
} from '../../cluster/members-document.ts';
import { unsupportedNodes, unsupportedText } from '../../cluster/supported-release.ts';
import { probePort } from '../../host/net/port-probe.ts';
import { apiVersion } from '../../host/version.ts';

export interface Check {
  readonly state: 'ok' | 'warning' | 'error';
  readonly text: Text;
}

/** Version of the protocol between a joining node and the cluster. */
export const joinApiVersion = 2;

/** Clock offset thresholds in ms. Calls between nodes are refused if their clocks differ by 30 s. */
const clockOffsetLimitsMs = { warning: 1000, error: 10_000 };
/** Latency thresholds for warnings. etcd members must exchange heartbeats ten times per second. */
const slowNetworkMs = 20;
const slowDiskMs = 25;

export const check = (state: Check['state'], text: Text): Check => ({ state, text });

/** Joins several messages with semicolons. */
export const joinMessages = (texts: readonly Text[]): Text => {
  const [first, ...rest] = texts;
  return rest.reduce<Text>((all, text) => msg`[join.list] ${all}; ${text}`, first ?? msg`[join.nothing] `);
};

/** Checks the latency of the disk that etcd will use, measured as the slowest of 20 small synced writes. */
export async function checkDisk(folder: string): Promise<Check> {
  const place = await mkdtemp(join(folder, '.write-test-'));
  try {
    const file = await open(join(place, 'data'), 'w');
    let slowest = 0;
    try {
      for (let write = 0; write < 20; write++) {
        const begin = performance.now();
        await file.write(Buffer.alloc(4096, write));
        await file.datasync();
        slowest = Math.max(slowest, performance.now() - begin);
      }
    } finally {
      await file.close();
    }
    const time = slowest.toFixed(1);
    return slowest > slowDiskMs
      ? check(
          'warning',
          msg`[preflight.slowDisk] Disk: a write took ${time} ms to be durable. Above ${slowDiskMs} ms, the cluster can lose its leader under load`,
        )
      : check('ok', msg`[preflight.disk] Disk: writes are durable within ${time} ms`);
  } finally {
    await rm(place, { recursive: true, force: true });
  }
}

export async function checkOwnName(node: string): Promise<Check> {
  const found = await lookup(node).catch(() => undefined);
  if (!found || scopeOf(found.address) === 'loopback')
    // Report this as 'ok' rather than as a warning, because it is normal on hosts set up by the Debian
    // installer.
    return check(
      'ok',
      msg`[preflight.nameUnknown] Name resolution: '${node}' does not resolve to an address of this machine in the network. Ryokan does not need it, but other programs may: add it to /etc/hosts`,
    );
  return check('ok', msg`[preflight.name] Name resolution: '${node}' is ${found.address}`);
}

/**
 * Queries a cluster member and checks version, clock and connectivity. `report` is called with each result as
 * it arrives.
 */
export async function checkCluster(
  client: JoinClient,
  {
    name: own,
    addresses,
    port,
  }: Pick<Applicant, 'name' | 'port'> & { readonly addresses: readonly string[] },
  report: (result: Check) => void,
): Promise<{ preview: Preview; members: Members }> {
  const sent = Date.now();
  const preview = await client.preview(addresses, port);
  const received = Date.now();
  const members = JSON.parse(preview.members) as Members;
  report(checkVersion(preview));
  const unsupported = unsupportedNodes(members).filter((name) => name !== own);
  if (unsupported.length > 0) report(check('error', unsupportedText(unsupported)));
  report(checkClock(preview.time, sent, received));
  report(
    preview.unreachable.length === 0
      ? check('ok', msg`[preflight.back] Reachability: '${preview.node}' can connect to this machine`)
      : check(
          'error',
          msg`[preflight.noWayBack] Reachability: '${preview.node}' cannot connect to ${preview.unreachable.join(', ')}. Check firewall and routes, or specify the address of the right network with --link0`,
        ),
  );
  for (const result of await Promise.all(
    [...allMembers(members)]
      // Skip a member with this node's name. It is an earlier installation of this host and can no longer
      // respond.
      .filter(([name]) => name !== own)
      .map(([name, member]) => checkMember(name, addressesOf(member), votersOf(members).includes(name))),
  ))
    report(result);
  return { preview, members };
}

function checkVersion({ version, apiversion }: Preview): Check {
  const own = apiVersion.product;
  if (apiversion !== joinApiVersion)
    return check(
      'error',
      msg`[preflight.otherProtocol] Version: the cluster runs ${version}, this machine ${own}. Install the same version on both`,
    );
  return version === own
    ? check('ok', msg`[preflight.version] Version: ${version} on both sides`)
    : check(
        'warning',
        msg`[preflight.otherVersion] Version: the cluster runs ${version}, this machine ${own}`,
      );
}

/**
 * Checks the offset between the local clock and a remote `time`. `accuracy` is the maximum amount in ms by
 * which `time` was rounded down.
 */
export function checkClock(time: number, sent: number, received: number, accuracy = 0): Check {
  // The remote time was read at some point between `sent` and `received`.
  const difference = Math.max(0, sent - time - accuracy, time - received);
  const seconds = (difference / 1000).toFixed(1);
  if (difference < clockOffsetLimitsMs.warning)
    return check('ok', msg`[preflight.clock] Clock: the difference is ${seconds} s`);
  return check(
    difference < clockOffsetLimitsMs.error ? 'warning' : 'error',
    msg`[preflight.clockDiffers] Clock: differs from the cluster by ${seconds} s. Set up time synchronization (chrony) on both`,
  );
}

export async function checkMember(
  name: string,
  addresses: readonly string[],
  votes: boolean,
): Promise<Check> {
  const ports = votes ? [clientPort, peerPort] : [peerPort];
  const endpoints = addresses.flatMap((host) => ports.map((port) => ({ host, port })));
  const times = await Promise.all(endpoints.map(({ host, port }) => probePort(host, port)));
  const missing = endpoints.filter((_place, index) => times[index] === undefined);
  if (missing.length > 0)
    return check(
      missing.length === endpoints.length ? 'error' : 'warning',
      msg`[preflight.noWayThere] Reachability: no response from '${name}' at ${missing.map(({ host, port }) => `${host}:${port}`).join(', ')}`,
    );
  const slowest = Math.max(...times.map((time) => time ?? 0));
  const text = slowest.toFixed(1);
  return slowest > slowNetworkMs
    ? check(
        'warning',
        msg`[preflight.slowNetwork] Latency: '${name}' responds after ${text} ms. Above ${slowNetworkMs} ms, changes are slow and elections likely`,
      )
    : check('ok', msg`[preflight.latency] Latency: '${name}' responds after ${text} ms`);
}

/** Reports how adding the member changes the votes and the fault tolerance. */
export function checkVotes(members: Members, name: string, isWitness: boolean): Check {
  const member = { id: Number.MAX_SAFE_INTEGER, address: '', port: 0, fingerprint: '', publicKey: '' };
  const next: Members = isWitness
    ? { ...members, witness: { ...member, name } }
    : { ...members, nodes: { ...members.nodes, [name]: member } };
  const voters = votersOf(next);
  const tolerated = (voters.length - 1) / 2;
  if (voters.includes(name) || Object.keys(next.nodes).length > 5)
    return check(
      'ok',
      msg`[preflight.votes] Votes: ${voters.length}, so the cluster tolerates the loss of ${tolerated}`,
    );
  if (isWitness)
    return check(
      'warning',
      msg`[preflight.witnessIdle] Votes: the number of nodes is odd, so the witness has no vote until a node is added or removed`,
    );
  return check(
    'warning',
    msg`[preflight.evenVotes] Votes: this node gets none, because an even number of votes does not tolerate more failures. Add another node, or a witness on any Debian machine: 'pvecm qdevice setup' shows how`,
  );
}

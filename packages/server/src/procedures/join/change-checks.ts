/** Preflight checks that run before this node creates or leaves a cluster, or removes another node. */

import { createServer } from 'node:net';
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg, type Text } from '@ryokan/api/text.ts';
import { overriddenText, refusalText } from '../../ceph/safety/ask.ts';
import { removalObjection } from '../../ceph/safety/node-removal.ts';
import { etcdVersion } from '../../cluster/etcd/process.ts';
import { guestsOfNode } from '../../cluster/member-changes.ts';
import {
  addressesOf,
  allMembers,
  clientPort,
  type Members,
  peerPort,
  votersOf,
} from '../../cluster/members-document.ts';
import type { Self } from '../../cluster/membership.ts';
import { isOwnAddress } from '../../cluster/pki/cluster-certificates.ts';
import { quorumLoss } from '../../cluster/quorum.ts';
import { requestNode } from '../../cluster/rpc/node-request.ts';
import type { ConfigStore } from '../../config-store/store.ts';
import { parseGuestPath } from '../../guests/core/guest-store.ts';
import { haGuests } from '../../guests/core/ha-start.ts';
import { errorCode } from '../../host/files.ts';
import type { NodeAddress } from '../../host/net/peer-https-agent.ts';
import { probePort } from '../../host/net/port-probe.ts';
import type { Services } from '../../node/services.ts';
import { replicationJobs } from '../../replication/jobs.ts';
import {
  type Check,
  check,
  checkClock,
  checkDisk,
  checkMember,
  checkOwnName,
  joinMessages,
} from './preflight.ts';

type Report = (result: Check) => void;
type Parts = Pick<Services, 'membership' | 'settings' | 'paths' | 'store' | 'storage'>;

/** Throws 'state' if any of the checks reported an error. */
export function assertChecksPassed(checks: readonly Check[]): void {
  const failed = checks.filter(({ state }) => state === 'error').map(({ text }) => text);
  if (failed.length > 0)
    throw new RyokanError('state', msg`[preflight.blocked] nothing was changed. ${joinMessages(failed)}`);
}

export async function checkClusterCreation(
  { membership, settings, paths }: Pick<Parts, 'membership' | 'settings' | 'paths'>,
  self: Self,
  report: Report,
): Promise<void> {
  report(await checkOwnName(settings.node));
  // Skip the port check if an interrupted attempt left etcd running, because that instance will be replaced.
  const ports = membership.runsEtcd ? [] : [clientPort, peerPort];
  for (const address of addressesOf(self)) report(await checkLink(address, settings.listen, ports));
  report(await checkEtcd());
  report(await checkDisk(paths.root));
  report(
    check(
      'ok',
      msg`[preflight.firstVote] Votes: 1. With two further nodes, or one and a witness, the cluster tolerates the loss of any one`,
    ),
  );
}

/**
 * Checks an address that other nodes will use to reach this one. It must be local, the API must listen on it,
 * and the given etcd ports must be free.
 */
export async function checkLink(address: string, listen: string, ports: readonly number[]): Promise<Check> {
  if (!isOwnAddress(address))
    return check('error', msg`[preflight.foreignAddress] Address: this machine does not have ${address}`);
  if (!['0.0.0.0', '::', address].includes(listen))
    return check(
      'error',
      msg`[preflight.notListening] Address: the API of this node answers at ${listen} only, so other nodes cannot reach it at ${address}. Restart it with '--listen 0.0.0.0'`,
    );
  for (const port of ports) {
    const code = await bindError(address, port);
    if (code === 'EADDRINUSE')
      return check(
        'error',
        msg`[preflight.portInUse] Address: port ${port} of ${address} is in use, and the cluster needs it. Stop the program that uses it, which may be another etcd`,
      );
  }
  return check('ok', msg`[preflight.address] Address: other nodes reach this one at ${address}`);
}

function bindError(host: string, port: number): Promise<string | undefined> {
  return new Promise((resolve) => {
    const server = createServer();
    server.once('error', (error) => resolve(errorCode(error)));
    server.listen({ host, port, exclusive: true }, () => server.close(() => resolve(undefined)));
  });
}

async function checkEtcd(): Promise<Check> {
  try {
    return check('ok', msg`[preflight.etcd] etcd: version ${await etcdVersion()}`);
  } catch (error) {
    if (error instanceof RyokanError && error.text) return check('error', error.text);
    throw error;
  }
}

/**
 * Checks that a node can leave the cluster. `how` is 'left' if the node takes its guests with it, or
 * 'removed' if the other nodes remove it and keep its guest configs.
 */
export async function checkNodeRemoval(
  parts: Parts,
  {
    name,
    how,
    override,
  }: { readonly name: string; readonly how: 'removed' | 'left'; readonly override?: boolean | undefined },
  report: Report,
): Promise<void> {
  const { membership, settings, paths } = parts;
  const { members } = membership;
  if (!members) return;
  const loss = quorumLoss(paths);
  if (loss?.text) report(check('error', loss.text));
  const voters = votersOf(members);
  const rest = [...allMembers(members)].filter(([other]) => other !== name && other !== settings.node);
  const memberChecks = rest.map(async ([other, member]) => {
    const reached = await checkMember(other, addressesOf(member), voters.includes(other));
    // An unreachable member causes only a warning. The member picks up the change when it is back online.
    if (reached.state === 'error') return [check('warning', reached.text)];
    return member.port === 0 ? [reached] : [reached, ...(await clockOf(member))];
  });
  for (const results of await Promise.all(memberChecks)) for (const result of results) report(result);
  if (how === 'removed') for (const result of await checkRemoved(parts, members, name)) report(result);
  else for (const result of await checkSharedDisks(parts)) report(result);
  if (how === 'left') for (const result of checkJobsThatEnd(parts.store, name)) report(result);
  const objection = await removalObjection(parts, name);
  if (objection !== undefined)
    report(override ? check('warning', overriddenText(objection)) : check('error', refusalText(objection)));
  report(checkRemainingVotes(members, name));
}

/** Warns that the guests of a leaving node lose their replication, which a later join does not restore. */
export function checkJobsThatEnd(store: ConfigStore, node: string): readonly Check[] {
  const vmids = guestsOfNode(store, node);
  const ids = replicationJobs(store).flatMap((job) =>
    vmids.includes(job.vmid) && !job.removal ? job.id : [],
  );
  if (ids.length === 0) return [];
  const text = msg`[preflight.replicationEnds] Replication: these jobs end, and their copies are set aside: ${ids.join(', ')}. If the node joins again, create them again with 'pvesr create-local-job'`;
  return [check('warning', text)];
}

/**
 * Checks a member's clock using the Date header of an unauthenticated request. The header has a resolution of
 * one second.
 */
async function clockOf(member: NodeAddress): Promise<Check[]> {
  const sent = Date.now();
  const url = `/api2/json/cluster/config/former?authority=${'0'.repeat(64)}`;
  const response = await requestNode(member, { method: 'GET', url, timeout: 3000 }).catch(() => undefined);
  const time = Date.parse(response?.headers.date ?? '');
  return Number.isNaN(time) ? [] : [checkClock(time, sent, Date.now(), 999)];
}

/**
 * Throws if the node is alive and has HA guests. Its heartbeats would fail after the removal, so its guard would kill
 * them. `nodes` must reflect the heartbeats, because guests keep running while the node's API is down.
 */
export function assertRemovalSparesGuests(
  store: ConfigStore,
  node: string,
  nodes: readonly { readonly name: string; readonly online: boolean }[],
): void {
  if (!nodes.some(({ name, online }) => name === node && online)) return;
  const managed = haGuests(store);
  const vmids = guestsOfNode(store, node).filter((vmid) => managed.has(vmid));
  if (vmids.length === 0) return;
  throw new RyokanError(
    'state',
    msg`[cluster.removalStopsGuests] node '${node}' was not removed, because it is running and would stop these HA guests without a shutdown: ${vmids.join(', ')}. Migrate them first, or run 'pvecm leave' on that node to take it out together with its guests`,
  );
}

async function checkRemoved({ store }: Parts, members: Members, name: string): Promise<readonly Check[]> {
  const node = members.nodes[name];
  if (!node) return [];
  const found: Check[] = [];
  const times = await Promise.all(addressesOf(node).map((address) => probePort(address, node.port, true)));
  if (times.some((time) => time !== undefined))
    found.push(
      check(
        'warning',
        msg`[preflight.stillOn] Node: '${name}' is running. Its guests without high availability keep running there, and it can change nothing any more. To take it out together with its guests, run 'pvecm leave' on it instead`,
      ),
    );
  const guests = store.list('vmlist/').filter(({ text }) => text.trim().endsWith(` ${name}`)).length;
  if (guests > 0)
    found.push(
      check(
        'warning',
        msg`[preflight.guestsStay] Guests: the configuration of ${guests} guests of '${name}' stays in the cluster. Once the node is powered off, 'pvecm recover-guests ${name}' on another node takes over those on shared storages`,
      ),
    );
  return found;
}

/**
 * Warns about guests that have disks on shared storage. The cluster and the leaving node forget each other's guests,
 * and may reuse their VMIDs.
 */
export async function checkSharedDisks({
  store,
  settings,
  storage,
}: Pick<Parts, 'store' | 'settings' | 'storage'>): Promise<readonly Check[]> {
  const shared: string[] = [];
  for (const { storage: id } of storage.configs()) if ((await storage.summary(id)).shared) shared.push(id);
  const guests = store.list('nodes/').flatMap(({ path, text }) => {
    const guest = parseGuestPath(path);
    return guest ? { ...guest, storages: shared.filter((id) => text.includes(`: ${id}:`)) } : [];
  });
  const leaving = guests.filter(({ node, storages }) => node === settings.node && storages.length > 0);
  const inUse = new Set(guests.flatMap(({ node, storages }) => (node === settings.node ? [] : storages)));
  const warnings: Text[] = [];
  if (leaving.length > 0)
    warnings.push(
      msg`[preflight.sharedDisks] Guests: disks of ${leaving.map(({ vmid }) => vmid).join(', ')} are on shared storages, where the cluster can give their names to other guests. Move them to a local storage first`,
    );
  if (inUse.size > 0)
    warnings.push(
      msg`[preflight.sharedStorages] Storages: guests of the cluster use ${[...inUse].join(', ')}. This node will no longer know these guests, and can take the disks that they get later for unused ones. Run 'pvesm remove' for these storages on this node after it has left`,
    );
  return warnings.map((text) => check('warning', text));
}

function checkRemainingVotes(members: Members, name: string): Check {
  const { [name]: _gone, ...nodes } = members.nodes;
  const { witness, ...rest } = members;
  const next: Members = { ...rest, nodes, ...(witness && witness.name !== name ? { witness } : {}) };
  const votes = votersOf(next).length;
  if (Object.keys(nodes).length === 0)
    return check('ok', msg`[preflight.lastNode] Votes: this is the last node, so the cluster ends`);
  if (votes > 1)
    return check(
      'ok',
      msg`[preflight.votesAfter] Votes: ${votes} afterwards, so the cluster tolerates the loss of ${(votes - 1) / 2}`,
    );
  return check(
    'warning',
    msg`[preflight.oneVote] Votes: 1 afterwards, that of '${votersOf(next)[0] ?? ''}', whose loss then stops all changes. Add a node, or a witness: 'pvecm qdevice setup' shows how`,
  );
}

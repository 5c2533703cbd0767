/**
 * Checks that a node can still reach its gateways, cluster peers and storage servers after a network change.
 */

import { createSocket } from 'node:dgram';
import { connect } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import { scopeOf } from '@ryokan/api/ip-address.ts';
import { isIpv6 } from '@ryokan/api/ip-syntax.ts';
import { errorCode, readTextIfPresent } from '../../../host/files.ts';
import { run } from '../../../host/process/exec.ts';
import { waitUntil } from '../../../util/wait-until.ts';

/**
 * A remote service to check. Gateways are not listed as targets because they are looked up for each check.
 */
export interface ReachTarget {
  readonly kind: 'member' | 'storage';
  readonly host: string;
  readonly port: number;
}

export interface ReachCheck {
  readonly kind: 'gateway' | ReachTarget['kind'];
  readonly target: string;
  readonly before: 0 | 1;
  readonly now: 0 | 1;
}

/** Timeout for each connectivity probe. */
const probeTimeoutMs = 2000;

interface ProbeResult {
  readonly kind: ReachCheck['kind'];
  readonly target: string;
  readonly ok: boolean;
}

/** Probes the default gateways and all targets concurrently. */
export async function probeConnectivity(targets: readonly ReachTarget[]): Promise<ProbeResult[]> {
  const gateways = await defaultGateways();
  return Promise.all([
    ...gateways.map(async ({ gateway, dev }) => ({
      kind: 'gateway' as const,
      target: gateway,
      ok: await isNeighborReachable(gateway, dev),
    })),
    ...targets.map(async ({ kind, host, port }) => ({
      kind,
      target: host,
      ok: await isTcpReachable(host, port),
    })),
  ]);
}

/**
 * Pairs the results from before and after the change. A new gateway is compared with the old gateway of the
 * same address family. If the old gateway responded, the new gateway must respond too.
 */
export function compareConnectivity(
  before: readonly ProbeResult[],
  now: readonly ProbeResult[],
): ReachCheck[] {
  return now.map(({ kind, target, ok }) => {
    const same = before.filter((result) => result.kind === kind && result.target === target);
    // A standby gateway that did not respond before is no loss, as long as another one responds.
    const isStandby = same.length > 0 && gatewaysLike(target, now).some((result) => result.ok);
    const earlier = kind === 'gateway' && !isStandby ? gatewaysLike(target, before) : same;
    return { kind, target, before: earlier.some((result) => result.ok) ? 1 : 0, now: ok ? 1 : 0 };
  });
}

const gatewaysLike = (address: string, results: readonly ProbeResult[]): ProbeResult[] =>
  results.filter(({ kind, target }) => kind === 'gateway' && isIpv6(target) === isIpv6(address));

/** Returns a failed check for each gateway that responded, if its address family has no gateway anymore. */
export const removedGateways = (before: readonly ProbeResult[], now: readonly ProbeResult[]): ReachCheck[] =>
  before
    .filter(({ kind, target, ok }) => kind === 'gateway' && ok && gatewaysLike(target, now).length === 0)
    .map(({ kind, target }) => ({ kind, target, before: 1, now: 0 }));

/** Returns the targets that were reachable before the change and are unreachable after it. */
export const lostTargets = (checks: readonly ReachCheck[]): ReachCheck[] =>
  checks.filter(({ before, now }) => before === 1 && now === 0);

interface DefaultRoute {
  readonly gateway: string;
  readonly dev: string;
}

async function defaultGateways(): Promise<DefaultRoute[]> {
  const lists = await Promise.all(
    ['-4', '-6'].map(async (family) => {
      const { stdout } = await run('ip', ['-json', family, 'route', 'show', 'default'], {
        okCodes: [0, 1, 2],
      });
      return stdout.trim() === '' ? [] : (JSON.parse(stdout) as Partial<DefaultRoute>[]);
    }),
  );
  return lists.flat().flatMap(({ gateway, dev }) => (gateway && dev ? [{ gateway, dev }] : []));
}

/**
 * Probes a gateway with ARP or NDP, which a router's firewall does not block. The neighbor cache entry is
 * flushed first, so that a stale entry does not count.
 */
async function isNeighborReachable(address: string, dev: string): Promise<boolean> {
  await run('ip', ['neighbour', 'flush', 'to', address, 'dev', dev], { okCodes: [0, 1, 2, 255] });
  const socket = createSocket(isIpv6(address) ? 'udp6' : 'udp4');
  socket.on('error', () => {});
  const scoped = isIpv6(address) && scopeOf(address) === 'link-local' ? `${address}%${dev}` : address;
  const isResolved = async () => {
    // Sending any packet triggers neighbor resolution. Port 9 is the discard service.
    socket.send(Buffer.alloc(1), 9, scoped, () => {});
    await sleep(1);
    const { stdout } = await run('ip', ['-json', 'neighbour', 'show', 'to', address, 'dev', dev], {
      okCodes: [0, 1, 2, 255],
    });
    return /"(REACHABLE|DELAY|STALE|PROBE|PERMANENT)"/.test(stdout);
  };
  try {
    return (
      (await waitUntil(isResolved, { intervalMs: 20, maxIntervalMs: 250, timeoutMs: probeTimeoutMs })) ??
      false
    );
  } finally {
    socket.close();
  }
}

/**
 * Returns true if the host responds to a TCP connection attempt. A refused connection counts as a response.
 */
function isTcpReachable(host: string, port: number): Promise<boolean> {
  return new Promise((resolve) => {
    const socket = connect({ host, port, timeout: probeTimeoutMs });
    const end = (ok: boolean) => {
      socket.destroy();
      resolve(ok);
    };
    socket.on('connect', () => end(true));
    socket.on('timeout', () => end(false));
    socket.on('error', (error) => end(errorCode(error) === 'ECONNREFUSED'));
  });
}

/**
 * Returns the servers of mounted network file systems. Reads only the mount table, because accessing the
 * mounts could hang.
 */
export function mountedServers(mounts = readTextIfPresent('/proc/self/mountinfo') ?? ''): ReachTarget[] {
  const found = new Map<string, ReachTarget>();
  for (const line of mounts.split('\n')) {
    const [type = '', source = '', options = ''] = line.split(' - ')[1]?.split(' ') ?? [];
    const isNfs = /^nfs4?$/.test(type);
    if (!isNfs && !/^(cifs|smb3)$/.test(type)) continue;
    const host =
      /(?:^|,)addr=([^,]+)/.exec(options)?.[1] ??
      (isNfs ? source.replace(/:[^:]*$/, '').replace(/^\[|\]$/g, '') : source.split('/')[2]);
    const port = Number(/(?:^|,)port=(\d+)/.exec(options)?.[1]) || (isNfs ? 2049 : 445);
    if (host) found.set(`${host}:${port}`, { kind: 'storage', host, port });
  }
  return [...found.values()];
}

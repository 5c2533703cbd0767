/** Connects `Heartbeat` to etcd, to its peers, to the guard on stdin and stdout, and to the log file. */
import { appendFile, readFile, stat, truncate } from 'node:fs/promises';
import { uptime } from 'node:os';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { EtcdClient } from '../../config-store/etcd/client.ts';
import { every } from '../../host/every.ts';
import type { DataPaths } from '../../host/paths.ts';
import { keepServing, reportUnexpected } from '../../host/unexpected-errors.ts';
import { etcdLeadership, SlowLeaderWatch } from '../etcd/slow-leader.ts';
import { clusterTls } from '../pki/cluster-certificates.ts';
import { DiskProbe, probeIntervalMs, writeProbeFile } from './disk-probe.ts';
import { recordDiscardedGuests, recordFence } from './guard.ts';
import { Heartbeat } from './heartbeat.ts';
import { type Resignation, vmidsOf } from './keys.ts';
import { PeerLiveness } from './peer-liveness.ts';
import { PingSockets } from './ping-sockets.ts';
import { type HeartbeatSettings, heartbeatSettings } from './settings.ts';
import { isCutOff } from './uplinks.ts';

/** Size in bytes above which the log is truncated. */
const maxLogBytes = 1024 * 1024;
const intervalMs = 1000;
/** A fence takes two steps, on different nodes, so each must follow quickly. */
const fenceIntervalMs = 200;

const logTimeMs = 200;
/** A node also resets if a guest that it kills does not exit in time. */
const mayPrecedeReset = /resets this node|killing/;

const sendToGuard = (line: string): void => void process.stdout.write(`${line}\n`);

/** Returns a logger that does not await its writes, so that a stalled disk cannot delay heartbeats. */
function createGuardLog(logFile: string): (line: string) => void {
  let lastLine = '';
  async function write(line: string): Promise<void> {
    const { size } = await stat(logFile).catch(() => ({ size: 0 }));
    if (size > maxLogBytes) await truncate(logFile);
    // The last line before a reset explains it, so it must reach the disk.
    await appendFile(logFile, line, { mode: 0o640, flag: mayPrecedeReset.test(line) ? 'as' : 'a' });
  }
  return (line) => {
    if (line === lastLine) return;
    lastLine = line;
    void write(`${new Date().toISOString()} ${line}\n`).catch(() => {});
  };
}

/** Returns a function that tells whether this node is the only voter, misses another node and has no network. */
function watchUplinks(settings: () => HeartbeatSettings, liveness: PeerLiveness): () => boolean {
  let verdict = false;
  every('the check of the network links', 2 * intervalMs, async () => {
    const { node, voters, addresses = {} } = settings();
    const isOnlyVoter = voters?.length === 1 && voters[0] === node;
    const missesNode = Object.keys(addresses).some(
      (name) => name !== node && liveness.isOnline(name) === false,
    );
    try {
      verdict = isOnlyVoter && missesNode && (await isCutOff(addresses[node] ?? []));
    } catch (error) {
      // A check that keeps failing must not prevent failovers.
      verdict = false;
      throw error;
    }
  });
  return () => verdict;
}

/** Parses `CAUSE REVISION VMID...`. */
function parseResignation(text: string): Resignation {
  const [asOf = 0, ...released] = vmidsOf(text.replace(/^\w+/, ''));
  return { cause: text.startsWith('fenced') ? 'fenced' : 'disk', asOf, released };
}

/** Runs until the guard closes stdin, and then exits the process. */
export async function runHeartbeatProcess(paths: DataPaths): Promise<void> {
  const log = createGuardLog(join(paths.log, 'guard.log'));
  reportUnexpected((error, where) => log(`unexpected error in ${where}: ${String(error)}`));
  keepServing();

  let settings: HeartbeatSettings | undefined;
  let settingsText = '';
  /**
   * Separate clients for heartbeats and the watch, so that one client losing its etcd member does not affect
   * the other.
   */
  let clients: { readonly beat: EtcdClient; readonly watch: EtcdClient } | undefined;

  /**
   * Reconnects when the daemon has updated the settings file, which it does when members or certificates
   * change.
   */
  async function refresh(): Promise<void> {
    const text = await readFile(heartbeatSettings(paths), 'utf8').catch(() => '');
    if (text === settingsText || text === '') return;
    const next = JSON.parse(text) as HeartbeatSettings;
    const isSameLink =
      next.connection === settings?.connection && `${next.endpoints}` === `${settings.endpoints}`;
    if (isSameLink) {
      [settings, settingsText] = [next, text];
      return;
    }
    const connect = () => new EtcdClient(next.endpoints, clusterTls(paths));
    const previous = clients;
    clients = next.endpoints.length === 0 ? undefined : { beat: connect(), watch: connect() };
    settings = next;
    settingsText = text;
    previous?.beat.close();
    previous?.watch.close();
  }

  await refresh();
  if (!settings) {
    log(`${heartbeatSettings(paths)} cannot be read`);
    process.exit(1);
  }

  const liveness = new PeerLiveness();
  const initial: HeartbeatSettings = settings;
  const sockets: PingSockets = new PingSockets(initial.node, (packet) => heartbeat.receive(packet));
  const disk = new DiskProbe(() => writeProbeFile(join(paths.root, 'disk-probe')));
  every('the check of the system disk', probeIntervalMs, () => disk.run());
  const heartbeat = new Heartbeat({
    node: settings.node,
    rules: () => settings ?? initial,
    sendPacket: (peer, packet) => sockets.send(peer, packet),
    client: () => clients?.beat,
    liveness,
    isCutOff: watchUplinks(() => settings ?? initial, liveness),
    hasDiskFailed: () => disk.hasFailed,
    isDiskStable: () => disk.isStable,
    clock: () => process.hrtime.bigint(),
    uptime: () => uptime() * 1000,
    guard: {
      sent: (at, deadlineMs, revision) => sendToGuard(`sent ${at} ${deadlineMs} ${revision}`),
      thaw(at, deadlineMs, revision, { proven, lost }) {
        sendToGuard(['thaw', at, deadlineMs, revision, ...proven].join(' '));
        if (lost.length > 0) void recordDiscardedGuests(paths, lost).catch((error) => log(String(error)));
      },
      acknowledged: (at, deadlineMs) => sendToGuard(`acknowledged ${at} ${deadlineMs}`),
      limit: (at, deadlineMs) => sendToGuard(`limit ${at} ${deadlineMs}`),
      kill: (guests) => sendToGuard(['kill', ...guests].join(' ')),
      fenced: (guests) => sendToGuard(['fenced', ...guests].join(' ')),
      release: (revision, guests) => sendToGuard(['release', revision, ...guests].join(' ')),
      resign: (cause) => sendToGuard(`resign ${cause}`),
      log,
    },
  });

  let isFenceRecorded = false;
  /** The guard repeats its resignation after each heartbeat, so a write that a failed disk rejects is retried. */
  function noteResignation(resignation: Resignation): void {
    heartbeat.resigned(resignation);
    if (resignation.cause !== 'fenced' || isFenceRecorded) return;
    isFenceRecorded = true;
    recordFence(paths).catch(() => {
      isFenceRecorded = false;
    });
  }

  createInterface(process.stdin)
    .on('line', (line) => {
      const [command = '', rest = ''] = /^(\w+) ?(.*)$/.exec(line)?.slice(1) ?? [];
      if (command === 'log') log(rest);
      else if (command === 'guests') heartbeat.guard(rest);
      else if (command === 'frozen') heartbeat.freeze(rest);
      else if (command === 'running') heartbeat.running(Number(rest));
      else if (command === 'resigned') noteResignation(parseResignation(rest));
      else if (command === 'expired') heartbeat.expire();
      else if (command === 'gone') void heartbeat.rejoin();
      else if (command === 'released') void heartbeat.released(Number(rest));
      else if (command === 'end')
        void heartbeat.end(rest === 'open' ? 'open' : 'fenced').then((isRecorded) => {
          if (isRecorded) sendToGuard('ended');
          // If the guard keeps running, it needs a new heartbeat process, because this one acknowledges no more pings.
          setTimeout(() => process.exit(0), intervalMs);
        });
    })
    .on('close', () => {
      // No heartbeat may follow, but the last line of the log needs a moment.
      clients?.beat.close();
      clients = undefined;
      setTimeout(() => process.exit(0), logTimeMs);
    });

  void liveness.follow(() => clients?.watch);
  const slowLeader = new SlowLeaderWatch(
    etcdLeadership(
      () => settings?.endpoints ?? [],
      () => clusterTls(paths),
    ),
    log,
  );
  const tick = (): void => {
    void refresh();
    sockets.update(settings?.addresses ?? {});
    slowLeader.observe(heartbeat.beat());
  };
  setInterval(tick, intervalMs);
  setInterval(() => void heartbeat.fenceSilent(), fenceIntervalMs);
  tick();
}

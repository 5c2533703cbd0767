/**
 * Entry point of the process that writes this node's heartbeats and detects missed heartbeats of other nodes
 * (`node heartbeat.js DATA`). The guard (packages/guard/main.c) starts it and talks to it over stdin and
 * stdout, so it keeps running when the daemon is down.
 */
import { appendFile, readFile, stat, truncate } from 'node:fs/promises';
import { uptime } from 'node:os';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { Heartbeat } from '../cluster/fencing/heartbeat.ts';
import { HeartbeatSight } from '../cluster/fencing/peer-liveness.ts';
import { type HeartbeatSettings, heartbeatSettings } from '../cluster/fencing/settings.ts';
import { clusterTls } from '../cluster/pki/cluster-certificates.ts';
import { EtcdClient } from '../config-store/etcd/client.ts';
import { dataPaths } from '../host/paths.ts';
import { keepServing, reportUnexpected } from '../host/unexpected-errors.ts';

const [, , data = ''] = process.argv;
process.title = 'ryokan-heartbeat';
const paths = dataPaths(data);
const logFile = join(paths.log, 'guard.log');
/** Size in bytes above which the log is truncated. */
const longestLog = 1024 * 1024;
const every = 1000;

let repeated = '';
/** Logs a line without awaiting the write, so that a stalled disk cannot delay heartbeats. */
const log = (line: string): void => {
  if (line === repeated) return;
  repeated = line;
  void write(`${new Date().toISOString()} ${line}\n`).catch(() => {});
};
async function write(line: string): Promise<void> {
  const { size } = await stat(logFile).catch(() => ({ size: 0 }));
  if (size > longestLog) await truncate(logFile);
  await appendFile(logFile, line, { mode: 0o640 });
}
reportUnexpected((error, where) => log(`unexpected error in ${where}: ${String(error)}`));
keepServing();
const say = (line: string): void => void process.stdout.write(`${line}\n`);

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
  const tls = clusterTls(paths);
  const former = clients;
  clients = { beat: new EtcdClient(next.endpoints, tls), watch: new EtcdClient(next.endpoints, tls) };
  settings = next;
  settingsText = text;
  former?.beat.close();
  former?.watch.close();
}

await refresh();
if (!settings) {
  log(`${heartbeatSettings(paths)} cannot be read`);
  process.exit(1);
}

const sight = new HeartbeatSight();
const heartbeat = new Heartbeat({
  node: settings.node,
  beat: settings.beat,
  client: () => clients?.beat,
  sight,
  clock: () => process.hrtime.bigint(),
  uptime: () => uptime() * 1000,
  guard: {
    sent: (at) => say(`sent ${at}`),
    fenced: (guests) => say(['fenced', ...guests].join(' ')),
    log,
  },
});

createInterface(process.stdin)
  .on('line', (line) => {
    const [word = '', rest = ''] = /^(\w+) ?(.*)$/.exec(line)?.slice(1) ?? [];
    if (word === 'log') log(rest);
    else if (word === 'guests') heartbeat.guard(rest);
    else if (word === 'gone') void heartbeat.rejoin();
    else if (word === 'end')
      void heartbeat.end(rest === 'open' ? 'open' : 'fenced').then((isTold) => {
        if (isTold) say('ended');
      });
  })
  .on('close', () => process.exit(0));

void sight.follow(() => clients?.watch);
const round = (): void => {
  void refresh();
  void heartbeat.beat();
  void heartbeat.fenceSilent();
};
setInterval(round, every);
round();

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
import { PeerLiveness } from '../cluster/fencing/peer-liveness.ts';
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
const maxLogBytes = 1024 * 1024;
const intervalMs = 1000;

let lastLogLine = '';
/** Logs a line without awaiting the write, so that a stalled disk cannot delay heartbeats. */
const log = (line: string): void => {
  if (line === lastLogLine) return;
  lastLogLine = line;
  void write(`${new Date().toISOString()} ${line}\n`).catch(() => {});
};
async function write(line: string): Promise<void> {
  const { size } = await stat(logFile).catch(() => ({ size: 0 }));
  if (size > maxLogBytes) await truncate(logFile);
  await appendFile(logFile, line, { mode: 0o640 });
}
reportUnexpected((error, where) => log(`unexpected error in ${where}: ${String(error)}`));
keepServing();
const sendToGuard = (line: string): void => void process.stdout.write(`${line}\n`);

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
  const previous = clients;
  clients = { beat: new EtcdClient(next.endpoints, tls), watch: new EtcdClient(next.endpoints, tls) };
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

const sight = new PeerLiveness();
const heartbeat = new Heartbeat({
  node: settings.node,
  beat: settings.beat,
  client: () => clients?.beat,
  sight,
  clock: () => process.hrtime.bigint(),
  uptime: () => uptime() * 1000,
  guard: {
    sent: (at) => sendToGuard(`sent ${at}`),
    fenced: (guests) => sendToGuard(['fenced', ...guests].join(' ')),
    log,
  },
});

createInterface(process.stdin)
  .on('line', (line) => {
    const [command = '', rest = ''] = /^(\w+) ?(.*)$/.exec(line)?.slice(1) ?? [];
    if (command === 'log') log(rest);
    else if (command === 'guests') heartbeat.guard(rest);
    else if (command === 'gone') void heartbeat.rejoin();
    else if (command === 'end')
      void heartbeat.end(rest === 'open' ? 'open' : 'fenced').then((isRecorded) => {
        if (isRecorded) sendToGuard('ended');
      });
  })
  .on('close', () => process.exit(0));

void sight.follow(() => clients?.watch);
const tick = (): void => {
  void refresh();
  void heartbeat.beat();
  void heartbeat.fenceSilent();
};
setInterval(tick, intervalMs);
tick();

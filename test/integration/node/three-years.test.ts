/**
 * Feeds three years of activity to the real logs, histories and databases of a data folder, under a simulated clock.
 * The task history and the logs with numbered files get smaller limits, so that they fill up within the first year.
 */
import {
  appendFileSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  rmSync,
  statSync,
  truncateSync,
  utimesSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { formatUpid } from '@ryokan/api/schema/upid.ts';
import { AuditLog } from '@ryokan/server/access/audit/audit-log.ts';
import { backUp } from '@ryokan/server/config-store/backups.ts';
import { openConfigStore } from '@ryokan/server/config-store/config-store.ts';
import { removeExpired } from '@ryokan/server/daemon/housekeeping.ts';
import { FindingHistory } from '@ryokan/server/health/history.ts';
import { createLogger } from '@ryokan/server/host/log.ts';
import { dataPaths } from '@ryokan/server/host/paths.ts';
import { logSize, rotateLogs } from '@ryokan/server/host/process/log-rotation.ts';
import { MetricsArchive } from '@ryokan/server/metrics/archive.ts';
import { Series } from '@ryokan/server/metrics/series.ts';
import { AccessLog } from '@ryokan/server/node/logs/access-log.ts';
import { NodeDb } from '@ryokan/server/tasks/node-db.ts';
import { TaskLogWriter, taskLogBytes } from '@ryokan/server/tasks/task-log.ts';
import { trimTaskLogs, trimTasks } from '@ryokan/server/tasks/task-retention.ts';
import { expect, onTestFinished, test, vi } from 'vitest';

const limits = { newest: 100, perType: 200, logBytes: 1024 ** 2 };
const log = createLogger('test', 'silent');
const user = 'root@pam';
const seconds = () => Math.floor(Date.now() / 1000);

async function openNode() {
  const paths = dataPaths(mkdtempSync(join(tmpdir(), 'ryokan-years-')));
  mkdirSync(join(paths.log, 'qemu'), { recursive: true });
  const store = openConfigStore(paths.configDb);
  const db = new NodeDb(paths.nodeDb);
  const metrics = new MetricsArchive(paths.metricsDb);
  const audit = await AuditLog.open({ folder: paths.auditLog, store, node: 'pve1', log, maxFile: 1024 });
  onTestFinished(async () => {
    for (const part of [audit, metrics, db, store]) await part.close();
    rmSync(paths.root, { recursive: true });
  });
  const access = new AccessLog(join(paths.log, 'access'), log, 1024);
  const findings = new FindingHistory(join(paths.root, 'health'), 1024);
  return {
    paths,
    store,
    db,
    log,
    metrics,
    audit,
    access,
    findings,
    series: new Series(metrics.series('node')),
  };
}
type SimulatedNode = Awaited<ReturnType<typeof openNode>>;

function recordTask({ db, paths }: SimulatedNode, type: string, pid: number, bytes = 200, status = 'OK') {
  const task = { node: 'pve1', pid, pstart: 1, starttime: seconds(), type, id: '100', user };
  const upid = formatUpid(task);
  db.insertTask({ ...task, upid }, type);
  new TaskLogWriter(paths.taskLogs, upid).line('x'.repeat(bytes));
  db.endTask(upid, status, seconds());
}

/** The guest has left its metrics behind, as after a migration. */
async function createGuest({ store, paths, metrics }: SimulatedNode, vmid: number, deletes: boolean) {
  const documents = [`nodes/pve1/qemu-server/${vmid}.conf`, `vmlist/${vmid}`];
  await store.commit(
    [],
    documents.map((path) => ({ path, text: 'memory: 512\n'.repeat(40) })),
  );
  const path = join(paths.log, 'qemu', `${vmid}.log`);
  appendFileSync(path, 'started\n'.repeat(100));
  utimesSync(path, seconds(), seconds());
  const series = new Series(metrics.series(`guest/${vmid}`));
  series.add(seconds(), { cpu: 0.5 });
  series.flush();
  if (deletes)
    await store.commit(
      [],
      documents.map((path) => ({ path, text: null })),
    );
}

async function simulateDay(node: SimulatedNode, day: number) {
  const { paths, db } = node;
  const time = seconds();
  for (let run = 1; run <= 8; run++) recordTask(node, 'replicate', run);
  recordTask(node, 'vzdump', 1);
  recordTask(node, 'imgcopy', 1, 20_000);
  await createGuest(node, 1000 + day, true);
  node.series.add(time, { cpu: 0.5 });
  node.audit.add({ user, from: 'local', method: 'POST', path: '/nodes/pve1/qemu', result: 'ok' });
  node.access.add({ time, method: 'GET', path: '/cluster/resources' });
  await node.findings.add([
    { id: 'a', check: 'a', node: 'pve1', severity: 'warning', time, change: 'new', text: 'a' },
  ]);
  await Promise.all([node.audit.flush(), node.access.flush()]);
  if (day % 73 === 0) {
    // This is what etcd logs during one day on which another node is off.
    const etcdLog = join(paths.log, 'etcd.log');
    appendFileSync(etcdLog, '');
    truncateSync(etcdLog, logSize(etcdLog) + 360e6);
  }
  if ((day % 365) % 20 > 0) return;
  await rotateLogs(paths);
  await trimTasks(db, paths.taskLogs, limits);
  await trimTaskLogs(db, paths.taskLogs, limits);
  await removeExpired(node, db);
  await backUp(paths, 'daily');
}

/** Returns the bytes of each part of the data folder, so that a large part cannot hide the growth of a small one. */
function sizesIn(root: string): Record<string, number> {
  const sizes: Record<string, number> = {};
  for (const path of readdirSync(root, { recursive: true, encoding: 'utf8' })) {
    const stat = statSync(join(root, path));
    const part = path.split('/', path.startsWith('log/') ? 2 : 1).join('/');
    if (stat.isFile()) sizes[part] = (sizes[part] ?? 0) + stat.size;
  }
  return sizes;
}

test('no part of the data folder grows in the third year, and replication displaces no backup log', async () => {
  vi.useFakeTimers({ toFake: ['Date'], now: Date.UTC(2027, 0, 1) });
  onTestFinished(() => void vi.useRealTimers());
  const node = await openNode();
  const { db, paths, store } = node;
  await createGuest(node, 100, false);
  recordTask(node, 'replicate', 1, 200, 'no route to host');
  const years: Record<string, number>[] = [];
  for (let day = 1; day <= 3 * 365; day++) {
    vi.setSystemTime(Date.now() + 86_400_000);
    await simulateDay(node, day);
    if (day % 365 === 0) years.push(sizesIn(paths.root));
  }

  // Without a limit, a part would grow by half.
  const [, second = {}, third = {}] = years;
  for (const [part, bytes] of Object.entries(third))
    expect.soft(bytes, part).toBeLessThan((second[part] ?? 0) * 1.15 + 2048);
  expect(third['log/tasks']).toBeLessThanOrEqual(limits.logBytes);
  const backups = db.list({ typefilter: 'vzdump', limit: 0 }).rows;
  expect(backups).toHaveLength(limits.perType);
  expect(await taskLogBytes(paths.taskLogs, backups.at(-1)?.upid ?? '')).toBeGreaterThan(0);
  expect(db.list({ errors: true }).total).toBe(1);
  for (const kept of [100, 1800]) {
    expect(logSize(join(paths.log, 'qemu', `${kept}.log`))).toBeGreaterThan(0);
    expect(await store.history(`vmlist/${kept}`)).not.toEqual([]);
  }
}, 600_000);

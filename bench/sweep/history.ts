/** Writes what a node collects in a year: metrics, the history of config changes, and a full trash. */
import { randomBytes } from 'node:crypto';
import { copyFileSync, mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { newActionId } from '@ryokan/server/config-store/action.ts';
import type { ConfigStore } from '@ryokan/server/config-store/store.ts';
import { dataPaths } from '@ryokan/server/host/paths.ts';
import { openSqlite } from '@ryokan/server/host/sqlite.ts';
import { MetricsArchive } from '@ryokan/server/metrics/archive.ts';
import { frames, type Timeframe } from '@ryokan/server/metrics/series.ts';
import { setAsideFileName } from '@ryokan/server/storage/deletion/set-aside-records.ts';
import { entryWrite, type TrashEntry } from '@ryokan/server/storage/trash/entries.ts';
import type { TestNode } from '../../test/support/node/node.ts';
import { configOf } from '../lib/guests.ts';

const guestMetrics = [
  ...['cpu', 'mem', 'memhost', 'netin', 'netout', 'diskread', 'diskwrite'],
  ...['cpu', 'io', 'memory'].flatMap((kind) => [`pressure${kind}some`, `pressure${kind}full`]),
];
const changesPerGuest = 10;
const firstRemovedVmid = 20_000;

/** Fills each time frame of the node and its guests, as far as a year does. */
export function writeMetrics({ dataDir }: TestNode, vmids: readonly number[]): void {
  const now = Math.floor(Date.now() / 1000);
  const values = () => Object.fromEntries(guestMetrics.map((name) => [name, Math.random()]));
  const points = Object.entries(frames).flatMap(([frame, { step, points: count }]) =>
    Array.from({ length: Math.min(count, Math.ceil((365 * 86_400) / step)) }, (_, age) => {
      const point = { time: now - (now % step) - age * step, count: 1, sum: values(), max: values() };
      return [frame as Timeframe, point] as const;
    }),
  );
  const { metricsDb } = dataPaths(dataDir);
  const archive = new MetricsArchive(metricsDb);
  archive.series('node').save(points);
  archive.close();
  const db = openSqlite(metricsDb);
  db.prepare<[string]>(
    `INSERT OR REPLACE INTO points SELECT 'guest/' || value, frame, time, count, sum, max
     FROM json_each(?) CROSS JOIN points WHERE series = 'node'`,
  ).run(JSON.stringify(vmids));
  db.close();
}

/** Edits each guest config several times, with one undoable action per edit. A commit for each would take minutes. */
export function writeChanges({ dataDir }: TestNode, users: number): void {
  const db = openSqlite(dataPaths(dataDir).configDb);
  for (let round = 1; round <= changesPerGuest; round++)
    db.exec(`
      INSERT INTO history (revision, path, time, author, text, action)
        SELECT (SELECT max(revision) FROM history) + row_number() OVER (), path, ${Date.now()},
          iif(${round % 2}, 'root@pam', 'user' || (row_number() OVER () % ${users}) || '@pve'),
          'cpuunits: ${100 + round}' || char(10) || text,
          json_object('id', hex(randomblob(5)), 'operation', iif(path GLOB '*/lxc/*', 'lxc', 'qemu') || '.config.set')
        FROM documents WHERE path GLOB 'nodes/*.conf'`);
  db.exec(`UPDATE documents SET (text, revision) =
    (SELECT text, revision FROM history WHERE path = documents.path ORDER BY revision DESC LIMIT 1)
    WHERE path GLOB 'nodes/*.conf'`);
  db.close();
}

/** Puts one removed VM per user into the trash, each with a copy of the image `disk`. */
export async function fillTrash(
  store: ConfigStore,
  { dataDir, name }: TestNode,
  users: readonly string[],
  disk: string,
): Promise<void> {
  for (const [index, user] of users.entries()) {
    const vmid = firstRemovedVmid + index;
    const file = setAsideFileName('vm', vmid, '.qcow2');
    const images = join(dataPaths(dataDir).storage, 'images', String(vmid));
    mkdirSync(images, { recursive: true });
    copyFileSync(disk, join(images, file));
    const volume = { from: `local:${vmid}/vm-${vmid}-disk-0.qcow2`, volid: `local:${vmid}/${file}` };
    const acl = [{ type: 'user' as const, ugid: user, roleid: 'PVEVMAdmin', propagate: true }];
    const entry: TrashEntry = {
      ...{ id: randomBytes(4).toString('hex'), node: name, user, kind: 'guest', config: configOf(vmid) },
      ...{ timeMs: Date.now(), expires: Math.floor(Date.now() / 1000) + 86_400 },
      guest: { vmid, type: 'qemu', name: `old-${vmid}`, uid: `guest${vmid}`, fingerprint: String(vmid) },
      volumes: [{ ...volume, bytes: 20_000 }],
      links: { acl, exclusions: [], haResources: [], haRules: [], replication: [] },
    };
    const action = JSON.stringify({ id: newActionId(), operation: 'qemu.destroy' });
    await store.commit([], [entryWrite(entry)], { author: user, action });
  }
}

/** Finds busy, oversized and broken guests on an untouched node, with the command line. */
import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import type { GuestUsage } from '@ryokan/api/methods/guests/guest-usage.ts';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { dataPaths } from '../../packages/server/src/host/paths.ts';
import { MetricsArchive } from '../../packages/server/src/metrics/archive.ts';
import { ensureTiny } from '../support/images/built-in-image.ts';
import { editStored } from '../support/node/edit-stored.ts';
import { type Journey, startJourney } from '../support/node/journey.ts';

const timeout = 600_000;
const waitOptions = { timeout: 60_000, interval: 1000 };
let journey: Journey;

const ryokan = (line: string, ...more: string[]) => journey.ryokan(line, ...more);
const top = async (options: string) =>
  (await journey.json<GuestUsage[]>(`top ${options}`)).map(({ name }) => name);
const doctor = () => journey.withCodes([0, 1, 2, 3], 'doctor --refresh 1');

beforeAll(async () => {
  await ensureTiny();
  journey = await startJourney();
  for (const name of ['idle', 'busy']) await ryokan(`launch tiny ${name} --container --disk 1`);
}, timeout);
afterAll(() => journey?.stop(), timeout);

test('ranks the guests that the user may see', { timeout }, async () => {
  await ryokan('pct exec 101 -- sh -c', '(while :; do :; done) >/dev/null 2>&1 </dev/null &');
  await expect.poll(() => top('--limit 1'), waitOptions).toEqual(['busy']);
  const table = await ryokan('top --sort cpu');
  expect(table).toMatch(/^\s*101 +busy .* unknown\s*\n\s*100 +idle /m);
  await ryokan('stop busy --force');
  const ann = await journey.addUser('ann@pve');
  for (const path of ['/cluster', journey.node.path])
    expect(await ann.get(`${path}/guest-usage`)).toEqual([]);
  await ryokan('pveum acl modify /vms/100 --users ann@pve --roles PVEAuditor');
  expect(await ann.get('/cluster/guest-usage')).toMatchObject([{ name: 'idle' }]);
});

test('calls a guest oversized after a week of metrics, until it is resized', { timeout }, async () => {
  const { node } = journey;
  await ryokan('pct set 100 --memory 4096');
  // A guest is judged only by what was recorded after its creation.
  await editStored(node, `${node.path.slice(1)}/lxc/100.conf`, (text) =>
    text.replace(/rtime=\d+/, 'rtime=1'),
  );
  const archive = new MetricsArchive(dataPaths(node.dataDir).metricsDb);
  const today = Math.floor(Date.now() / 86_400_000) * 86_400;
  const point = { count: 21_600, sum: { cpu: 0, mem: 21_600e6 }, max: { cpu: 0, mem: 2e6 } };
  const times = Array.from({ length: 16 }, (_, index) => today - (index + 1) * 43_200);
  archive.series('guest/100').save(times.map((time) => ['month', { ...point, time }]));
  archive.close();
  await node.down();
  await node.up();
  expect(await ryokan('top --sizing oversized')).toMatch(
    /idle .* oversized: memory peaked at .* of 4.00 GiB/,
  );
  await ryokan('pct set 100 --memory 512');
  expect(await top('--sizing fits')).toEqual(['idle']);
});

test('reports two running guests with one MAC address', { timeout }, async () => {
  const [net0 = '', mac = ''] = /(?<=^net0: ).*hwaddr=([^,]+).*/m.exec(await ryokan('pct config 100')) ?? [];
  await ryokan(`pct set 101 --net0 ${net0}`);
  expect(await doctor()).not.toContain(mac);
  await ryokan('start busy');
  expect(await doctor()).toContain(`have the MAC address ${mac}, and take traffic`);
  await ryokan(`pct set 101 --net0 ${net0},link_down=1`);
  expect(await doctor()).not.toContain(mac);
});

test('reports a missing disk, but not one on a storage that cannot be read', { timeout }, async () => {
  await ryokan('qm create 200 --name lost --scsi0 local:0.01');
  expect(await doctor()).not.toContain('no longer exist');
  await rm(join(journey.node.dataDir, 'storage/images/200'), { recursive: true });
  expect(await doctor()).toMatch(/Disks of VM 200 \(lost\) no longer exist.*scsi0/s);
  await ryokan('pvesm set local --disable 1');
  expect(await doctor()).not.toContain('no longer exist');
  await ryokan('pvesm set local --disable 0');
});

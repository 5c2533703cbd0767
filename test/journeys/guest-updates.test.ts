/** Patches ten Debian guests with one command, and recovers from an update that breaks their service. */
import { afterAll, beforeAll, expect, test } from 'vitest';
import { notesService, type PatchSite, startPatchSite } from '../support/containers/patch-site.ts';
import { testCacheDir } from '../support/images/asset-cache.ts';
import { buildDebianImage } from '../support/images/debian-image.ts';

const timeout = 1_800_000;
const containers = Array.from({ length: 9 }, (_, index) => `web${index + 1}`);
const guests = [...containers, 'vm'];
let site: PatchSite;

const versions = async () => {
  const found = [];
  for (const guest of guests) found.push(await site.served(guest));
  return found;
};

beforeAll(async () => {
  const image = await buildDebianImage(testCacheDir());
  site = await startPatchSite('patch');
  await site.ryokan(
    `qm create 200 --name vm --memory 768 --agent 1 --net0 virtio,bridge=vmbr0 --virtio0 local:0,import-from=${image.path}`,
  );
  await site.ryokan('start vm');
  for (const guest of containers) await site.launch(guest);
  for (const guest of guests) await site.install(guest);
}, timeout);

afterAll(() => site?.stop(), timeout);

test('shows the pending updates only after a check', { timeout }, async () => {
  // The upgrade must outlive the agent and the network, over which it might have been started.
  const restarts = 'systemctl try-restart qemu-guest-agent || :; systemctl try-restart systemd-networkd || :';
  await site.publish(2, notesService(2, { before: restarts }));
  expect((await site.ryokan('updates')).match(/unknown +unknown +unknown +unknown +- +never/g)).toHaveLength(
    10,
  );
  expect(await site.succeeds('web1', '[ -e /run/ryokan-update ]')).toBe(false);
  expect((await site.ryokan('updates --refresh')).match(/pending +1 +1 +no +- +\d min ago/g)).toHaveLength(
    10,
  );
});

test('brings a good update to all ten with one command, and keeps changed files', { timeout }, async () => {
  await site.shell('vm', 'echo mine >/etc/notes.conf');
  const { code, stderr } = await site.attempt(`update ${guests.join(' ')}`);
  expect(code, stderr).toBe(0);
  expect(stderr).toMatch(/\(web1\): updated.*updating .*\(web2\).*\(web2\): updated.*updating .*\(web3\)/s);
  expect(await versions()).toEqual(guests.map(() => 2));
  expect(await site.shell('vm', 'cat /etc/notes.conf')).toBe('mine\n');
  expect(await site.rows()).toMatchObject(guests.map(() => ({ state: 'current', updates: 0 })));
  const snapshots = JSON.parse(await site.ryokan('pvesh get /nodes/patch/qemu/200/snapshot -o json'));
  expect(snapshots).toContainEqual(
    expect.objectContaining({ name: expect.stringMatching(/^before-update-/), expire: expect.any(Number) }),
  );
});

test('stops a breaking update after one guest, whose rollback brings the service back', {
  timeout,
}, async () => {
  await site.publish(3, notesService(3, { isBroken: true }));
  const { code, stderr } = await site.attempt(`update ${guests.join(' ')}`);
  expect(stderr).toMatch(/stopped at CT \d+ \(web1\): .*no longer do: notes\.service/);
  expect(code).not.toBe(0);
  expect(await versions()).toEqual([undefined, ...guests.slice(1).map(() => 2)]);
  await site.ryokan(`${/'ryokan (rollback [^']+)'/.exec(stderr)?.[1]} --yes`);
  await expect.poll(() => site.served('web1'), { timeout: 120_000, interval: 1000 }).toBe(2);
  expect(await site.rowOf('web1')).toMatchObject({ state: 'unknown', checked: expect.any(Number) });
});

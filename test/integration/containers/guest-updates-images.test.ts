/** Finds and installs newer images of an application and a stack, with Debian's docker-registry. */
import { afterAll, beforeAll, expect, test } from 'vitest';
import {
  type StackNode,
  startStackNode,
  startStackRegistry,
  writeFiles,
} from '../../support/containers/stack-project.ts';
import { postgresImage } from '../../support/images/application-images.ts';
import { ensureDockerImage } from '../../support/images/docker-image.ts';
import { backupGate } from '../../support/node/backup-gate.ts';

const timeout = 900_000;
let site: StackNode;
let registry: Awaited<ReturnType<typeof startStackRegistry>>;

const json = async (line: string) => JSON.parse(await site.ryokan(`${line} -o json`));

beforeAll(async () => {
  await ensureDockerImage();
  site = await startStackNode('patch');
  registry = await startStackRegistry(site);
  const image = `${registry.host}/postgres:17`;
  await site.ryokan(`launch ${image} db --disk 1 --env POSTGRES_PASSWORD=secret`);
  await writeFiles(site.folder, {
    'compose.yaml': `services:\n  db:\n    image: ${image}\n    environment: [POSTGRES_PASSWORD=secret]\n`,
  });
  await site.ryokan('launch ./compose.yaml wiki --disk 3');
}, 1_800_000);

afterAll(async () => {
  await site?.attempt('stop db wiki --force');
  await registry?.stop();
  await site?.stop();
}, timeout);

test("shows newer images, also if a stack's package mirror is out of reach", { timeout }, async () => {
  expect(await json('updates --refresh')).toMatchObject([
    { kind: 'application', state: 'current', images: [] },
    { kind: 'stack', state: 'unknown', images: [] },
  ]);
  await registry.push(await postgresImage(2), 'postgres:17');
  const pending = { state: 'pending', images: [`${registry.host}/postgres:17`] };
  expect(await json('updates --refresh')).toMatchObject([pending, pending]);
});

test('pulls no image for the guests of another user, unless they are named', { timeout }, async () => {
  await site.ryokan('pveum user add ann@pve');
  for (const vmid of [100, 101])
    await site.ryokan(`pveum acl modify /vms/${vmid} --users ann@pve --roles PVEVMAdmin`);
  const { stderr } = await site.attempt('update --all');
  expect(stderr).toMatch(/\(db\): skipped: another user can choose/);
  expect(stderr).toMatch(/\(wiki\): another user can choose/);
  expect(await json('updates')).toMatchObject([{ state: 'pending' }, { state: 'pending' }]);
});

test('waits for a backup, and installs the images after snapshots that expire', { timeout }, async () => {
  const gate = backupGate(site.folder);
  const backup = site.ryokan(`vzdump 100 --storage local --script ${gate.script}`);
  await gate.reached();
  const update = site.ryokan('update db wiki');
  const tasks = () => site.ryokan('pvesh get /cluster/tasks -o json');
  await expect.poll(tasks, { timeout: 120_000, interval: 1000 }).toContain('waiting for another task');
  gate.open();
  await Promise.all([backup, update]);
  for (const guest of ['db', 'wiki --service db'])
    expect(await site.ryokan(`exec ${guest} -- cat /etc/image-revision`)).toBe('2\n');
  expect(await json('updates')).toMatchObject([{ images: [] }, { images: [] }]);
  for (const vmid of [100, 101])
    expect(await json(`pvesh get /nodes/patch/lxc/${vmid}/snapshot`)).toContainEqual(
      expect.objectContaining({ expire: expect.any(Number) }),
    );
});

/** Tests what a change of a stack keeps, and how it ends if it fails or is interrupted. */
import { rm, stat, statfs } from 'node:fs/promises';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { run } from '../../../packages/server/src/host/process/exec.ts';
import {
  type StackNode,
  startStackNode,
  startStackRegistry,
  writeFiles,
} from '../../support/containers/stack-project.ts';
import { ensureDockerImage } from '../../support/images/docker-image.ts';
import { killWorker } from '../../support/node/kill-worker.ts';
import { mountSparseFileSystem, type SparseFileSystem } from '../../support/storage/sparse-file-system.ts';

const options = { timeout: 600_000 };
const patiently = { timeout: 300_000, interval: 1000 };
let disk: SparseFileSystem;
let site: StackNode;
let registry: Awaited<ReturnType<typeof startStackRegistry>>;

/** The service exits unless its settings are good, and is not healthy while `data/hold-VERSION` exists. */
const compose = (version: number) => `services:
  web:
    image: ${registry.forGuests}/nginx:stable
    command: [sh, -c, 'grep -q good /app.conf || exit 3; trap exit TERM; sleep 9999 & wait']
    environment: [VERSION=${version}, TOKEN=$TOKEN]
    volumes: [./app.conf:/app.conf:ro, ./data:/data]
    healthcheck: { test: 'test ! -e /data/hold-${version}', interval: 1s, start_period: 1h, start_interval: 1s }
`;

const write = (files: Record<string, string>) => writeFiles(join(site.folder, 'site'), files);
const inGuest = (script: string) => site.ryokan('exec site -- sh -ec', `cd /srv/stack; ${script}`);
const inService = (text: string) => inGuest(`docker exec stack-web-1 sh -c 'echo ${text}'`);
const apply = () => site.attempt('apply site ./site --snapshot 0');

/** Returns the UPID. */
async function beginChange(version: number, snapshot: 0 | 1): Promise<string> {
  const admin = await site.node.admin();
  return admin.call('POST', `${site.node.path}/stacks/100/apply`, { compose: compose(version), snapshot });
}

async function beginHeldChange(version: number, snapshot: 0 | 1): Promise<string> {
  await inGuest(`touch data/hold-${version}`);
  const upid = await beginChange(version, snapshot);
  await expect.poll(() => inService('$VERSION'), patiently).toBe(`${version}\n`);
  return upid;
}

const endOf = async (upid: string) => (await (await site.node.admin()).waitForTask(upid, 300)).exitstatus;

/** Waits for the task with which the node resumes the change `upid`. */
async function endOfResumption(upid: string): Promise<string> {
  const admin = await site.node.admin();
  const filter = { typefilter: 'stackapply', source: 'all', limit: 1 };
  const newest = async () =>
    (await admin.get<{ upid: string }[]>(`${site.node.path}/tasks`, filter))[0]?.upid;
  await expect.poll(newest, patiently).not.toBe(upid);
  return endOf((await newest()) ?? '');
}

beforeAll(async () => {
  await ensureDockerImage();
  disk = await mountSparseFileSystem('ext4', '8G');
  site = await startStackNode('changes');
  registry = await startStackRegistry(site);
  await site.ryokan(`pvesm add dir small --path ${disk.path} --content rootdir`);
  await write({
    'compose.yaml': compose(1),
    'compose.override.yaml': 'services: { web: { environment: [DEBUG=on] } }',
    '.env': 'TOKEN=example\n',
    'app.conf': 'good\n',
    'data/notes.db': 'first\n',
    'data/index': 'first\n',
  });
  await site.ryokan('launch ./site site --disk 2 --storage small --env TOKEN=real');
}, 1_800_000);

afterAll(async () => {
  await registry?.stop();
  await site?.stop();
  await disk?.remove();
}, options.timeout);

test(
  'changes nothing if the storage has space for the snapshot, but not for the rollback',
  options,
  async () => {
    const filler = join(disk.path, 'filler');
    onTestFinished(() => rm(filler, { force: true }));
    await inGuest('sync -f .');
    const used = (await stat(join(disk.path, 'images/100/vm-100-disk-0.raw'))).blocks * 512;
    const { bavail, bsize } = await statfs(disk.path);
    await run('fallocate', ['--length', String(Math.floor(bavail * bsize - 1.9 * used)), filler]);
    const startTime = () => inGuest("docker inspect -f '{{.State.StartedAt}}' stack-web-1");
    const before = await startTime();
    expect(await endOf(await beginChange(2, 1))).toMatch(/was not changed.*could not go back.*--snapshot 0/);
    expect(await startTime()).toBe(before);
  },
);

test('names the storage if it is full, before it writes to the guest', options, async () => {
  const filler = join(disk.path, 'filler');
  onTestFinished(() => rm(filler, { force: true }));
  await inGuest('sync -f .');
  const { bavail, bsize } = await statfs(disk.path);
  await run('fallocate', ['--length', String(bavail * bsize - 32 * 1024 ** 2), filler]);
  expect((await site.attempt('apply site --pull --snapshot 0')).stderr).toContain(
    "the storage 'small' is full. Free",
  );
});

test('keeps the data and the variables of --env, and drops a deleted override file', options, async () => {
  expect(await inService('$TOKEN $DEBUG')).toBe('real on\n');
  await inGuest('echo served >data/notes.db');
  await write({ 'data/notes.db': 'local\n', 'data/notes.db-wal': 'local\n', 'data/index': 'local\n' });
  await write({ 'app.conf': 'good too\n' });
  await rm(join(site.folder, 'site/compose.override.yaml'));
  expect((await apply()).stderr).toMatch(/your copies are not used: data\..*all services are up/s);
  expect(await inGuest('cat data/* app.conf')).toBe('first\nserved\ngood too\n');
  expect(await inService('$TOKEN $DEBUG')).toBe('real\n');
  expect((await apply()).stderr).toContain('already has these files');
});

test('applies the same files again if the containers differ from them', options, async () => {
  await inGuest('TOKEN=other docker compose up --detach --wait 2>&1');
  expect((await apply()).stderr).toContain('starting the services');
  expect(await inService('$TOKEN')).toBe('real\n');
});

test.for([0, 1])(
  'goes back to what ran, not to edits in the guest (snapshot %i)',
  options,
  async (snapshot) => {
    await inGuest('echo bad >app.conf; sed -i s/VERSION=1/VERSION=9/ compose.yaml');
    expect((await site.attempt(`apply site --snapshot ${snapshot}`)).stderr).toContain(
      'previous state again',
    );
    expect(await inGuest('cat app.conf compose.yaml')).toBe(`good too\n${compose(1)}`);
    expect(await inService('$VERSION')).toBe('1\n');
    expect(await inGuest('cat ../.stack/aside/app.conf; rm -r ../.stack/aside')).toBe('bad\n');
  },
);

test('can be stopped while a command hangs in the guest', options, async () => {
  const tar =
    '#!/bin/sh\n[ "$1 $2" != "-c -C" ] || { touch /run/hangs; exec sleep 9999; }\nexec /bin/tar "$@"';
  await inGuest(`printf '%s\\n' '${tar}' >/usr/local/bin/tar; chmod +x /usr/local/bin/tar`);
  onTestFinished(async () => void (await inGuest('rm /usr/local/bin/tar')));
  const upid = await beginChange(2, 0);
  await expect.poll(() => inGuest('ls /run/hangs'), patiently).toBeTruthy();
  await (await site.node.admin()).call('DELETE', `${site.node.path}/tasks/${encodeURIComponent(upid)}`);
  expect(await endOf(upid)).not.toBe('OK');
  await expect.poll(() => inService('$VERSION'), patiently).toBe('1\n');
  await expect.poll(async () => (await apply()).stderr, patiently).toContain('already has these files');
});

test('rolls back a failing change whose task was killed', options, async () => {
  const upid = await beginHeldChange(3, 1);
  await inGuest('echo migrated >data/notes.db');
  process.kill(Number.parseInt(upid.split(':')[2] ?? '', 16), 'SIGSTOP');
  await inGuest('echo bad >app.conf; docker kill stack-web-1');
  await killWorker(upid);
  expect(await endOfResumption(upid)).toContain('previous state again');
  expect(await inService('$VERSION $(cat /data/notes.db)')).toBe('1 served\n');
});

test("gives way to the node's shutdown, and is completed after the next start", options, async () => {
  const upid = await beginHeldChange(4, 0);
  await site.ryokan(`shutdown-guests --data ${site.node.dataDir}`);
  expect(await endOf(upid)).toContain('the node is shutting down');
  await site.node.down();
  await site.node.up();
  await expect.poll(() => inService('$VERSION'), patiently).toBe('4\n');
  const admin = await site.node.admin();
  const waiting = await admin.call<string>('POST', `${site.node.path}/lxc/100/snapshot`, {
    snapname: 'later',
  });
  const log = async () =>
    JSON.stringify(await admin.get(`${site.node.path}/tasks/${encodeURIComponent(waiting)}/log`));
  await expect
    .poll(log, { ...patiently, timeout: 30_000 })
    .toMatch(/waiting for another task on this guest: .*stackapply/);
  await inGuest('rm data/hold-4');
  expect(await endOfResumption(upid)).toBe('OK');
  expect(await inService('$VERSION')).toBe('4\n');
});

/**
 * Tests commands and copies in applications, their permissions, and archives with which a guest tries to escape.
 *
 * @module-tag safety
 */
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { mkdir, mkdtemp, readdir, readFile, stat, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { afterAll, beforeAll, beforeEach, describe, expect, test } from 'vitest';
import { run } from '../../../packages/server/src/host/process/exec.ts';
import { type ContainerLab, openContainerLab } from '../../support/containers/containers.ts';
import { type TarEntry, tarOf } from '../../support/containers/hostile-tar.ts';
import { writeLayout } from '../../support/images/oci-image.ts';
import { logIn } from '../../support/node/api-session.ts';
import { projectRoot, ryokanProgram } from '../../support/node/node.ts';
import { type ConsoleProxyResponse, openWebSocket } from '../../support/vm/console-client.ts';

let lab: ContainerLab;

const cli = async (...words: string[]) => (await lab.node.cli(...words)).stdout;
const attempt = (...words: string[]) => lab.node.cliWith({ okCodes: [0, 1, 255] }, ...words);
const withData = (verb: string, ...words: string[]) => [verb, `--data=${lab.node.dataDir}`, ...words];
const ryokan = (verb: string, ...words: string[]) =>
  run(ryokanProgram(projectRoot), withData(verb, ...words), { okCodes: [0, 1, 255] });

/** The image has one program, and no /bin/sh. */
async function launchApplication(): Promise<void> {
  const [root, layout] = [join(lab.folder, 'root'), join(lab.folder, 'layout')];
  await run('install', ['-D', '/usr/bin/busybox', join(root, 'app/busybox')]);
  await run('tar', ['-cf', `${root}.tar`, '-C', root, 'app']);
  const config = {
    Cmd: ['/app/busybox', 'sleep', '9999'],
    User: '33:34',
    WorkingDir: '/app',
    Env: ['A=1\n2'],
  };
  await writeLayout(layout, [await readFile(`${root}.tar`)], config);
  const archive = join(lab.node.dataDir, 'storage/template/cache/app.tar');
  await run('tar', ['-cf', archive, '-C', layout, 'oci-layout', 'index.json', 'blobs']);
  await cli('launch', 'local:vztmpl/app.tar', 'app', '--disk', '1');
}

beforeAll(async () => {
  lab = await openContainerLab('exec', { natBridge: true, controlGroups: true });
  await lab.create(200, { start: 1 });
  await launchApplication();
}, 300_000);
afterAll(() => lab?.close());

test("runs a command with an application's variables and folder, and on request as its user", async () => {
  const command = ['--', './busybox', 'sh', '-c', 'echo $(id -u):$(id -g) $PWD "$A" >/dev/stdout'];
  expect((await ryokan('exec', 'app', ...command)).stdout).toBe('0:0 /app 1\n2\n');
  expect((await ryokan('exec', '--as-program', 'app', ...command)).stdout).toBe('33:34 /app 1\n2\n');
});

test('copies a folder into and out of an application that has no shell', async () => {
  await mkdir(join(lab.folder, 'site'));
  await writeFile(join(lab.folder, 'site/index.html'), 'hello');
  await cli('cp', '-r', join(lab.folder, 'site'), 'app:/app');
  await cli('cp', '-r', 'app:/app/site', join(lab.folder, 'site-back'));
  expect(await readFile(join(lab.folder, 'site-back/index.html'), 'utf8')).toBe('hello');
});

describe('a copy onto a full disk', () => {
  const mib = (count: number) => randomBytes(count * 1024 ** 2);
  const inside = (script: string) => lab.inside(201, script);
  const files = () => inside('cd /srv; find . -type f | sort | while read f; do echo $f; head -c 9 $f; done');
  const leftovers = () => inside('find /srv -name lost+found -prune -o -name "*ryokan*" -print');
  let source: string;
  let before: string;

  beforeAll(async () => {
    await lab.create(201, { rootfs: 'local:0.1', mp0: 'local:0.03,mp=/srv/site/volume', start: 1 });
    await inside('cd /srv/site; echo old >data; ln data link; echo old >volume/data; echo old >.kept');
    // This leaves 12 MiB on the root disk, and 4 MiB on the volume.
    const leave = 'head -c $(($2 << 20)) /dev/zero >$1/gap; sync; cat /dev/zero >$1/full; sync; rm $1/gap';
    await inside(`leave() { ${leave}; }; leave / 12; leave /srv/site/volume 4; sync`);
    before = await files();
  }, 120_000);
  beforeEach(async () => {
    source = join(await mkdtemp(join(lab.folder, 'full-')), 'site');
    await mkdir(join(source, 'volume'), { recursive: true });
  });

  test.each([
    ['a file that fits only once', 'data', 8, 'data', 'site/data'],
    ['a file that does not fit', 'data', 20, 'data', 'site/data'],
    ['a new file', 'data', 20, 'data', 'site/new'],
    ['a folder', 'data', 20, '', ''],
    ['a folder with a mount point', 'volume/data', 8, '', ''],
  ])('changes nothing in the guest: %s', async (_, file, size, from, to) => {
    await writeFile(join(source, file), mib(size));
    const { stderr } = await attempt('cp', '-r', join(source, from), `box201:/srv/${to}`);
    expect(stderr).toContain('No space left');
    expect(await files()).toBe(before);
    expect(await leftovers()).toBe('');
  });

  test('succeeds if the data fits, and keeps the other files and the links of a single file', async () => {
    for (const file of ['data', 'volume/data', '..new']) await writeFile(join(source, file), 'new\n');
    await cli('cp', join(source, 'data'), 'box201:/srv/site');
    await cli('cp', '-r', source, 'box201:/srv');
    expect(await inside('cd /srv/site; echo $(cat link volume/data ..new .kept)')).toMatch(
      /^new new new old$/m,
    );
    expect(await leftovers()).toBe('');
  });

  test.each(['/srv/large/data', '/srv/large/.'])('changes nothing on the node: %s', async (path) => {
    await lab.inside(200, 'mkdir -p /srv/large; head -c 3000000 /dev/urandom >/srv/large/data');
    const script =
      'mount -t tmpfs -o size=1m none "$0" && cd "$0" && echo old >data && "$@" .; ls -A; cat data';
    const copy = [ryokanProgram(projectRoot), ...withData('cp', '-r', `box200:${path}`)];
    const { stdout, stderr } = await run('unshare', ['--mount', 'sh', '-c', script, source, ...copy]);
    expect(stderr).toMatch(/No space left|Wrote only/);
    expect(stdout).toBe('data\nold\n');
  });
});

test('says what to use instead of SSH for an application', async () => {
  expect((await attempt('ssh', 'app')).stderr).toMatch(/is an application .*'ryokan exec \d+ -- sh'/);
});

test('gives a command a terminal if the user has one', async () => {
  const line = [ryokanProgram(projectRoot), ...withData('exec', 'box200', 'sh')].join(' ');
  const typed = 'test -t 0 && echo $((6 * 7)); exit 3\n';
  const script = `{ sleep 2; printf %s "$2"; sleep 20 2>&- & } | script -qec "$1" /dev/null`;
  expect((await run('sh', ['-c', script, 'sh', line, typed], { okCodes: [3] })).stdout).toContain('42\r');
});

test('returns although a background process keeps the output open', async () => {
  expect((await ryokan('exec', 'box200', 'sh', '-c', 'sleep 600 & echo started')).stdout).toBe('started\n');
});

test('refuses a command in a paused container', async () => {
  await lab.power(200, 'suspend');
  const { stderr } = await ryokan('exec', 'box200', 'true');
  await lab.power(200, 'resume');
  expect(stderr).toContain('CT 200 is paused');
});

test('requires more than the console privilege, and ends the command when that is revoked', async () => {
  const acl = (verb: string, role: string) =>
    cli('pveum', 'acl', verb, '/vms/200', '--users', 'ann@pve', '--roles', role);
  await cli('pveum', 'user', 'add', 'ann@pve', '--password', 'secret-enough');
  await acl('modify', 'PVEVMUser');
  const ann = await logIn(lab.node.url, 'ann@pve', 'secret-enough');
  const exec = (params = {}) =>
    ann.call<ConsoleProxyResponse>('POST', lab.path(200, '/exec'), { command: ['sleep', '4321'], ...params });
  await expect(exec()).rejects.toThrow(/VM.Config.Options/);
  await acl('modify', 'PVEVMAdmin');
  const file = join(lab.folder, 'fifo');
  await run('mkfifo', [file]);
  await expect(exec({ fifo: 'stdin', file })).rejects.toThrow(/verification failed/);
  const socket = await openWebSocket(ann, lab.path(200), await exec());
  const closed = once(socket, 'close');
  await expect.poll(() => lab.inside(200, 'ps'), { timeout: 20_000 }).toContain('sleep 4321');
  await acl('delete', 'PVEVMAdmin');
  await closed;
  await expect.poll(() => lab.inside(200, 'ps'), { timeout: 20_000 }).not.toContain('sleep 4321');
});

test('keeps a hostile archive inside the chosen folder', { timeout: 120_000 }, async () => {
  const [parent, outside] = [join(lab.folder, 'parent'), join(lab.folder, 'parent/outside')];
  const target = join(parent, 'target');
  await mkdir(outside, { recursive: true });
  await mkdir(target);
  await writeFile(join(outside, 'secret'), 'kept');
  const shell =
    'rm /bin/sh; printf \'#!/bin/ash\\ncase $2 in *tar\\\\ -cf*) cat /sent.tar ;; *) exec ash "$@" ;; esac\' >/bin/sh';
  await lab.inside(200, `ln -sf busybox /bin/ash; mkdir /data; ${shell}; chmod +x /bin/sh`);
  const receive = async (...entries: TarEntry[]) => {
    await writeFile(join(lab.folder, 'sent.tar'), tarOf(entries));
    await cli('cp', join(lab.folder, 'sent.tar'), 'box200:/');
    return (await attempt('cp', '-r', 'box200:/data/.', target)).code;
  };
  const link: TarEntry = { name: 'link', type: '2', target: outside };
  expect(await receive({ name: '../../outside/a' })).toBe(1);
  expect(await receive(link, { name: 'link/b' })).toBe(1);
  expect(await receive({ name: 'hard', type: '1', target: join(outside, 'secret') })).toBe(1);
  expect(await receive({ name: 'null', type: '3', device: [1, 3] })).toBe(1);
  expect(await readdir(target)).toEqual([]);

  const fileLink: TarEntry = { name: 'file', type: '2', target: join(outside, 'secret') };
  expect(await receive(link, fileLink, { name: 'setuid', mode: 0o4755, uid: 1000 })).toBe(0);
  expect(await stat(join(target, 'setuid'))).toMatchObject({ uid: 0, mode: 0o100755 });
  // The links of the earlier copy are not followed.
  expect(await receive({ name: 'link/c' })).toBe(1);
  expect(await receive({ name: 'file', content: 'new' })).toBe(0);
  expect(await readFile(join(outside, 'secret'), 'utf8')).toBe('kept');
  expect([await readdir(parent), await readdir(outside)]).toEqual([['outside', 'target'], ['secret']]);
});

/**
 * Tests application containers: merged settings, the log, restarts and image updates.
 *
 * @module-tag safety
 */

import { existsSync } from 'node:fs';
import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { parseUpid } from '@ryokan/api/schema/upid.ts';
import { run } from '@ryokan/server/host/process/exec.ts';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { type ContainerLab, mountBtrfs, openContainerLab } from '../../support/containers/containers.ts';
import { busyboxApplication, serve } from '../../support/images/busybox-application.ts';
import { logIn } from '../../support/node/api-session.ts';
import { waitFor } from '../../support/node/wait.ts';

let lab: ContainerLab;
let smallDisk: string;
let btrfs: Awaited<ReturnType<typeof mountBtrfs>>;

const image = (name: string, script: string) => busyboxApplication(lab, name, script);
const cli = async (...args: string[]) => (await lab.node.cli(...args)).stdout;
const failing = async (...args: string[]) => {
  const { stdout, stderr } = await lab.node.cliWith({ okCodes: [1, 255], timeout: 200_000 }, ...args);
  return stdout + stderr;
};
const eventually = (check: () => Promise<boolean>, what: string) => waitFor(check, { timeout: 60, what });

beforeAll(async () => {
  btrfs = await mountBtrfs();
  smallDisk = await mkdtemp(join(tmpdir(), 'ryokan-small-'));
  await run('mount', ['-t', 'tmpfs', '-o', 'size=80m,mode=755', 'tmpfs', smallDisk]);
  lab = await openContainerLab('apps');
  await cli('pvesm', 'add', 'btrfs', 'snap', '--path', btrfs.path, '--content', 'rootdir,vztmpl,backup');
});
afterAll(async () => {
  await lab?.close();
  await btrfs?.remove();
  await run('umount', ['--lazy', smallDisk]);
  await rm(smallDisk, { recursive: true });
});

test('merges the settings at each start, fills a new volume, and logs the output', async () => {
  const report =
    'echo "$V $A $HOME $(id -u) $(id -G) $PWD $$" $(ls /data) $(ip -4 -o a | grep -c eth0) >/dev/stdout';
  await lab.create(100, { ostemplate: await image('one', `${report}; ${serve}`), env: 'A=2' });
  await lab.set(100, { net0: 'name=eth0,bridge=vmbr0,ip=dhcp', mp0: 'local:0.03,mp=/data' });
  await lab.power(100, 'start');
  expect(await cli('logs', 'box100')).toBe('one 2 /srv 33 44 101 /srv/new 1 seed 1\n');
  expect(await lab.inside(100, 'echo $V; stat -c %u /data; cat /etc/resolv.conf')).toMatch(
    /^one\n33\n.*nameserver 10\./s,
  );
  await lab.power(100, 'shutdown');
  expect(await cli('logs', 'box100', '--lines', '1')).toBe('bye\n');

  await cli('pct', 'clone', '100', '102');
  expect(await lab.config(102)).toHaveProperty('oci-config', (await lab.config(100))['oci-config']);
  expect(await cli('logs', '102')).toBe('');

  await lab.set(100, { cmd: '"echo the password is missing; exit 3"', delete: 'net0' });
  expect(await failing('pct', 'start', '100')).toMatch(
    /\| the password is missing\n.*exited right after its start \(exit code 3\)/,
  );
  await lab.set(100, { entrypoint: '/missing' });
  expect(await failing('pct', 'start', '100')).toContain("cannot run '/missing': No such file");
  await lab.set(100, { 'run-as': '1000680000' });
  expect(await failing('pct', 'start', '100')).toMatch(/outside the ID range .* 'run-as'/);
  await lab.set(100, { delete: 'run-as' });
  expect(await lab.leftovers(100)).toEqual([]);

  // PID 1 does not get a signal for which it has no handler.
  await lab.set(100, { entrypoint: 'nc -l -p 80', delete: 'cmd' });
  await lab.power(100, 'start');
  await lab.power(100, 'shutdown', { timeout: 4 });
});

test('does not mistake a slow hook for the program that has exited', async () => {
  await lab.create(109, { ostemplate: await image('hooked', 'exit 3') });
  const path = `/nodes/${lab.node.name}/lxc/109/document`;
  const { text } = JSON.parse(await cli('pvesh', 'get', path, '--output-format', 'json'));
  await cli('pvesh', 'set', path, '--text', `${text}lxc.hook.post-stop: sh -c 'sleep 4' hook\n`);
  expect(await failing('pct', 'start', '109')).toContain('exited right after its start (exit code 3)');
});

test('gives a server dotted variables and its leased address, and no input from the console', async () => {
  const name = 'busybox awk "/box103/ { print \\$1 }" /etc/hosts';
  const report = `echo $(busybox tty) $(busybox stty size <&2) $(busybox grep -ao 'a.b-c=.' /proc/1/environ) $(${name})`;
  const net0 = 'name=eth0,bridge=vmbr0,ip=dhcp';
  await lab.create(103, { ostemplate: await image('server', `${report}; ${serve}`), env: 'a.b-c=1', net0 });
  await lab.power(103, 'start');
  const [, address] = /inet ([\d.]+)/.exec(await lab.inside(103, 'ip -4 a show eth0')) ?? [];
  await eventually(async () => (await cli('logs', '103')) !== '', 'the report');
  expect(await cli('logs', '103')).toBe(`not a tty 24 80 a.b-c=1 ${address}\n`);
  await lab.power(103, 'stop');
});

test('restarts a program that exits, also after a restart of the daemon, until it is stopped', async () => {
  const script =
    'echo run; nc -l -p 80 & until [ -e /data/exit ]; do sleep 0.1; done; rm -f /data/exit; sleep 0.5; echo end';
  await lab.create(101, { ostemplate: await image('exits', script), restart: 'always', start: 1 });
  const hasLog = (text: string) => eventually(async () => (await cli('logs', '101')) === text, text);
  await lab.inside(101, 'touch /data/exit');
  await hasLog('run\nend\nrun\n');
  await lab.inside(101, 'touch /data/exit');
  await lab.node.down();
  await lab.node.up();
  lab.admin = await lab.node.admin();
  await hasLog('run\nend\nrun\nend\nrun\n');
  await lab.set(101, { cmd: 'false' });
  await lab.inside(101, 'touch /data/exit');
  const outage = () => readFile(join(lab.node.dataDir, 'outages/101'), 'utf8').catch(() => '');
  await eventually(async () => (await outage()).includes('exit code 1'), 'a failed restart');
  await cli('stop', '101');
  expect(await outage()).toBe('');
});

test('keeps restarting a failing program after a failed update, and runs the image that repairs it', async () => {
  const failed = await image('fails', 'exit 1');
  await lab.create(104, { ostemplate: failed, restart: 'on-failure' });
  await failing('pct', 'start', '104');
  expect(await failing('update-image', '104', failed)).toContain('previous image again');
  expect(await readFile(join(lab.node.dataDir, 'outages/104'), 'utf8')).toContain('update failed');
  await cli('update-image', '104', await image('repaired', serve), '--wait', '0');
  expect(await lab.inside(104, 'echo $V')).toBe('repaired');
  await lab.power(104, 'stop');
});

test('starts and updates with a root file system that cannot be written', async () => {
  await lab.create(105, {
    ostemplate: await image('unwritable', serve),
    workdir: '/',
    nameserver: '192.0.2.1',
  });
  await lab.set(105, { rootfs: `${(await lab.config(105)).rootfs},ro=1`, hostname: 'renamed' });
  expect(await cli('pct', 'start', '105')).toContain('could not be updated (EROFS)');
  await cli('update-image', '105', await image('unwritable2', serve), '--wait', '0');
  expect(await lab.inside(105, 'cat /etc/hostname /etc/resolv.conf')).toMatch(/^renamed\n.*nameserver/s);
  await lab.power(105, 'stop');
});

test('sets several variables from the command line', async () => {
  await cli('pct', 'set', '102', '--env', 'A=x, y', '--env', 'B=2');
  expect((await lab.config(102)).env).toBe('A=x, y\0B=2');
});

test('limits the log, the image settings and the update to the privileges of the user', async () => {
  await cli('pveum', 'user', 'add', 'ann@pve', '--password', 'long enough');
  await cli('pveum', 'acl', 'modify', '/vms/100', '--users', 'ann@pve', '--roles', 'PVEVMAdmin');
  await cli('pveum', 'acl', 'modify', '/vms/101', '--users', 'ann@pve', '--roles', 'PVEAuditor');
  await cli('pveum', 'acl', 'modify', '/storage/local', '--users', 'ann@pve', '--roles', 'PVEDatastoreUser');
  const ann = await logIn(lab.node.url, 'ann@pve', 'long enough');
  onTestFinished(() => ann.close());
  const update = (params: Record<string, string>) => ann.request('POST', lab.path(100, '/image'), params);
  const responses = [
    await ann.request('GET', lab.path(100, '/output')),
    await ann.request('PUT', lab.path(100, '/config'), { restart: 'on-failure', 'run-as': 'root' }),
    await ann.request('PUT', lab.path(100, '/config'), { 'oci-config': '{}' }),
    await ann.request('GET', lab.path(101, '/output')),
    await update({ ostemplate: 'snap:vztmpl/one.tar' }),
    await update({ ostemplate: '/etc/hostname' }),
    await update({ ostemplate: 'local:vztmpl/one.tar', 'backup-storage': 'snap' }),
    await update({ reference: '127.0.0.1:1/app', storage: 'snap' }),
  ];
  expect(responses.map(({ status }) => status)).toEqual([200, 200, 400, 403, 403, 403, 403, 403]);
});

test('keeps the program running while its update waits for a backup job that includes it', async () => {
  const [script, gate] = ['wait.sh', 'gate'].map((name) => join(lab.node.dataDir, name)) as [string, string];
  const wait = `[ "$1" != job-start ] || { touch ${gate}; while [ -e ${gate} ]; do sleep 0.1; done; }`;
  await writeFile(script, `#!/bin/sh\n${wait}\n`, { mode: 0o755 });
  onTestFinished(() => rm(gate, { force: true }));
  await lab.create(106, { ostemplate: await image('early', serve), start: 1 });
  const job = cli('vzdump', '106', '--storage', 'local', '--mode', 'stop', '--script', script);
  await eventually(async () => existsSync(gate), 'the job');
  const params = { ostemplate: await image('late', serve), wait: 0, 'backup-storage': 'local' };
  const upid = String(await lab.admin.call('POST', lab.path(106, '/image'), params));
  const taskState = (part: string) =>
    cli('pvesh', 'get', `/nodes/${lab.node.name}/tasks/${upid}/${part}`, '--output-format', 'json');
  await eventually(async () => (await taskState('log')).includes('waiting for another backup'), 'the wait');
  expect(await lab.inside(106, 'echo $V')).toBe('early');
  // A waiting update must not delay the shutdown of its container.
  await lab.power(106, 'shutdown');
  await lab.power(106, 'start');
  await rm(gate);
  await job;
  await eventually(async () => (await taskState('status')).includes('exitstatus'), 'the update');
  expect(await lab.inside(106, 'echo $V')).toBe('late');
  await lab.power(106, 'stop');

  const backups = async () => (await cli('pvesm', 'list', 'local', '--vmid', '106')).match(/\S+\.tar\S*/g);
  const restorePoint = (await backups())?.sort().at(-1);
  await cli('vzdump', '106', '--storage', 'local', '--prune-backups', 'keep-last=1');
  expect(await backups()).toEqual([restorePoint, expect.any(String)]);
});

test('refuses an update before the shutdown if there is no space to go back', async () => {
  await cli('pvesm', 'add', 'dir', 'small', '--path', smallDisk, '--content', 'rootdir');
  const mp0 = 'small:0.07,mp=/data,backup=1';
  await lab.create(107, { ostemplate: await image('large', serve), mp0, start: 1 });
  await lab.inside(107, 'busybox dd if=/dev/urandom of=/data/file bs=1M count=45 conv=fsync');
  expect(await failing('update-image', '107', await image('larger', 'exit 1'))).toContain(
    'could not go back',
  );
  expect([await cli('logs', '107'), (await lab.config(107)).unused0]).toEqual(['', undefined]);
  await lab.power(107, 'stop');
  await cli('pvesm', 'set', 'small', '--disable', '1');
});

test('counts the volumes of a failed update for the quota before it begins', async () => {
  await lab.admin.call('POST', '/pools', { poolid: 'tight' });
  const volumes = { rootfs: 'local:0.25', mp0: 'local:1,mp=/data' };
  await lab.create(108, { ostemplate: await image('counted', serve), ...volumes, pool: 'tight' });
  await lab.admin.call('PUT', '/cluster/quotas', { poolid: 'tight', disk: 2 });
  const next = await image('uncounted', serve);
  expect(await failing('update-image', '108', next)).toContain('the quota has no room');
  expect((await lab.config(108)).unused0).toBeUndefined();
  await lab.admin.call('PUT', '/cluster/quotas', { poolid: 'tight', disk: 3 });
  // A reservation that outlasted the first update would not leave room for the second.
  for (const ostemplate of [next, await image('third', serve)])
    await cli('update-image', '108', ostemplate, '--wait', '0');
});

test('counts a decompressed image for the quota of the user who unpacks it', async () => {
  const [userid, password, poolid] = ['student@pve', 'a long password', 'student'];
  await lab.admin.call('POST', '/pools', { poolid });
  await lab.admin.call('POST', '/access/users', { userid, password });
  for (const [path, roles] of [
    ['/pool/student', 'PVEVMAdmin,PVEPoolUser'],
    ['/storage/local', 'PVEDatastoreUser'],
  ])
    await lab.admin.call('PUT', '/access/acl', { path, roles, users: userid });
  const ostemplate = `${await image('packed', serve)}.gz`;
  const archive = join(lab.node.dataDir, 'storage/template/cache/packed.tar');
  await run('gzip', ['-1', archive]);
  const student = await logIn(lab.node.url, userid, password);
  onTestFinished(() => student.close());
  const create = async (vmid: number, limit: number) => {
    await lab.admin.call('PUT', '/cluster/quotas', { poolid, 'extra-storage': limit });
    await student.run('POST', `${lab.node.path}/lxc`, {
      vmid,
      ostemplate,
      rootfs: 'local:0.05',
      pool: poolid,
      unprivileged: 1,
    });
  };
  await expect(create(120, 0)).rejects.toThrow("the quota of pool 'student' limits");
  await create(120, 1);
});

describe.each([
  ['backup', 'local', 110],
  ['snapshot', 'snap', 111],
  ['snapshot that is a copy', 'local', 112],
])('an image update with a %s', (kind, storage, vmid) => {
  const backup = kind === 'backup' ? { 'backup-storage': 'local' } : {};
  const options = kind === 'backup' ? ['--backup-storage', 'local'] : [];
  const state = () => lab.inside(vmid, 'echo $V $A $(cat /data/row /cache/row)');
  const unused = async () =>
    Object.entries(await lab.config(vmid)).filter(([key]) => key.startsWith('unused'));
  const damage = 'echo migrated | busybox tee /data/row /cache/row';

  test('keeps the volumes and options', async () => {
    const volumes = { rootfs: `${storage}:0.05`, mp0: `${storage}:0.03,mp=/data` };
    await lab.create(vmid, { ostemplate: await image('v1', serve), ...volumes, env: 'A=2', start: 1 });
    await lab.inside(vmid, 'echo a >/data/row; echo b >/cache/row; busybox chown 33 /*/row');
    await cli('update-image', String(vmid), await image('v2', serve), '--wait', '0', ...options);
    expect([await state(), await unused()]).toEqual(['v2 2 a b', []]);
  });

  test('goes back to the previous image and data, and keeps what the new program wrote', async () => {
    const broken = await image('v3', `${damage}; nc -l -p 80 & sleep 1; echo too new; exit 1`);
    expect(await failing('update-image', String(vmid), broken, ...options)).toMatch(
      /\| too new\n.*previous image again: /s,
    );
    expect(await state()).toBe('v2 2 a b');
    const kept = await unused();
    expect(kept).toHaveLength(2);
    for (const [index, [, volid]] of kept.entries())
      await lab.set(vmid, { [`mp${index + 1}`]: `${volid},mp=/kept${index}` });
    expect(await lab.inside(vmid, 'cat /kept?/row /kept?/cache/row')).toBe('migrated\nmigrated');
    await lab.set(vmid, { delete: 'mp1,mp2' });
  });

  test('goes back although its worker is killed', async () => {
    const ostemplate = await image(
      'v4',
      `${damage}; nc -l -p 80 & until [ -e /data/exit ]; do sleep 0.1; done`,
    );
    const upid = String(
      await lab.admin.call('POST', lab.path(vmid, '/image'), { ostemplate, wait: 600, ...backup }),
    );
    await eventually(
      async () => (await state().catch(() => '')) === 'v4 2 migrated migrated',
      'the new program',
    );
    process.kill(parseUpid(upid)?.pid ?? Number.NaN, 'SIGKILL');
    await lab.inside(vmid, 'touch /data/exit').catch(() => {});
    await eventually(async () => (await state().catch(() => '')) === 'v2 2 a b', 'the previous program');
  });
});

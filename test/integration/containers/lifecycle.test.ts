/**
 * Tests containers on real LXC through the API and the CLI, with a busybox template and raw images on a
 * directory storage.
 */

import { existsSync, readFileSync } from 'node:fs';
import { chmod, mkdir, rm, symlink } from 'node:fs/promises';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { run } from '../../../packages/server/src/host/process/exec.ts';
import {
  type ContainerLab,
  openContainerLab,
  busyboxTemplate as template,
} from '../../support/containers/containers.ts';
import { makeImage } from '../../support/images/oci-image.ts';
import type { TestNode } from '../../support/node/node.ts';
import { waitFor } from '../../support/node/wait.ts';
import { emptyTrash } from '../../support/storage/trash.ts';

let lab: ContainerLab;
let node: TestNode;

beforeAll(async () => {
  lab = await openContainerLab('ct1');
  node = lab.node;
});
afterAll(() => lab?.close());

const eventually = (check: () => Promise<boolean> | boolean, what: string) =>
  waitFor(check, { timeout: 60, what });

async function expectNothingLeft(vmid: number): Promise<void> {
  expect(await lab.leftovers(vmid)).toEqual([]);
}

test('creates a container from a template, starts it, runs commands in it, shuts it down and deletes it', async () => {
  await lab.create(100, { net0: 'name=eth0,bridge=vmbr0,ip=manual', cores: 1, memory: 64, swap: 0 });
  const config = await lab.config(100);
  expect(config).toMatchObject({ hostname: 'box100', unprivileged: 1, memory: 64, ostype: 'unmanaged' });
  expect(config.rootfs).toMatch(/^local:100\/vm-100-disk-0\.raw,size=/);
  expect(config.net0).toMatch(/hwaddr=BC:24:11:/);
  await expectNothingLeft(100);

  await lab.power(100, 'start');
  expect(await lab.status(100)).toMatchObject({ status: 'running', type: 'lxc', name: 'box100' });
  expect(await lab.inside(100, 'hostname; id -u; cat /starts')).toBe('box100\n0\nstarted');
  const { pid } = await lab.status(100);
  expect(readFileSync(`/proc/${pid}/status`, 'utf8')).toMatch(/^Uid:\s+100000/m);
  const interfaces = await lab.admin.get<{ name: string }[]>(lab.path(100, '/interfaces'));
  expect(interfaces.map(({ name }) => name)).toEqual(['lo', 'eth0']);
  const rows = await lab.admin.get<{ id: string; status: string }[]>('/cluster/resources');
  expect(rows.find(({ id }) => id === 'lxc/100')).toMatchObject({ status: 'running', name: 'box100' });

  await lab.power(100, 'shutdown', { timeout: 30 });
  expect((await lab.status(100)).status).toBe('stopped');
  await expectNothingLeft(100);
  await lab.admin.run('DELETE', lab.path(100));
  await emptyTrash(lab.admin);
  expect(existsSync(join(node.dataDir, 'storage/images/100'))).toBe(false);
});

test('manages the container lifecycle with pct', async () => {
  await node.cli('pct', 'create', '101', template, '--rootfs', 'local:0.1', '--hostname', 'cli');
  await node.cli('pct', 'start', '101');
  expect((await node.cli('pct', 'list')).stdout).toMatch(/101\W+running\W+cli/);
  expect((await node.cli('pct', 'status', '101')).stdout).toContain('running');
  await node.cli('pct', 'set', '101', '--description', 'notes');
  expect((await node.cli('pct', 'config', '101')).stdout).toMatch(/description\W+notes/);
  await node.cli('pct', 'stop', '101');
  await node.cli('pct', 'destroy', '101');
  await expectNothingLeft(101);
});

test('creates a container from the path of a template, only for root', async () => {
  const path = (await node.cli('pvesm', 'path', template)).stdout.trim();
  await expect(lab.create(191, { ostemplate: path })).rejects.toThrow('only root@pam');
  await node.cli('pct', 'create', '191', path, '--rootfs', 'local:0.1');
  expect((await lab.config(191)).ostype).toBe('unmanaged');
  await node.cli('pct', 'destroy', '191');
});

test('keeps a container running across a daemon restart, and cleans up a container that exited meanwhile', async () => {
  await lab.create(102, { start: 1 });
  const { pid } = await lab.status(102);
  await node.down();
  await node.up();
  lab.admin = await node.admin();
  expect(await lab.status(102)).toMatchObject({ status: 'running', pid });
  await node.down();
  await lab.inside(102, 'touch /die');
  await eventually(() => !existsSync(`/proc/${pid}/root/bin`), 'the end of init');
  await node.up();
  lab.admin = await node.admin();
  await eventually(async () => (await lab.status(102)).status === 'stopped', 'stopped');
  await expectNothingLeft(102);
});

test('restarts a container that reboots itself and applies its pending changes', async () => {
  await lab.power(102, 'start');
  const { pid } = await lab.status(102);
  await lab.admin.call('PUT', lab.path(102, '/config'), { hostname: 'other' });
  await lab.inside(102, 'touch /reboot');
  await eventually(async () => {
    const now = await lab.status(102);
    return now.status === 'running' && now.pid !== pid;
  }, 'another init');
  expect(await lab.inside(102, 'hostname')).toBe('other');
});

test('leaves nothing behind when init exits or the monitor is killed', async () => {
  await lab.inside(102, 'touch /die').catch(() => {});
  await eventually(async () => (await lab.status(102)).status === 'stopped', 'stopped');
  await eventually(() => !existsSync(join(node.dataDir, 'run/lxc/102.pid')), 'the clean-up');
  await expectNothingLeft(102);
  await lab.power(102, 'start');
  const pidFile = readFileSync(join(node.dataDir, 'run/lxc/102.pid'), 'utf8');
  process.kill(Number.parseInt(pidFile, 10), 'SIGKILL');
  await eventually(async () => (await lab.status(102)).status === 'stopped', 'stopped');
  await eventually(() => !existsSync(join(node.dataDir, 'run/lxc/102.pid')), 'the clean-up');
  await expectNothingLeft(102);
});

test("runs the entrypoint of an OCI image with the image's user and environment", async () => {
  const folder = join(node.dataDir, 'storage/template/cache');
  const layout = join(node.dataDir, 'spool/oci');
  const script = 'echo $GREETING $(id -u):$(id -g) $(pwd) >/tmp/said; exec sleep 1000';
  await makeImage(layout, {
    tag: 'latest',
    files: { 'etc/passwd': 'root:x:0:0::/:/bin/sh\napp:x:33:44::/:/bin/sh\n', 'tmp/x': '', 'srv/x': '' },
    change: async (root) => {
      await run('cp', ['-r', '/bin/busybox', join(root, 'busybox')]);
      for (const name of ['proc', 'sys', 'dev', 'bin']) await mkdir(join(root, name));
      for (const name of ['sh', 'id', 'sleep', 'cat']) await symlink('../busybox', join(root, 'bin', name));
      await chmod(join(root, 'tmp'), 0o1777);
    },
    config: [
      ...['--config.entrypoint', '/bin/sh', '--config.cmd', '-c', '--config.cmd', script],
      ...['--config.env', 'PATH=/bin', '--config.env', 'GREETING=good day', '--config.user', 'app'],
      ...['--config.workingdir', '/srv', '--config.stopsignal', 'SIGKILL'],
    ],
  });
  await run('skopeo', [
    '--insecure-policy',
    'copy',
    `oci:${layout}:latest`,
    `oci-archive:${folder}/app_1.tar`,
  ]);
  await rm(layout, { recursive: true });
  await lab.create(110, { ostemplate: 'local:vztmpl/app_1.tar', net0: 'name=eth0,bridge=vmbr0,ip=dhcp' });
  const config = await lab.admin.get<Record<string, unknown>>(lab.path(110, '/config'));
  expect(config).not.toHaveProperty('env');
  await lab.power(110, 'start');
  const readProgramOutput = () => lab.inside(110, '/bin/cat /tmp/said').catch(() => '');
  await waitFor(async () => (await readProgramOutput()) !== '', {
    timeout: 60,
    what: 'a word of the program',
  });
  expect(await readProgramOutput()).toBe('good day 33:44 /srv');
  expect(await lab.inside(110, '/bin/cat /proc/mounts')).toMatch(/^\S+ \/dev\/shm tmpfs rw/m);
  // The image has no DHCP client, so the node obtains the address for it.
  const { pid } = await lab.status(110);
  const network = (...command: string[]) => run('nsenter', ['--target', String(pid), '--net', ...command]);
  await eventually(
    async () => (await network('ip', '-4', 'route')).stdout.includes('default via 10.'),
    'an address by DHCP',
  );
  await eventually(
    async () =>
      /^search \S+\nnameserver 10\./.test(await lab.inside(110, '/bin/cat /etc/resolv.conf').catch(() => '')),
    'DNS servers',
  );
  await lab.power(110, 'stop');
  expect((await run('ps', ['-eo', 'args'])).stdout).not.toContain(`${node.dataDir}/run/lxc/110/dhcp-lease`);
  await expectNothingLeft(110);
});

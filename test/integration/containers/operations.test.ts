/**
 * Tests operations on a running container and their failures: mount point hotplug, suspend and resume, hook
 * scripts, consoles, an unresponsive init and killed processes.
 */
import { existsSync, readFileSync } from 'node:fs';
import { chmod, mkdir, readdir, truncate, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test, vi } from 'vitest';
import { run } from '../../../packages/server/src/host/process/exec.ts';
import { busyboxTemplate, type ContainerLab, openContainerLab } from '../../support/containers/containers.ts';
import { editStored } from '../../support/node/edit-stored.ts';
import { killWorker } from '../../support/node/kill-worker.ts';
import { sleep, waitFor } from '../../support/node/wait.ts';
import { openTerminal } from '../../support/vm/console-client.ts';

let lab: ContainerLab;
const inside = (command: string) => lab.inside(400, command);
const state = (vmid = 400) =>
  lab.admin.get<{ status: string; frozen?: number; pid?: number }>(lab.path(vmid, '/status/current'));
const eventually = <T>(what: string, check: () => Promise<T | false> | T | false) =>
  waitFor<T>(check, { timeout: 60, what });
const pending = async () =>
  (await lab.admin.get<{ key: string; pending?: string; delete?: number }[]>(lab.path(400, '/pending')))
    .filter((row) => row.pending !== undefined || row.delete !== undefined)
    .map(({ key }) => key);

beforeAll(async () => {
  lab = await openContainerLab('ct4', { withoutTrash: true, natBridge: false });
  const snippets = join(lab.node.dataDir, 'storage/snippets');
  await mkdir(snippets, { recursive: true });
  await writeFile(join(snippets, 'hook.sh'), `#!/bin/sh\necho "$1 $2" >> ${lab.node.dataDir}/hooks\n`);
  await chmod(join(snippets, 'hook.sh'), 0o755);
  await lab.create(400, { memory: 64, tty: 3 });
  await lab.node.cli('pct', 'set', '400', '--hookscript', 'local:snippets/hook.sh');
  await lab.power(400, 'start');
});
afterAll(() => lab?.close());

test("reports the container's own memory and uptime inside it, even on a node without systemd", async () => {
  const [, total] = /^MemTotal: +(\d+) kB$/m.exec(await inside('cat /proc/meminfo')) ?? [];
  expect(Number(total)).toBe(64 * 1024);
  expect(Number((await inside('cat /proc/uptime')).split(' ')[0])).toBeLessThan(600);
  expect(readFileSync('/proc/self/mountinfo', 'utf8').match(/ - fuse\.lxcfs /g)).toHaveLength(1);
});

test('fails a template build when the mirror does not respond, and suggests another mirror', async () => {
  const cliArgs = ['template', 'build', 'debian', '--mirror', 'http://127.0.0.1:9/debian'];
  const { stdout, stderr } = await lab.node.cliWith({ okCodes: [255] }, ...cliArgs);
  expect(stdout + stderr).toMatch(/127\.0\.0\.1:9\/debian does not respond.*specify another mirror/s);
  const left = (await readdir(join(lab.node.dataDir, 'run'))).filter((name) => name.startsWith('.staging'));
  expect(left).toEqual([]);
});

test('hotplugs and unplugs mount points, and leaves the unplug pending if the mount point is busy', async () => {
  await lab.set(400, { mp0: 'local:0.05,mp=/srv/some data/here' });
  expect(await pending()).toEqual([]);
  expect(await inside('echo x > "/srv/some data/here/file"; stat -c %u "/srv/some data/here"')).toBe('0');
  const holder = inside('cd "/srv/some data/here" && touch ready && while [ -e ready ]; do sleep 0.2; done');
  await eventually('somebody in the folder', async () =>
    (await inside('ls "/srv/some data/here"')).includes('ready'),
  );
  await expect(lab.set(400, { delete: 'mp0' })).rejects.toThrow(/hotplug problem - .* is in use/);
  expect(await pending()).toEqual(['mp0']);
  await inside('rm "/srv/some data/here/ready"');
  await holder;
  await lab.set(400, { delete: 'mp0' });
  expect(await pending()).toEqual([]);
  const { unused0 } = await lab.config(400);
  expect(await inside('ls -A "/srv/some data/here"')).toBe('');
  await lab.set(400, { mp1: `${unused0},mp=/again` });
  expect(await inside('cat /again/file')).toBe('x');
  await lab.set(400, { delete: 'mp1' });
  await lab.set(400, { delete: 'unused0' });
  expect((await run('losetup', ['--list', '--noheadings', '--output', 'BACK-FILE'])).stdout).not.toContain(
    'vm-400-disk-1',
  );
});

test('hotplugs host directories and keeps them read-only even for container root, also after a reboot', async () => {
  const shared = join(lab.folder, 'shared');
  await mkdir(shared);
  await writeFile(join(shared, 'note'), 'from the node\n');
  const set = (...args: string[]) => lab.node.cli('pct', 'set', '400', ...args);
  await set('--mp0', `${shared},mp=/mnt/shared`);
  expect(await inside('cat /mnt/shared/note')).toBe('from the node');
  await set('--mp0', `${shared},mp=/mnt/shared,ro=1`);
  expect(await pending()).toEqual([]);
  const tryToWrite = async () => {
    await inside(
      'mount -o remount,bind,rw /mnt/shared; mkdir -p /mnt/x; mount -o bind /mnt/shared /mnt/x && mount -o remount,bind,rw /mnt/x || true',
    );
    await expect(inside('echo x > /mnt/shared/note')).rejects.toThrow('Read-only');
    await expect(inside('echo x > /mnt/x/note')).rejects.toThrow('Read-only');
    await inside('umount /mnt/x');
  };
  await tryToWrite();
  await lab.power(400, 'reboot', { timeout: 30 });
  await tryToWrite();
  await set('--delete', 'mp0');
  expect(await pending()).toEqual([]);
  expect(readFileSync(join(shared, 'note'), 'utf8')).toBe('from the node\n');
});

test('maps mount point owners with idmap and inherits directory attributes with keepattrs', async () => {
  const shared = join(lab.folder, 'owners');
  await mkdir(shared);
  await writeFile(join(shared, 'note'), '');
  await run('chown', ['33:44', join(shared, 'note')]);
  await inside('mkdir -p /srv/kept && chown 5:6 /srv/kept && chmod 2750 /srv/kept');
  const values = {
    '--mp0': `${shared},mp=/mnt/same,idmap=passthrough`,
    '--mp1': `${shared},mp=/mnt/other,idmap=u:1000:33:1`,
    '--mp2': 'local:0.02,mp=/srv/kept,keepattrs=1',
    '--mp3': 'local:0.02,mp=/srv/own,idmap=passthrough',
  };
  await lab.node.cli('pct', 'set', '400', ...Object.entries(values).flat());
  expect(await pending()).toEqual([]);
  const check = () =>
    inside(
      'stat -c "%u:%g %a" /mnt/same/note /mnt/other/note /srv/kept /srv/own; touch /srv/own/x && stat -c %u /srv/own/x',
    );
  const expected = /^33:44 \d+\n1000:65534 \d+\n5:6 2750\n0:0 755\n0$/;
  expect(await check()).toMatch(expected);
  await lab.power(400, 'reboot', { timeout: 30 });
  expect(await check()).toMatch(expected);
  await lab.node.cli('pct', 'set', '400', '--delete', 'mp0,mp1,mp2,mp3');
  await lab.set(400, { delete: 'unused0,unused1' });
});

test("resolves symlinks in a mount point path within the container's root", async () => {
  await inside('rm -rf /srv/out; mkdir -p /srv /deep; ln -s /../../../deep /srv/out');
  await lab.set(400, { mp2: 'local:0.05,mp=/srv/out/x' });
  expect(await inside('ls -d /deep/x/lost+found')).toBe('/deep/x/lost+found');
  expect(existsSync('/deep')).toBe(false);
  await lab.set(400, { delete: 'mp2' });
  expect(await inside('ls -A /deep/x')).toBe('');
});

test('freezes a suspended container, shows it as paused, and thaws it on resume or shutdown', async () => {
  await inside('(while :; do echo >> /ticks; sleep 0.1; done) > /dev/null 2>&1 &');
  const ticks = () => readFileSync(`/proc/${pid}/root/ticks`).length;
  const { pid } = await state();
  await eventually('a first tick', () => existsSync(`/proc/${pid}/root/ticks`));
  await lab.power(400, 'suspend');
  expect(await state()).toMatchObject({ status: 'running', frozen: 1 });
  const rows = await lab.admin.get<{ id: string; status: string }[]>('/cluster/resources');
  expect(rows.find(({ id }) => id === 'lxc/400')?.status).toBe('paused');
  const before = ticks();
  await expect(lab.power(400, 'suspend')).rejects.toThrow('already suspended');
  await lab.node.down();
  await lab.node.up();
  lab.admin = await lab.node.admin();
  expect(ticks()).toBe(before);
  expect(await state()).toMatchObject({ status: 'running', frozen: 1 });
  await lab.node.cli('pct', 'resume', '400');
  await eventually('a further tick', () => ticks() > before);
  expect((await state()).frozen).toBeUndefined();
  await expect(lab.power(400, 'resume')).rejects.toThrow('not suspended');
  await lab.power(400, 'suspend');
  await lab.power(400, 'shutdown', { timeout: 30 });
  expect(await lab.leftovers(400)).toEqual([]);
});

test('runs the hook script in every phase and aborts the start if pre-start fails', async () => {
  const phases = () => readFileSync(join(lab.node.dataDir, 'hooks'), 'utf8').trim().split('\n').slice(-4);
  expect(phases()).toEqual(
    ['pre-start', 'post-start', 'pre-stop', 'post-stop'].map((phase) => `400 ${phase}`),
  );
  const script = join(lab.node.dataDir, 'storage/snippets/hook.sh');
  await writeFile(script, '#!/bin/sh\n[ "$2" != pre-start ] || { echo not today; exit 3; }\n');
  await expect(lab.power(400, 'start')).rejects.toThrow('hook');
  expect(await lab.leftovers(400)).toEqual([]);
  await lab.node.cli('pct', 'set', '400', '--delete', 'hookscript');
});

test('provides the configured number of ttys and opens consoles in shell, console and tty mode', async () => {
  await lab.set(400, { cmode: 'shell' });
  await lab.power(400, 'start');
  expect(await inside('ls /dev | grep -c "^tty[0-9]"')).toBe('3');
  const shell = await openTerminal(lab.admin, lab.path(400));
  await shell.waitForOutput(/# /, 30);
  await shell.runCommand('echo $((6*7)) $(id -u)', /42 0/);
  shell.close();
  await lab.set(400, { cmode: 'console' });
  const terminal = await openTerminal(lab.admin, lab.path(400));
  await inside('echo hello from inside > /dev/console');
  await terminal.waitForOutput(/hello from inside/, 30);
  terminal.close();
  await lab.set(400, { cmode: 'tty' });
  const tty = await openTerminal(lab.admin, lab.path(400));
  await eventually('a word on a terminal', async () => {
    await inside('for t in 1 2 3; do echo on terminal $t > /dev/tty$t; done');
    return /on terminal [123]/.test(tty.output);
  });
  tty.close();
});

test('allows mounting /proc with nesting and warns about unsupported features', async () => {
  const nested = 'busybox unshare -U -r -m -p -f sh -c "mount -t proc proc /proc && ls -d /proc/1" || true';
  expect(await inside(nested)).toBe('');
  await lab.node.cli('pct', 'set', '400', '--features', 'nesting=1,fuse=1,mknod=1');
  await lab.power(400, 'stop');
  const { log } = await lab.admin.run('POST', lab.path(400, '/status/start'));
  expect(log.join('\n')).toContain('mknod is not supported');
  expect(await inside(nested)).toContain('/proc/1');
  expect(await inside('ls /dev/fuse')).toBe('/dev/fuse');
  await expect(inside('busybox mknod /tmp/null c 1 3')).rejects.toThrow('not permitted');
});

test('suspends and stops a container with a corrupt config, then repairs the config as the error suggests', async () => {
  const path = `nodes/${lab.node.name}/lxc/400.conf`;
  await editStored(lab.node, path, (text) => `what is this\n${text}`);
  const { error } = await eventually('the damage', async () => {
    const now = await lab.admin.get<{ error?: string }>(lab.path(400, '/status/current'));
    return now.error !== undefined && now;
  });
  const document = `/nodes/${lab.node.name}/lxc/400/document`;
  expect(error).toMatch(`pvesh get ${document}`);
  await lab.power(400, 'suspend');
  await lab.power(400, 'resume');
  await lab.power(400, 'stop');
  await expect(lab.power(400, 'start')).rejects.toThrow('is damaged: line 1');
  const read = ['pvesh', 'get', document, '--output-format', 'json'];
  const { text, problems } = JSON.parse((await lab.node.cli(...read)).stdout) as {
    text: string;
    problems: unknown;
  };
  expect(problems).toMatchObject([
    { line: 1, problem: "'what is this' does not have the form 'key: value'" },
  ]);
  const good = text.replace('what is this\n', '');
  const putDocument = (session: typeof lab.admin, to: string) =>
    session.request('PUT', document, { text: to });
  expect((await putDocument(lab.admin, 'still: not\nright')).reason).toMatch(
    /^nothing was changed.*: line 2/,
  );
  expect((await putDocument(lab.admin, `${good}mp9: /etc,mp=/x\n`)).reason).toMatch(/only root/);
  await lab.node.cli('pvesh', 'set', document, '--text', good);
  expect((await putDocument(lab.admin, good)).reason).toMatch(/CT 400 is not damaged/);
  // Only root may edit a config document that is not damaged. Editing is the way to add lines that have no
  // API option.
  vi.stubEnv('EDITOR', 'sed -i $alxc.environment:RAW=line');
  await lab.node.cli('pct', 'edit', '400');
  vi.unstubAllEnvs();
  await lab.power(400, 'start');
  expect(await inside('tr "\\0" "\\n" < /proc/1/environ')).toContain('RAW=line');
});

test('imports a Proxmox VE container config with pct, while qm rejects the same config', async () => {
  const file = join(lab.node.dataDir, '409.conf');
  const text =
    'arch: amd64\nostype: debian\nrootfs: local:409/vm-409-disk-0.raw,size=8G\nlxc.environment.runtime: A=1\n\n[pve:pending]\nmemory: 64\n';
  await writeFile(file, text);
  const refused = await lab.node.cliWith({ okCodes: [255] }, 'qm', 'import-config', '409', file);
  expect(refused.stderr).toContain("'pct import-config 409 FILE'");
  const { stderr } = await lab.node.cli('pct', 'import-config', '409', file);
  expect(stderr).toBe('still to be brought over: rootfs local:409/vm-409-disk-0.raw\n');
  expect(await lab.config(409)).toMatchObject({ memory: 64, env: 'A=1' });
  expect((await lab.admin.waitForTask(await lab.admin.call('DELETE', lab.path(409)))).exitstatus).toBe(
    'WARNINGS: 1',
  );
});

test('repeats the shutdown signal if init has missed it', async () => {
  const missOnce = `trap \\"trap 'exit 0' PWR\\" PWR; rm /etc/rc.local`;
  await inside(`echo "${missOnce}" > /etc/rc.local`);
  await lab.power(400, 'reboot', { timeout: 30 });
  await inside('while [ -e /etc/rc.local ]; do sleep 0.1; done');
  await lab.power(400, 'shutdown', { timeout: 60 });
  expect((await state()).status).toBe('stopped');
  await lab.power(400, 'start');
});

test('times out a shutdown that init ignores, and lets stop or forceStop terminate the container', async () => {
  await inside('echo "trap \'\' PWR TERM" > /etc/rc.local');
  await lab.power(400, 'reboot', { timeout: 30 });
  await expect(lab.power(400, 'shutdown', { timeout: 1 })).rejects.toThrow('did not shut down within 1 s');
  const waiting = lab.admin.call<string>('POST', lab.path(400, '/status/shutdown'), { timeout: 300 });
  const upid = await waiting;
  await lab.power(400, 'stop', { 'overrule-shutdown': 1 });
  expect((await lab.admin.waitForTask(upid)).exitstatus).not.toBe('OK');
  expect(await lab.leftovers(400)).toEqual([]);
  await lab.power(400, 'start');
  await lab.power(400, 'shutdown', { timeout: 1, forceStop: 1 });
  expect((await state()).status).toBe('stopped');
});

/** Kills the worker of a task after a delay in ms, and waits for the task to end. */
async function killWorkerAfter(upid: string, delayMs: number): Promise<void> {
  await sleep(delayMs);
  await killWorker(upid);
  await lab.admin.waitForTask(upid);
}

test('cleans up after a worker that is killed during a start, and allows the next start', async () => {
  await lab.create(401);
  for (const delayMs of [20, 60, 150]) {
    await killWorkerAfter(await lab.admin.call<string>('POST', lab.path(401, '/status/start')), delayMs);
    let left: string[] = [];
    await waitFor(
      async () => {
        left = await lab.leftovers(401);
        return (await state(401)).status === 'running' || left.length === 0;
      },
      { timeout: 60, what: () => `nothing left; now: ${left.join(', ')}` },
    );
    if ((await state(401)).status === 'running') await lab.power(401, 'stop');
  }
  await lab.power(401, 'start');
  expect((await state(401)).status).toBe('running');
});

test('leaves no mount, volume or reserved VMID after a worker is killed during creation', async () => {
  const volumes = join(lab.node.dataDir, 'storage/images/402');
  for (const delayMs of [50, 120, 250]) {
    const params = { vmid: 402, ostemplate: busyboxTemplate, rootfs: 'local:0.1' };
    const upid = await lab.admin.call<string>('POST', `${lab.node.path}/lxc`, params);
    await killWorkerAfter(upid, delayMs);
    if ((await lab.admin.waitForTask(upid)).exitstatus === 'OK') {
      await lab.admin.run('DELETE', lab.path(402));
    }
    await eventually(
      'nothing',
      async () =>
        (await lab.leftovers(402)).length === 0 && (await readdir(volumes).catch(() => [])).length === 0,
    );
    await eventually('a free VMID', () =>
      lab.config(402).then(
        () => false,
        () => true,
      ),
    );
  }
});

test('cleans up a suspended container when it is stopped or its monitor is killed', async () => {
  await lab.power(401, 'suspend');
  await lab.power(401, 'stop');
  expect(await lab.leftovers(401)).toEqual([]);
  await lab.power(401, 'start');
  await lab.power(401, 'suspend');
  process.kill(await lab.monitor(401), 'SIGKILL');
  await lab.waitForCleanup(401);
});

test('a running container keeps the submounts of a bind mount, but does not keep other host mounts busy', async () => {
  const node = join(lab.folder, 'mounts');
  const image = join(lab.node.dataDir, 'image');
  await writeFile(image, '');
  await truncate(image, 16 * 1024 ** 2);
  await run('mkfs.ext4', ['-q', image]);
  await mkdir(node);
  await run('mount', ['-t', 'tmpfs', 'tmpfs', node]);
  try {
    // systemd makes all mounts shared.
    await run('mount', ['--make-shared', node]);
    for (const path of ['disk', 'used/inner one']) await mkdir(join(node, path), { recursive: true });
    await run('mount', ['-o', 'loop', image, join(node, 'disk')]);
    await run('mount', ['-t', 'tmpfs', 'tmpfs', join(node, 'used/inner one')]);
    await writeFile(join(node, 'used/inner one/file'), 'inner\n');
    await lab.node.cli('pct', 'set', '401', '--mp0', `${node}/used,mp=/used,shared=1,ro=1`);
    await lab.power(401, 'start');
    await run('umount', [join(node, 'disk')]);
    expect((await run('losetup', ['--associated', image])).stdout).toBe('');
    await run('umount', [join(node, 'used/inner one')]);
    await run('mount', ['-t', 'tmpfs', 'tmpfs', join(node, 'used')]);
    expect(await lab.inside(401, 'cat "/used/inner one/file"')).toBe('inner');
    // A file system that the host mounts after the container has started can still be hotplugged.
    await run('mount', ['-o', 'loop', image, join(node, 'disk')]);
    await lab.node.cli('pct', 'set', '401', '--mp1', `${node}/disk,mp=/disk`);
    expect(await lab.inside(401, 'ls /disk')).toBe('lost+found');
    await lab.power(401, 'stop');
  } finally {
    await run('umount', ['--recursive', node]);
  }
  expect((await run('losetup', ['--associated', image])).stdout).toBe('');
});

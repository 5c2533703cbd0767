/** Tests the service checks of containers, and what depends on their verdict. */
import { afterAll, beforeAll, expect, test } from 'vitest';
import { type ContainerLab, openContainerLab } from '../../support/containers/containers.ts';
import { busyboxApplication, serve } from '../../support/images/busybox-application.ts';
import { logIn } from '../../support/node/api-session.ts';

let lab: ContainerLab;

const patiently = { timeout: 60_000, interval: 300 };
const quick = 'start=0,retries=1,interval=5';
const row = async (vmid: number) =>
  (
    await lab.admin.get<{ vmid: number; service?: string; warning?: string }[]>('/cluster/resources?type=vm')
  ).find((guest) => guest.vmid === vmid);
const expectState = (vmid: number, service: string | undefined) =>
  expect.poll(async () => (await row(vmid))?.service, patiently).toBe(service);
const cli = async (...args: string[]) => {
  const { stdout, stderr } = await lab.node.cliWith({ okCodes: [0, 1, 255], timeout: 200_000 }, ...args);
  return stdout + stderr;
};
const Healthcheck = { Test: ['CMD-SHELL', '[ -e "/cache/$V" ] && [ $(id -u) = 33 ]'] };
const image = (name: string, script: string) => busyboxApplication(lab, name, script, {}, { Healthcheck });
const wentBack = /previous image again: .*unhealthy/;
const ready = `: >/cache/$V; ${serve}`;

beforeAll(async () => {
  lab = await openContainerLab('checks1');
}, 600_000);
afterAll(() => lab?.close());

test('shows the verdict of an HTTP check in lists and findings, for a container without a network', async () => {
  await lab.create(100, { check: 'http:8080/ok', start: 1 });
  expect(await lab.status(100)).toMatchObject({ service: 'starting' });
  await lab.inside(100, 'mkdir /www; : >/www/ok; busybox httpd -h /www -p 8080 >/dev/null 2>&1');
  await expectState(100, 'healthy');
  expect(await cli('list')).toContain('running (healthy)');

  await lab.set(100, { check: 'http:8080/missing', 'check-timing': quick });
  await expectState(100, 'unhealthy');
  expect((await row(100))?.warning).toContain('HTTP status 404');
  // On a busy machine, the first report after the start lacks the checks that are still running.
  await expect.poll(() => cli('doctor'), { timeout: 120_000 }).toContain('HTTP status 404');
  await lab.inside(100, ': >/www/missing');
  await expectState(100, 'healthy');
  expect(await row(100)).not.toHaveProperty('warning');
});

test("checks a port of the container, and not the node's port of that number", async () => {
  await lab.set(100, { check: `tcp:${new URL(lab.node.url).port}` });
  await expectState(100, 'unhealthy');
  await lab.inside(
    100,
    'ip address add 192.0.2.9/32 dev lo; busybox httpd -h /www -p 192.0.2.9:81 >/dev/null 2>&1',
  );
  await lab.set(100, { check: 'tcp:81' });
  await expectState(100, 'healthy');
  for (const check of [
    'http://192.0.2.9/',
    'tcp:192.0.2.9:81',
    'http:80@example.com/',
    'tcp:65536',
    'command:',
  ])
    await expect(lab.set(100, { check })).rejects.toThrow();
});

test('lets only a user who may run commands set one, and hides it from auditors', async () => {
  await lab.admin.call('POST', '/access/roles', { roleid: 'Options', privs: 'VM.Audit,VM.Config.Options' });
  const sessionWith = async (roles: string) => {
    const userid = `${roles}@pve`;
    await lab.admin.call('POST', '/access/users', { userid, password: 'a long password' });
    await lab.admin.call('PUT', '/access/acl', { path: '/vms/100', roles, users: userid });
    return logIn(lab.node.url, userid, 'a long password');
  };
  const [editor, auditor] = [await sessionWith('Options'), await sessionWith('PVEAuditor')];
  const config = lab.path(100, '/config');
  await editor.call('PUT', config, { check: 'http:8080/ok?token=secret' });
  expect(await auditor.get(config)).toMatchObject({ check: 'http:8080/ok?**********' });
  await expect(editor.call('PUT', config, { check: 'command:true' })).rejects.toThrow('VM.Console');
  await lab.set(100, { check: 'command:echo secret; exit 3' });
  await expectState(100, 'unhealthy');
  expect(JSON.stringify([await auditor.get(config), await row(100)])).toMatch(/^(?!.*secret).*exit code 3/);
  await lab.set(100, { check: 'command:/missing' });
  await expectState(100, 'unknown');
  await lab.power(100, 'stop');
  await expectState(100, undefined);
});

test('starts a guest only when the service before it works, or its time is up', async () => {
  const slow = await image('slow', `sleep 4; ${ready}`);
  await lab.create(101, { ostemplate: slow, startup: 'order=1' });
  await lab.set(100, { startup: 'order=2', check: 'tcp:1', 'check-timing': 'start=1' });
  await lab.create(102, { startup: 'order=3' });
  const upid = await lab.admin.call<string>('POST', `${lab.node.path}/startall`, { force: 1 });
  const { exitstatus, log } = await lab.admin.waitForTask(upid);
  expect(log.join('\n')).toMatch(
    /check of guest 101.*started CT 100.*without the service of guest 100.*started CT 102/s,
  );
  expect(exitstatus).toBe('WARNINGS: 1');
  await expectState(101, 'healthy');
  for (const vmid of [100, 102]) await lab.power(vmid, 'stop');
});

test("goes back from an image whose program lives but fails the image's check", async () => {
  await lab.set(101, { 'check-timing': 'start=3' });
  const hangs = await image('hangs', serve);
  expect(await cli('update-image', '101', hangs, '--wait', '1')).toMatch(wentBack);
  expect(await cli('update-image', '101', await image('good', ready), '--wait', '1')).toContain(
    'check has passed',
  );
  await lab.inside(101, 'rm /cache/good; sleep 3');
  expect(await cli('update-image', '101', hangs, '--wait', '1')).toContain('the new image stays, but');
});

test('goes back although one check of the previous program has failed', async () => {
  await cli('update-image', '101', await image('works', ready), '--wait', '1');
  const check = 'command:! rm /cache/fail-once && [ -e /cache/$V ]';
  // The long interval leaves the failure to the update's own check.
  await lab.set(101, { check, 'check-timing': 'start=3,interval=3600' });
  await expectState(101, 'healthy');
  await lab.inside(101, 'sleep 3; : >/cache/fail-once');
  expect(await cli('update-image', '101', await image('dead', serve), '--wait', '1')).toMatch(wentBack);
});

test('goes back from an image that lacks the program of the check', async () => {
  const findsProgram = 'command:if [ -e /cache/$V ]; then true; else /missing; fi';
  await lab.set(101, { check: findsProgram, 'check-timing': 'start=3' });
  await expectState(101, 'healthy');
  expect(await cli('update-image', '101', await image('other', serve), '--wait', '1')).toMatch(
    /previous image again: .*does not have the program/,
  );
  await lab.set(101, { check: 'command:[ -e /cache/$V ]' });
});

test('goes back if the previous program was stopped, or still in its start period', async () => {
  const dead = await image('dead2', serve);
  await lab.power(101, 'stop');
  expect(await cli('update-image', '101', dead, '--wait', '1')).toMatch(wentBack);
  expect(await lab.status(101)).toMatchObject({ status: 'stopped' });

  await lab.set(101, { check: 'command:false', 'check-timing': 'start=20' });
  await lab.power(101, 'start');
  expect(await cli('update-image', '101', dead, '--wait', '1')).toMatch(wentBack);
});

test('warns if a program without a check no longer listens after an update', async () => {
  await lab.set(101, { check: 'none' });
  const deaf = await image('deaf', serve.replace('nc -l -p 80 &', ''));
  expect(await cli('update-image', '101', deaf, '--wait', '1')).toMatch(/does not listen on .*: 80\./);
});

test('fails the boot test of a container that stays up but is unhealthy', async () => {
  const bootTest = async (check: string) => {
    await lab.set(102, { check });
    const { log } = await lab.admin.run('POST', `${lab.node.path}/vzdump`, { vmid: 102, storage: 'local' });
    const backups = await lab.admin.get<{ volid: string }[]>(
      `${lab.node.path}/storage/local/content?content=backup&vmid=102`,
    );
    const volume =
      backups
        .map(({ volid }) => volid)
        .sort()
        .at(-1) ?? log.join('\n');
    return lab.admin.waitForTask(
      await lab.admin.call('POST', `${lab.node.path}/vzdump/boot-test`, { volume, timeout: 10 }),
    );
  };
  expect((await bootTest('tcp:80')).exitstatus).toContain('port 80 accepts no connection');
  expect((await bootTest('command:[ -d /etc ]')).log.join('\n')).toContain('the service check has passed');
});

/**
 * Tests through the CLI what a new password of a member ends, and what it reports that it could not end.
 *
 * @module-tag safety
 */
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import type { ClassMemberRow } from '@ryokan/api/methods/guests/classes.ts';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { type ContainerLab, openContainerLab } from '../../support/containers/containers.ts';
import { ensureTiny } from '../../support/images/built-in-image.ts';
import { logIn } from '../../support/node/api-session.ts';

let lab: ContainerLab;

beforeAll(async () => {
  await ensureTiny();
  lab = await openContainerLab('classpw', { natBridge: true, controlGroups: true });
});
afterAll(() => lab?.close());

/** Creates a class with one member, whose login is the name of the class unless a group is given. */
async function createClass(poolid: string, group?: string) {
  const command = async (verb: string, ...args: string[]) => {
    const { stdout, stderr } = await lab.node.cli('class', verb, poolid, ...args);
    return `${stdout}${stderr}`;
  };
  const roster = join(lab.node.dataDir, 'roster.csv');
  await writeFile(roster, `login\n${poolid}\n`);
  const guests = '--image tiny --container --guest-disk 1 --guest-memory 64'.split(' ');
  await command('create', ...(group ? ['--group', group] : ['--roster', roster]), ...guests);
  const vmid = async () =>
    (await lab.admin.get<ClassMemberRow[]>('/cluster/classes/members', { poolid }))[0]?.guests[0]?.vmid ?? 0;
  const printedPassword = async () => /\w{4}-\w{4}-\w{4}/.exec(await command('logins'))?.[0] ?? '';
  const start = async () => {
    await lab.set(await vmid(), { delete: 'net0' });
    await lab.power(await vmid(), 'start');
  };
  return { command, vmid, printedPassword, start };
}

async function logInAs(user: string, password: string) {
  const session = await logIn(lab.node.url, user, password);
  onTestFinished(() => session.close());
  return session;
}

test('replaces the password in the guest of a group member, and leaves his account alone', async () => {
  const password = 'his own password';
  await lab.admin.call('POST', '/access/groups', { groupid: 'students' });
  await lab.admin.call('POST', '/access/users', { userid: 'dan@pve', password, groups: 'students' });
  const { command, vmid, printedPassword, start } = await createClass('grp', 'students');
  const dan = await logInAs('dan@pve', password);
  await dan.call('POST', '/access/users/dan@pve/token/ci');
  const old = await printedPassword();

  const output = await command('password', 'dan', '--yes');
  expect(output).toContain(`ended the old password in guest ${await vmid()}`);
  expect(output).toContain('does not belong to this class alone, so nothing in it was changed');
  const current = await printedPassword();
  expect(current).not.toBe(old);
  await start();
  const hash = (await lab.inside(await vmid(), 'grep ^root: /etc/shadow')).split(':')[1] ?? '';
  expect(await lab.run('perl', '-e', 'print crypt $ARGV[0], $ARGV[1]', current, hash)).toBe(hash);
  expect(await dan.get('/access/users/dan@pve/token')).toHaveLength(1);
});

test('removes second factors and saved SSH keys, so that a reset installs none', async () => {
  const { command, vmid, printedPassword, start } = await createClass('ann');
  const password = await printedPassword();
  const before = await logInAs('ann@pve', password);
  const key = 'ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIOMqqnkVzrm0SdG6UOoqKLsabgH5C9okWi0dh2l9GKJl unwanted';
  await before.call('POST', '/access/users/ann@pve/ssh-keys', { 'ssh-public-keys': key });
  await before.call('POST', '/access/tfa/ann@pve', { type: 'recovery', password });
  await command('apply');

  const output = await command('password', '--yes');
  expect(output).toContain('ended a second factor (recovery');
  expect(output).toContain('ended the saved SSH key SHA256:');
  expect(output).toContain(`could not end the SSH keys in guest ${await vmid()}`);
  const ann = await logInAs('ann@pve', await printedPassword());
  expect(await ann.get('/access/tfa/ann@pve')).toEqual([]);
  await command('reset', '--yes');
  await start();
  expect(await lab.inside(await vmid(), 'cat /root/.ssh/authorized_keys; true')).not.toContain('unwanted');
});

test('reports a paused container as paused, and sets its password once it is resumed', async () => {
  const { command, vmid, start } = await createClass('bob');
  const id = await vmid();
  await start();
  await lab.power(id, 'suspend');
  expect(await command('password', '--yes')).toContain(`guest ${id}: CT ${id} is paused`);
  await lab.power(id, 'resume');
  expect(await command('password', '--yes')).toContain(`ended the old password in guest ${id}`);
});

test("names the member's guests in the trash, and no others", async () => {
  const { command, vmid } = await createClass('cat');
  const id = await vmid();
  await lab.admin.run('POST', lab.path(id, '/clone'), { newid: 170, pool: 'cat/cat', full: 1 });
  await lab.create(171);
  for (const removed of [170, 171]) await lab.admin.run('DELETE', lab.path(removed));
  await command('reset', '--yes');
  const named = (await command('password', '--yes')).matchAll(/could not end .* trash .* removed CT (\d+)/g);
  expect([...named].map(([, found]) => Number(found))).toEqual([170, id]);
});

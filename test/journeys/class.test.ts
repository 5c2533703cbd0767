/** A teacher who is not an administrator runs a class of 30, from the roster file to its removal. */

import { copyFile, mkdir, readdir, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { addressOf } from '@ryokan/admin/lab/lab-cluster.ts';
import { run } from '@ryokan/server/host/process/exec.ts';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { debianSshTemplate } from '../support/images/debian-ssh-template.ts';
import { type Endpoint, SdnLab } from '../support/network/sdn-lab.ts';
import { projectRoot, ryokanProgram } from '../support/node/node.ts';
import type { TrashRow } from '../support/storage/trash.ts';

let lab: SdnLab;
let desk: Endpoint;
let before: string[];

const timeout = 900_000;
const poolid = 'school/linux';
const inLab = (path: string) => join(lab.cluster.folder, path);

async function ryokan(line: string): Promise<string> {
  const env = { ...process.env, RYOKAN_DATA: inLab('pve1') };
  return (await run(ryokanProgram(projectRoot), line.split(' '), { env, timeout })).stdout;
}

const teacher = (verb: string, rest = '') =>
  ryokan(`class ${verb} ${poolid} ${rest} --as sato@pve`.replace('  ', ' '));

async function inventory(): Promise<string[]> {
  const lists = ['access/users', 'access/groups', 'access/acl', 'pools', 'cluster/classes', 'cluster/quotas'];
  const networks = ['cluster/sdn/vnets', 'nodes/pve1/port-forwards', 'nodes/pve1/lxc'];
  const found: string[] = [];
  for (const path of [...lists, ...networks]) found.push(await ryokan(`pvesh get /${path} -o json`));
  return [...found, await lab.host('pve1').shell('ls /sys/class/net')];
}

/** Logs in from the desk with nothing but the member's line of the printed logins. */
async function ssh(member: string, command: string): Promise<string> {
  const sheet = await teacher('logins', member);
  const [password] = /\w{4}-\w{4}-\w{4}/.exec(sheet) ?? [];
  const [, target] = /ssh (-p \d+ root@[\d.]+)/.exec(sheet) ?? [];
  await writeFile(inLab('askpass'), `#!/bin/sh\necho ${password}\n`, { mode: 0o700 });
  const options =
    '-F /dev/null -o StrictHostKeyChecking=no -o UserKnownHostsFile=/dev/null -o ConnectTimeout=10';
  return desk.shell(
    `SSH_ASKPASS=${inLab('askpass')} SSH_ASKPASS_REQUIRE=force ssh ${options} ${target} '${command}'`,
  );
}

const waitForLogin = (member: string) =>
  expect
    .poll(() => ssh(member, 'grep ^ID= /etc/os-release'), { timeout: 180_000, interval: 3000 })
    .toBe('ID=debian\n');

beforeAll(async () => {
  const archive = await debianSshTemplate();
  lab = await SdnLab.start(1);
  await mkdir(inLab('pve1/storage/template/cache'), { recursive: true });
  await copyFile(archive, inLab('pve1/storage/template/cache/debian.tar.zst'));
  desk = await lab.plug('pve1', 'vmbr0', `${addressOf('pve1').replace(/\d+$/, '77')}/24`);
  await ryokan('pveum user add sato@pve');
  await ryokan(
    'class delegate school --teacher sato@pve --members 30 --guests 30 --storage local --own-networks --forward-ssh',
  );
  before = await inventory();
}, timeout);

afterAll(() => lab?.remove(), timeout);

test('the teacher imports 30 names and creates the class', { timeout }, async () => {
  const rows = Array.from({ length: 30 }, (_, index) => `s${index + 1},山田 ${index + 1}郎\r\n`);
  const roster = inLab('roster.csv');
  await writeFile(roster, ['login,name\r\n', ...rows, 'sato,佐藤\r\n'].join(''));
  await expect(teacher('preview', `--roster ${roster}`)).rejects.toMatchObject({
    stderr: expect.stringContaining("Row 32: The account 'sato@pve' already exists"),
  });
  await writeFile(roster, ['login,name\r\n', ...rows].join(''));
  const guests = '--image local:vztmpl/debian.tar.zst --guest-memory 128 --guest-disk 1';
  await teacher('create', `--roster ${roster} ${guests} --own-networks --forward-ssh --guests 1`);
  const table = JSON.parse(await teacher('show', '-o json')) as { state: string }[];
  expect(table.map(({ state }) => state)).toEqual(Array(30).fill('ready'));
});

test('two students log in from another computer, and cannot reach each other', { timeout }, async () => {
  await teacher('start', 's1 s2');
  const addresses: string[] = [];
  for (const member of ['s1', 's2']) {
    await waitForLogin(member);
    addresses.push((await ssh(member, 'touch homework; hostname -I')).split(' ')[0] ?? '');
  }
  expect(new Set(addresses).size).toBe(2);
  const probe = addresses.map(
    (address) => `timeout 5 bash -c "</dev/tcp/${address}/22" && echo open || echo closed`,
  );
  expect(await ssh('s1', probe.join('; '))).toBe('open\nclosed\n');
  expect(await ssh('s2', probe.join('; '))).toBe('closed\nopen\n');
});

test('the teacher resets one student, whose printed login stays valid', { timeout }, async () => {
  const sheet = await teacher('logins');
  await teacher('reset', 's1 --yes');
  expect(await teacher('logins')).toBe(sheet);
  await waitForLogin('s1');
  expect([await ssh('s1', 'ls'), await ssh('s2', 'ls')]).toEqual(['', 'homework\n']);
});

test('the teacher ends the class, and nothing is left', { timeout }, async () => {
  await expect(teacher('remove')).rejects.toMatchObject({
    stderr: expect.stringContaining('account s30@pve'),
  });
  await teacher('remove', '--yes');
  expect(await inventory()).toEqual(before);
  const trash = JSON.parse(await ryokan('pvesh get /cluster/trash -o json')) as TrashRow[];
  for (const { node, id } of trash.reverse()) await ryokan(`pvesh delete /nodes/${node}/trash/${id}`);
  expect(await readdir(inLab('pve1/storage/images'), { recursive: true })).toEqual([]);
});

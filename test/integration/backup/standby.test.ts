/**
 * Tests standby jobs between two paired nodes through the CLI: a VM with EFI, TPM and an encrypted disk and a container
 * are switched to the second site and back, and a VM fails over from a bucket.
 *
 * @module-tag safety
 */
import { mkdtemp, readFile, rm, stat, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import type { StandbyGuest } from '@ryokan/api/methods/backup/standby.ts';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { run } from '../../../packages/server/src/host/process/exec.ts';
import { type ContainerLab, openContainerLab } from '../../support/containers/containers.ts';
import { busyboxApplication, serve } from '../../support/images/busybox-application.ts';
import { logIn } from '../../support/node/api-session.ts';
import { killWorker } from '../../support/node/kill-worker.ts';
import { waitFor } from '../../support/node/wait.ts';
import { findWeed, startObjectStore } from '../../support/storage/object-store.ts';

const weed = await findWeed();
const [vm, ct] = [480, 481];
let main: ContainerLab;
let second: ContainerLab;
let folder: string;

const cli = async ({ node }: ContainerLab, command: string) => (await node.cli(...command.split(' '))).stdout;
const guestsAt = (site: ContainerLab, job: string) =>
  site.admin.get<StandbyGuest[]>(`/cluster/standby/${job}/guests`);
const statesAt = async (site: ContainerLab, job: string) =>
  (await guestsAt(site, job)).map(({ state }) => state);
const configAt = ({ admin, node }: ContainerLab, vmid: number) =>
  admin.get<Record<string, string>>(`${node.path}/qemu/${vmid}/config`);
const isRunning = async (site: ContainerLab, vmid: number) =>
  (await cli(site, `qm status ${vmid}`)).includes('running');

async function imageAt(site: ContainerLab, vmid: number, key: string): Promise<string> {
  const [volid] = (await configAt(site, vmid))[key]?.split(',') ?? [];
  return (await cli(site, `pvesm path ${volid}`)).trim();
}

/** `qemu-io` fails if the pattern of a `read` differs. */
const io = async (site: ContainerLab, vmid: number, key: string, command: string) =>
  run('qemu-io', ['-f', 'raw', '-c', command, await imageAt(site, vmid, key)]);

async function withFiles<T>(site: ContainerLab, work: (root: string) => Promise<T>): Promise<T> {
  const [, root = ''] = (await cli(site, `pct mount ${ct}`)).split("'");
  return work(root).finally(() => cli(site, `pct unmount ${ct}`));
}

/** Pairs the sites in one direction, and adds a job for the backups of `from`. */
async function follow(from: ContainerLab, at: ContainerLab, job: string, options = ''): Promise<void> {
  const invitation = {
    storage: 'store',
    [job === 'back' ? 'failback' : 'allow-switch']: 1,
    'without-answer': 'start',
    address: `127.0.0.1:${from.node.port}`,
  };
  const { code } = await from.admin.call<{ code: string }>(
    'POST',
    `/cluster/sites/${at.node.name}/invite`,
    invitation,
  );
  const { storages } = await at.admin.call<{ storages: string[] }>(
    'POST',
    `/cluster/sites/${from.node.name}/pair`,
    { 'pairing-code': code },
  );
  await cli(at, `standby add ${job} --source ${storages[0]} --points points --enabled 0${options}`);
}

beforeAll(async () => {
  folder = await mkdtemp('/tmp/ryokan-standby-');
  [main, second] = await Promise.all([openContainerLab('sbmain', {}), openContainerLab('sbsecond', {})]);
  const addStorages = async ({ node }: ContainerLab) => {
    const options = { type: 'dir', content: 'backup', deduplicate: 1, 'encryption-key': 'autogen' };
    for (const storage of ['store', 'points'])
      await node.addStorage({ storage, path: join(folder, node.name, storage), ...options });
  };
  await Promise.all([main, second].map(addStorages));
});
afterAll(async () => {
  await Promise.all([main?.close(), second?.close()]);
  await rm(folder, { recursive: true, force: true });
});

test('switches guests to the second site and back without loss', { timeout: 480_000 }, async () => {
  const disks = { scsi0: 'local:0.0625,format=raw', scsi1: 'local:0.008,format=luks' };
  const firmware = {
    bios: 'ovmf',
    efidisk0: 'local:1,efitype=4m,format=raw',
    tpmstate0: 'local:1,version=v2.0',
  };
  await main.admin.run('POST', `${main.node.path}/qemu`, { vmid: vm, memory: 128, ...disks, ...firmware });
  await main.admin.call('POST', `${main.node.path}/qemu/${vm}/firewall/rules`, {
    type: 'in',
    action: 'ACCEPT',
    proto: 'tcp',
    dport: 22,
  });
  await main.create(ct, { unprivileged: 1 });
  await main.admin.call('POST', '/cluster/firewall/aliases', { name: 'office', cidr: '192.0.2.0/24' });
  await main.admin.call('POST', '/cluster/firewall/groups', { group: 'web' });
  await main.admin.call('POST', '/cluster/firewall/groups/web', {
    type: 'in',
    action: 'ACCEPT',
    source: 'dc/office',
    enable: 1,
  });
  const rulesAt = ({ node }: ContainerLab, guest: string) => `${node.path}/${guest}/firewall/rules`;
  for (const guest of [`qemu/${vm}`, `lxc/${ct}`])
    await main.admin.call('POST', rulesAt(main, guest), { type: 'group', action: 'web', enable: 1 });
  for (let chunk = 0; chunk < 8; chunk++)
    await io(main, vm, 'scsi0', `write -P ${chunk + 1} ${4 * chunk}M 4M`);
  await cli(main, `qm start ${vm}`);
  await cli(main, `vzdump ${vm} ${ct} --storage store`);
  await follow(main, second, 'dr');
  await cli(second, 'standby update dr');
  expect(await statesAt(second, 'dr')).toEqual(['standby', 'standby']);
  await expect(cli(second, `qm start ${vm} --skiplock 1`)).rejects.toThrow('is the standby');
  await expect(cli(second, `pct start ${ct}`)).rejects.toThrow('is the standby');
  await expect(cli(second, 'standby failover dr')).rejects.toThrow(`still runs these guests: ${vm}`);

  await cli(main, `qm stop ${vm}`);
  await io(main, vm, 'scsi0', 'write -P 0x51 0 1M');
  await withFiles(main, (root) => writeFile(join(root, 'etc/record'), 'main'));
  expect(await cli(second, 'standby switch dr')).toContain('files: 1 written');
  // Guests that were stopped stay stopped, also if the switch is repeated.
  await cli(second, 'standby switch dr');
  expect(await isRunning(second, vm)).toBe(false);
  expect(await cli(second, `pct status ${ct}`)).toContain('stopped');
  expect(await statesAt(second, 'dr')).toEqual(['active', 'active']);
  await expect(cli(main, `qm start ${vm}`)).rejects.toThrow('another site has taken it over');
  await io(second, vm, 'scsi0', 'read -P 0x51 0 1M');
  for (const key of ['efidisk0', 'tpmstate0'])
    await run('qemu-img', ['compare', await imageAt(main, vm, key), await imageAt(second, vm, key)]);
  expect(await imageAt(second, vm, 'scsi1')).toMatch(/luks$/);
  const resolved = { source: '192.0.2.0/24' };
  expect(await second.admin.get(rulesAt(second, `qemu/${vm}`))).toMatchObject([resolved, { dport: '22' }]);
  expect(await second.admin.get(rulesAt(second, `lxc/${ct}`))).toMatchObject([resolved]);
  expect(await second.admin.get('/cluster/firewall/groups')).toEqual([]);
  await io(second, vm, 'scsi0', 'write -P 0x52 4M 1M');
  await withFiles(second, async (root) => {
    expect(await readFile(join(root, 'etc/record'), 'utf8')).toBe('main');
    expect((await stat(join(root, 'etc/group'))).uid).toBe(100_000);
    await writeFile(join(root, 'etc/record'), 'second');
  });

  await cli(second, `vzdump ${vm} ${ct} --storage store`);
  await io(second, vm, 'scsi0', 'write -P 0x54 12M 1M');
  await cli(second, `qm set ${vm} --onboot 1`);
  await cli(second, `pct start ${ct}`);
  await cli(second, 'qm create 490 --memory 32');
  await cli(second, 'vzdump 490 --storage store');
  await follow(second, main, 'back');
  const listAtMain = () => cli(main, `pvesm list ${second.node.name}-store`);
  expect((await listAtMain()).match(/backup\/\w+\/\d+/g)?.sort()).toEqual([
    `backup/ct/${ct}`,
    `backup/vm/${vm}`,
  ]);
  await cli(main, 'standby switch back');
  expect(await isRunning(main, vm)).toBe(true);
  expect(await main.inside(ct, 'cat /etc/record')).toBe('second');
  expect(await main.admin.get(rulesAt(main, `qemu/${vm}`))).toMatchObject([
    { action: 'web' },
    { dport: '22' },
  ]);
  expect(await main.admin.get(rulesAt(main, `lxc/${ct}`))).toMatchObject([{ action: 'web' }]);
  await cli(main, `qm stop ${vm}`);
  await io(main, vm, 'scsi0', 'read -P 0x52 4M 1M');
  await io(main, vm, 'scsi0', 'read -P 0x54 12M 1M');
  const points = (await guestsAt(main, 'back'))[0]?.points ?? [];
  expect(points.map(({ transferred }) => transferred / 1024 ** 2)).toEqual([4, 4]);
  await expect(cli(second, `qm start ${vm}`)).rejects.toThrow('another site has taken it over');

  // The main site has lost its access to the second site, and the first job protects the guests again.
  await expect(listAtMain()).rejects.toThrow('is not shared');
  await cli(main, 'standby switch back --start 0');
  await cli(main, 'standby remove back');
  // The originals were released, so no protected backup is left of the failback.
  const left = await main.admin.get<{ protected?: number }[]>(`${main.node.path}/storage/points/content`);
  expect(left.map((backup) => Boolean(backup.protected))).toEqual([false, false]);
  await cli(main, `pvesm remove ${second.node.name}-store`);
  await io(main, vm, 'scsi0', 'write -P 0x53 8M 1M');
  await cli(main, `vzdump ${vm} --storage store`);
  await cli(second, `standby update dr --guests ${vm}`);
  expect(await statesAt(second, 'dr')).toEqual(['standby', 'original']);
  await io(second, vm, 'scsi0', 'read -P 0x53 8M 1M');
});

test('locks a guest at the main site before the failover has reached it', {
  timeout: 180_000,
}, async () => {
  const [first, late] = [483, 484];
  await cli(main, `qm create ${first} --memory 32 --startup order=1,up=8`);
  await cli(main, `qm create ${late} --memory 32 --startup order=2`);
  await cli(main, `vzdump ${first} ${late} --storage store`);
  await follow(main, second, 'slow', ` --vmid ${first},${late}`);
  await cli(second, 'standby update slow');
  const failover = cli(second, 'standby failover slow');
  await waitFor(async () => (await statesAt(second, 'slow')).includes('active'), {
    timeout: 60,
    what: 'the first guest',
  });
  await expect(cli(main, `qm start ${late}`)).rejects.toThrow('another site has taken it over');
  await failover;
  expect(await statesAt(second, 'slow')).toEqual(['active', 'active']);
});

test('refuses a failover, switch or unlock to a user who may not start the guest', async () => {
  const vmid = 486;
  await cli(main, `qm create ${vmid} --memory 32`);
  await cli(main, `vzdump ${vmid} --storage store`);
  await follow(main, second, 'limited', ` --vmid ${vmid}`);
  await cli(second, 'standby update limited');
  const [userid, password] = ['operator@pve', 'a-long-password'];
  const { admin, node } = second;
  await admin.call('POST', '/access/users', { userid, password });
  await admin.call('POST', '/access/roles', {
    roleid: 'Jobs',
    privs: 'Sys.Modify,VM.Allocate,Datastore.Allocate',
  });
  await admin.call('PUT', '/access/acl', { path: '/', roles: 'Jobs', users: userid });
  const operator = await logIn(node.url, userid, password);
  onTestFinished(() => operator.close());
  for (const [path, params] of [
    ['standby/limited/failover', {}],
    ['standby/limited/switch', { guests: vmid }],
    ['standby-unlock', { vmid }],
  ] as const)
    await expect(operator.call('POST', `${node.path}/${path}`, params), path).rejects.toThrow('VM.PowerMgmt');
  await admin.call('PUT', '/access/acl', { path: `/vms/${vmid}`, roles: 'PVEVMUser', users: userid });
  await expect(operator.call('POST', `${node.path}/standby/limited/switch`)).rejects.toThrow('VM.PowerMgmt');
  await operator.run('POST', `${node.path}/standby/limited/failover`, { start: 0 });
  expect(await statesAt(second, 'limited')).toEqual(['active']);
}, 180_000);

test('rehearses an application and fails it over with its settings and its volume', {
  timeout: 180_000,
}, async () => {
  const app = 485;
  const ostemplate = await busyboxApplication(
    main,
    'one',
    `echo "$V $A $B $(id -u) $PWD" $(ls /data); ${serve}`,
  );
  await main.create(app, {
    ostemplate,
    unprivileged: 1,
    env: 'A=2\0B=x y',
    mp0: 'local:0.03,mp=/data,backup=1',
  });
  await follow(main, second, 'app', ` --vmid ${app}`);
  await cli(main, `pct start ${app}`);
  const output = await cli(main, `logs ${app}`);
  expect(output).toContain('one 2 x y 33');
  await cli(main, `pct stop ${app}`);
  for (const memory of [128, 192]) {
    await main.set(app, { memory });
    await cli(main, `vzdump ${app} --storage store`);
    await cli(second, 'standby update app');
  }
  expect(await guestsAt(second, 'app')).toMatchObject([{ state: 'standby', omitted: [] }]);
  expect(await cli(second, 'standby rehearse app')).toContain('1 of 1 guests were up');
  await cli(second, 'standby failover app');
  expect(await cli(second, `logs ${app}`)).toBe(output);
});

test.skipIf(!weed)(
  'fails over from a bucket that is lost during an update',
  { timeout: 240_000 },
  async () => {
    const vmid = 482;
    const service = await startObjectStore(weed ?? '');
    onTestFinished(() => service.stop());
    const { endpoint, bucket, accessKey: username, secretKey: password } = service.bucket;
    for (const { admin } of [main, second])
      await admin.call('POST', '/storage', {
        storage: 'bucket',
        type: 's3',
        endpoint,
        bucket,
        username,
        password,
      });
    await main.admin.run('POST', `${main.node.path}/qemu`, {
      vmid,
      memory: 64,
      scsi0: 'local:0.0625,format=raw',
    });
    const backUp = async (first: number) => {
      for (const chunk of [0, 1, 2])
        await io(main, vmid, 'scsi0', `write -P ${first + chunk} ${4 * chunk}M 4M`);
      await cli(main, `vzdump ${vmid} --storage bucket`);
    };
    await backUp(0x61);
    await cli(second, 'standby add s3 --source bucket --points points --schedule *:*:0/5');
    await waitFor(async () => (await statesAt(second, 's3')).join() === 'standby', {
      timeout: 90,
      what: 'the scheduled update',
    });
    await cli(second, 'standby set s3 --enabled 0 --bwlimit 16');
    await backUp(0x71);
    const upid = await second.admin.call<string>('POST', `${second.node.path}/standby/s3/update`);
    const copies = join(folder, second.node.name, 'points');
    const isCopying = async () =>
      (await run('find', [copies, '-path', `*/vm/${vmid}/*`, '-name', 'qemu-server.conf.blob'])).stdout
        .trim()
        .split('\n').length === 2;
    await waitFor(isCopying, { timeout: 60, what: 'the second copy' });
    await service.stop();
    await second.node.cli('standby', 'failover', 's3', '--time', '2099-01-31 03:00');
    expect(await isRunning(second, vmid)).toBe(true);
    await killWorker(upid);
    await cli(second, `qm stop ${vmid}`);
    await io(second, vmid, 'scsi0', 'read -P 0x63 8M 4M');
  },
);

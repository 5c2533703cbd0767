/**
 * The main site is cut off, returns and pauses its guests. Then it burns and is reinstalled, and one command brings the
 * guests back with their newest records, their pool and their forwarded port.
 *
 * @module-tag safety
 */
import { readFile, rm, writeFile } from 'node:fs/promises';
import { LabNode } from '@ryokan/admin/lab/lab-cluster.ts';
import type { StandbyGuest } from '@ryokan/api/methods/backup/standby.ts';
import type { Rehearsal } from '@ryokan/api/methods/backup/standby-rehearsal.ts';
import { run } from '@ryokan/server/host/process/exec.ts';
import { expect, onTestFinished, test } from 'vitest';
import { newLabFolder } from '../support/cluster/lab-folder.ts';
import { writeBusyboxTemplate } from '../support/images/busybox-template.ts';
import { projectRoot, ryokanProgram } from '../support/node/node.ts';

const [vm, ct, unshared] = [100, 101, 102];
const folder = newLabFolder();
const timeout = 240_000;
const polling = { timeout: 60_000, interval: 1000 };
const [main, second] = [new LabNode('pve1', folder), new LabNode('site2', folder)];

const lab = (line: string) =>
  run(ryokanProgram(projectRoot), ['lab', ...line.split(' '), '--data', folder], { timeout });
const cli = (node: LabNode, line: string) => node.cli(line.split(' '), undefined, timeout);
const json = async <T>(node: LabNode, line: string): Promise<T> =>
  JSON.parse(await cli(node, `${line} --output-format json`));
const inside = ({ ownNetwork, data }: LabNode, script: string) =>
  ownNetwork.run(
    ryokanProgram(projectRoot),
    ['pct', 'exec', `${ct}`, '--data', data, '--', 'sh', '-c', script],
    timeout,
  );
const statuses = async (node: LabNode) =>
  (await json<{ status: string }[]>(node, 'list')).map(({ status }) => status);
const standbys = () => json<StandbyGuest[]>(second, 'standby guests dr');

async function diskOf(node: LabNode, vmid: number): Promise<string> {
  const volid = /^scsi0: ([^,\n]+)/m.exec(await cli(node, `qm config ${vmid}`))?.[1];
  return (await cli(node, `pvesm path ${volid}`)).trim();
}

async function expectMemberships(node: LabNode): Promise<void> {
  const guests = await json<{ type: string; pool?: string }[]>(node, 'list');
  expect(guests.find(({ type }) => type === 'lxc')).toMatchObject({ vmid: ct, pool: 'shop/web' });
  expect(await cli(node, 'port-forward list')).toContain('2280');
}

test('brings the guests back to a reinstalled main site with one command', async () => {
  await lab('up --nodes 1 --second-site');
  onTestFinished(async () => void (await lab('down')), timeout);
  const natBridge = 'nat-bridge create --iface vmbr1 --cidr 10.10.10.1/24';
  for (const node of [main, second]) {
    await cli(
      node,
      `pvesm add dir vault --path ${folder}/${node.name}-vault --content backup --deduplicate 1`,
    );
    await cli(node, natBridge);
  }
  await writeBusyboxTemplate((await cli(main, 'pvesm path lab-shared:vztmpl/busybox.tar.gz')).trim());
  for (const pool of ['shop', 'shop/web']) await cli(main, `pveum pool add ${pool}`);
  await cli(main, `qm create ${vm} --memory 32 --scsi0 local:0.008,format=raw`);
  await cli(main, `qm create ${unshared} --memory 32`);
  await cli(
    main,
    `pct create ${ct} lab-shared:vztmpl/busybox.tar.gz --ostype unmanaged --unprivileged 1 --rootfs local:0.05 --mp0 local:0.03,mp=/data --net0 name=eth0,bridge=vmbr1 --onboot 1 --pool shop/web --start 1`,
  );
  await cli(main, `port-forward add ${ct} 80 --port 2280`);
  for (const vmid of [vm, unshared]) await cli(main, `qm start ${vmid}`);

  // The second site gets two recovery points, keeps the VM under another VMID, and rehearses the earlier point.
  const invitation = await json<{ code: string }>(
    main,
    'site invite second --storage vault --without-answer wait',
  );
  await cli(second, `site pair main ${invitation.code}`);
  await cli(
    second,
    `standby add dr --source main-vault --points vault --schedule yearly --vmid-map ${vm}=200`,
  );
  for (const record of ['one', 'two']) {
    await inside(main, `echo ${record} >> /data/records`);
    await cli(main, `vzdump ${vm} ${ct} --storage vault`);
    await cli(second, 'standby update dr');
  }
  expect(await cli(second, 'list')).toMatch(/stopped \(standby\)/);
  const earlier = (await standbys())[0]?.points[1];
  await cli(second, `standby rehearse dr --guests ${ct} --time ${earlier?.time}`);
  expect(await json<Rehearsal[]>(second, 'standby rehearsals dr')).toMatchObject([
    { until: earlier?.time, guests: [{ state: 'up', point: earlier?.volid }] },
  ]);

  // The main site returns from a broken link, and pauses only the guests that have failed over.
  await lab('cut pve1');
  await cli(second, 'standby failover dr');
  await expectMemberships(second);
  await lab('heal pve1');
  await expect.poll(() => statuses(main), polling).toEqual(['paused', 'paused', 'running']);
  expect(await cli(main, 'list')).toMatch(/paused \(locked original\)/);
  for (const command of [`qm resume ${vm}`, `pct resume ${ct}`])
    await expect(cli(main, command)).rejects.toThrow('another site has taken it over');

  // The fire takes the node with its disks and its backups. The second site keeps working, and makes no backup.
  await lab('kill pve1');
  for (const path of [main.data, `${folder}/pve1-vault`]) await rm(path, { recursive: true });
  await inside(second, 'echo three >> /data/records');
  await cli(second, 'qm stop 200');
  await writeFile(await diskOf(second, 200), 'newest record', { flag: 'r+' });
  await main.start();
  await cli(main, natBridge);

  const { code } = await json<{ code: string }>(second, 'site invite main --failback 1');
  const log = await cli(main, `standby failback second ${code}`);
  expect(log).not.toContain('WARN');
  expect(await inside(main, 'cat /data/records')).toBe('one\ntwo\nthree\n');
  expect((await readFile(await diskOf(main, vm))).toString('latin1', 0, 13)).toBe('newest record');
  await expectMemberships(main);
  expect(await statuses(second)).toEqual(['stopped', 'stopped']);

  // Nothing is left over, and the command can be repeated.
  expect(await json(main, 'standby list')).toEqual([]);
  expect(await cli(main, 'pvesm status')).not.toContain('second-');
  expect(await json(main, 'pvesh get /nodes/pve1/storage/local/content --content backup')).toEqual([]);
  expect(await cli(main, `standby failback second ${code}`)).toContain('no guest is left');

  // The second site follows the new installation.
  await cli(main, 'pvesm set local --deduplicate 1');
  await cli(main, `vzdump ${vm} ${ct} --storage local`);
  await cli(second, 'standby update dr');
  expect((await standbys()).map(({ state }) => state)).toEqual(['standby', 'standby']);
  const backups = await json<{ notes?: string; protected?: number }[]>(
    second,
    'pvesh get /nodes/site2/storage/vault/content',
  );
  expect(backups.filter((backup) => backup.protected && backup.notes?.includes('original'))).toEqual([]);
}, 900_000);

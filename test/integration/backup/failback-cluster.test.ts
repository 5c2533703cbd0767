/**
 * A failback to a cluster whose originals are paused on two nodes. It is canceled once and then repeated.
 *
 * @module-tag safety
 */
import { LabNode } from '@ryokan/admin/lab/lab-cluster.ts';
import { run } from '@ryokan/server/host/process/exec.ts';
import { expect, onTestFinished, test } from 'vitest';
import { newLabFolder } from '../../support/cluster/lab-folder.ts';
import { writeBusyboxTemplate } from '../../support/images/busybox-template.ts';
import { projectRoot, ryokanProgram } from '../../support/node/node.ts';

const folder = newLabFolder();
const timeout = 300_000;
const polling = { timeout: 90_000, interval: 500 };
const [first, other, second] = ['pve1', 'pve2', 'site2'].map((name) => new LabNode(name, folder)) as [
  LabNode,
  LabNode,
  LabNode,
];

const lab = (line: string) =>
  run(ryokanProgram(projectRoot), ['lab', ...line.split(' '), '--data', folder], { timeout });
const cli = (node: LabNode, line: string) => node.cli(line.split(' '), undefined, timeout);
const json = async (node: LabNode, line: string) =>
  JSON.parse(await cli(node, `${line} --output-format json`));
const inside = ({ ownNetwork, data }: LabNode, script: string) =>
  ownNetwork.run(
    ryokanProgram(projectRoot),
    ['pct', 'exec', '101', '--data', data, '--', 'sh', '-c', script],
    timeout,
  );

test('returns each guest to its node, and keeps a volume that never left it', async () => {
  onTestFinished(async () => void (await lab('down')), 120_000);
  await lab('up --nodes 2 --second-site');
  await cli(first, `pvesm add dir vault --path ${folder}/vault --content backup --deduplicate 1 --shared 1`);
  await cli(second, `pvesm add dir points --path ${folder}/points --content backup --deduplicate 1`);
  await writeBusyboxTemplate((await cli(first, 'pvesm path lab-shared:vztmpl/busybox.tar.gz')).trim());
  await cli(first, 'qm create 100 --memory 32 --scsi0 local:0.008,format=raw --start 1');
  await cli(
    other,
    'pct create 101 lab-shared:vztmpl/busybox.tar.gz --ostype unmanaged --unprivileged 1 --rootfs local:0.05 --mp0 local:0.03,mp=/data,backup=0 --start 1',
  );
  await inside(other, 'echo original > /data/record; sync');
  await cli(first, 'vzdump 100 --storage vault');
  await cli(other, 'vzdump 101 --storage vault');
  const invitation = await json(first, 'site invite second --storage vault --without-answer wait');
  await cli(second, `site pair main ${invitation.code}`);
  await cli(second, 'standby add dr --source main-vault --points points --schedule yearly');
  await cli(second, 'standby update dr');

  await cli(second, 'standby failover dr --force 1 --start 0');
  await expect
    .poll(() => json(first, 'list'), polling)
    .toMatchObject([{ status: 'paused' }, { status: 'paused' }]);
  const volume = /^mp0: ([^,]+)/m.exec(await cli(second, 'pct config 101'))?.[1];
  await cli(second, `pct set 101 --mp0 ${volume},mp=/data,backup=1`);
  await cli(second, 'pct start 101');
  await inside(second, 'echo second > /record; echo second > /data/record');

  const { code } = await json(second, 'site invite main --failback 1');
  const canceled = cli(first, `standby failback second ${code}`).then(
    () => 'complete',
    () => 'canceled',
  );
  await expect.poll(() => json(first, 'list'), polling).toMatchObject([{ standby: 'copy' }, {}]);
  const [{ upid }] = await json(
    first,
    'pvesh get /nodes/pve1/tasks --source active --typefilter standbyfailback',
  );
  await cli(first, `pvesh delete /nodes/pve1/tasks/${upid}`);
  expect(await canceled).toBe('canceled');

  expect(await cli(first, `standby failback second ${code}`)).toContain('keeps its own volume');
  const guests: { node: string; standby?: string }[] = await json(first, 'list');
  expect(guests.map(({ node, standby }) => standby ?? node)).toEqual(['pve1', 'pve2']);
  expect(await inside(other, 'cat /record /data/record')).toBe('second\noriginal\n');
  expect(await cli(other, 'pct config 101')).toContain('unused0');
  expect(await json(first, 'standby list')).toEqual([]);
  expect(await json(first, 'pvesh get /nodes/pve1/storage/vault/content')).toHaveLength(4);
}, 900_000);

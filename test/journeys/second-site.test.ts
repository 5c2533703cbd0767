/**
 * Follows a VM and a container that write numbered records through the life of a second site, 100 ms away: a rehearsal,
 * the loss of the main site during an update, the failover, the return of that site and the failback.
 *
 * @module-tag safety
 */
import { join } from 'node:path';
import { LabNode } from '@ryokan/admin/lab/lab-cluster.ts';
import type { StandbyGuest } from '@ryokan/api/methods/backup/standby.ts';
import type { Rehearsal } from '@ryokan/api/methods/backup/standby-rehearsal.ts';
import { run } from '@ryokan/server/host/process/exec.ts';
import { expect, onTestFinished, test, vi } from 'vitest';
import { newLabFolder } from '../support/cluster/lab-folder.ts';
import { writeBusyboxTemplate } from '../support/images/busybox-template.ts';
import { projectRoot, ryokanProgram } from '../support/node/node.ts';
import { sleep } from '../support/node/wait.ts';
import { installRecordGuest, readRecords } from '../support/vm/record-guest.ts';

const [vm, ct] = [100, 101];
const folder = newLabFolder();
const timeout = 240_000;
const eventually = <T>(check: () => Promise<T>) => vi.waitFor(check, { timeout: 60_000, interval: 500 });
const lab = (line: string) =>
  run(ryokanProgram(projectRoot), ['lab', ...line.split(' '), '--data', folder], { timeout });

/** Like the record guest, the container continues after its last record, and writes a new ID after each boot. */
const recordWriter = `touch /records
(n=$(wc -l < /records); boot=$(cat /proc/sys/kernel/random/uuid)
while :; do n=$((n + 1)); echo "$n $boot" >> /records; sleep 0.25; done) &
`;

/** Each record is `NUMBER BOOT`. */
type Records = Readonly<Record<'vm' | 'ct', readonly string[]>>;

class Site {
  /** The files are read without the node, so that they can be checked while it is off. */
  private readonly paths = new Map<number, string>();

  constructor(readonly node: string) {}

  async cli(line: string): Promise<string> {
    const env = { ...process.env, RYOKAN_DATA: join(folder, this.node) };
    return (await run(join(projectRoot, 'ryokan'), line.split(' '), { env, timeout })).stdout;
  }

  /** Attaching to a container works only on the machine of its node. */
  exec(vmid: number, line: string): Promise<string> {
    const { ownNetwork, data } = new LabNode(this.node, folder);
    const args = ['pct', 'exec', String(vmid), '--data', data, '--', ...line.split(' ')];
    return ownNetwork.run(ryokanProgram(projectRoot), args, timeout);
  }

  async json<T>(line: string): Promise<T> {
    return JSON.parse(await this.cli(`${line} --output-format json`));
  }

  async locate(command: 'qm' | 'pct', vmid: number): Promise<string> {
    const volid = /^(?:virtio0|rootfs): ([^,\n]+)/m.exec(await this.cli(`${command} config ${vmid}`))?.[1];
    const path = (await this.cli(`pvesm path ${volid}`)).trim();
    this.paths.set(vmid, path);
    return path;
  }

  async locateGuests(): Promise<void> {
    await this.locate('qm', vm);
    await this.locate('pct', ct);
  }

  async records(): Promise<Records> {
    return { vm: await vmRecords(this.paths.get(vm) ?? ''), ct: await this.containerRecords(ct) };
  }

  /** Reads a stopped container from its image, once the kernel has released it. */
  async containerRecords(vmid: number): Promise<string[]> {
    const image = this.paths.get(vmid) ?? '';
    const text = await eventually(async () =>
      (await run('losetup', ['--associated', image])).stdout === ''
        ? (await run('debugfs', ['-R', 'cat /records', image])).stdout
        : this.exec(vmid, 'cat /records'),
    );
    const lines = text.split('\n').slice(0, -1);
    expect(lines.map((line) => Number.parseInt(line, 10))).toEqual(lines.map((_, index) => index + 1));
    return lines;
  }

  /** Returns the records once both guests have written more of them. */
  async laterRecords(): Promise<Records> {
    const before = await this.records();
    return eventually(async () => {
      const now = await this.records();
      for (const guest of ['vm', 'ct'] as const)
        expect(now[guest].length, guest).toBeGreaterThan(before[guest].length + 2);
      return now;
    });
  }

  async states(job: string): Promise<string[]> {
    return (await this.json<StandbyGuest[]>(`standby guests ${job}`)).map(({ state }) => state);
  }

  async expectLocked(reason: RegExp): Promise<void> {
    await expect(this.cli(`qm start ${vm}`)).rejects.toThrow(reason);
    await expect(this.cli(`pct start ${ct}`)).rejects.toThrow(reason);
  }

  /** Lets `other` read the backups of this site, and returns the name of the storage there. */
  async shareWith(other: Site): Promise<string | undefined> {
    const { code } = await this.json<{ code: string }>(
      `site invite ${other.node} --storage backups --without-answer wait --allow-switch 1`,
    );
    return (await other.json<{ storages: string[] }>(`site pair ${this.node} ${code}`)).storages[0];
  }
}

const vmRecords = async (image: string) =>
  (await readRecords(image)).map(({ number, boot }) => `${number} ${boot}`);

function expectContinuation(later: Records, earlier: Records): void {
  expect({ vm: later.vm.slice(0, earlier.vm.length), ct: later.ct.slice(0, earlier.ct.length) }).toEqual(
    earlier,
  );
}

test('loses only the records since the last received backup in a failover, and none in the failback', async () => {
  const [main, second] = [new Site('pve1'), new Site('site2')];
  await lab('up --nodes 1 --second-site --delay 100');
  onTestFinished(async () => void (await lab('down')), timeout);
  for (const site of [main, second])
    for (const name of ['backups', 'points'])
      await site.cli(
        `pvesm add dir ${name} --path ${folder}/${site.node}-${name} --content backup --deduplicate 1`,
      );

  // The main site runs both guests and backs them up.
  await writeBusyboxTemplate(
    (await main.cli('pvesm path lab-shared:vztmpl/busybox.tar.gz')).trim(),
    recordWriter,
  );
  await main.cli(
    `qm create ${vm} --memory 32 --virtio0 local:0.008,format=raw --net0 virtio,bridge=vmbr0 --boot order=virtio0 --onboot 1 --startup order=2`,
  );
  await installRecordGuest(await main.locate('qm', vm), 4);
  await main.cli(
    `pct create ${ct} lab-shared:vztmpl/busybox.tar.gz --ostype unmanaged --unprivileged 1 --rootfs local:0.12 --net0 name=eth0,bridge=vmbr0 --onboot 1 --startup order=1`,
  );
  await main.cli(`qm start ${vm}`);
  await main.cli(`pct start ${ct}`);
  await main.locateGuests();
  const beforeFirstBackup = await main.laterRecords();
  await main.cli(`vzdump ${vm} ${ct} --storage backups`);

  // The second site builds its standbys.
  await second.cli(
    `standby add dr --source ${await main.shareWith(second)} --points points --schedule yearly`,
  );
  await second.cli('standby update dr');
  expect(await second.states('dr')).toEqual(['standby', 'standby']);
  await second.locateGuests();
  const firstPoint = await second.records();
  expectContinuation(firstPoint, beforeFirstBackup);
  expectContinuation(await main.records(), firstPoint);
  await second.expectLocked(/is the standby of/);
  await expect(second.cli('standby failover dr')).rejects.toThrow('still runs');

  // In the rehearsal, the copies continue from the recovery point, and the standbys stay as they are.
  const rehearsal = second.cli('standby rehearse dr --timeout 10 --hold 5').catch(String);
  const report = await eventually(async () => {
    const [newest] = await second.json<Rehearsal[]>('standby rehearsals dr');
    if (!newest) throw new Error('no report yet');
    return newest;
  });
  // The record guest has no way to report that it is up.
  expect(report.guests).toMatchObject([
    { vmid: ct, state: 'up' },
    { vmid: vm, state: 'running' },
  ]);
  const [ctCopy = 0, vmCopy = 0] = report.guests.map(({ copy }) => copy);
  await second.locate('pct', ctCopy);
  const rehearsed = await second.containerRecords(ctCopy);
  expect(rehearsed.length).toBeGreaterThan(firstPoint.ct.length);
  expect(rehearsed.slice(0, firstPoint.ct.length)).toEqual(firstPoint.ct);
  expect(
    (await second.json<{ diskwrite: number }>(`pvesh get /nodes/site2/qemu/${vmCopy}/status/current`))
      .diskwrite,
  ).toBeGreaterThan(0);
  await second.cli(`pvesh delete /nodes/site2/tasks/${report.upid}`);
  await rehearsal;
  await eventually(async () =>
    expect(await second.json('pvesh get /cluster/resources --type vm')).toHaveLength(2),
  );
  expect(await second.records()).toEqual(firstPoint);

  // The main site loses its power after the VM's next backup has arrived, and while the container's is on its way.
  await main.exec(ct, 'dd if=/dev/urandom of=/ballast bs=1M count=48');
  const beforeSecondBackup = await main.laterRecords();
  await main.cli(`vzdump ${vm} ${ct} --storage backups`);
  await second.cli('standby set dr --bwlimit 1024');
  const update = second.cli('standby update dr').then(() => 'complete', String);
  await eventually(async () => {
    const [first] = await second.json<StandbyGuest[]>('standby guests dr');
    expect(first?.points.map(({ volid }) => volid)).toEqual([first?.point, expect.any(String)]);
  });
  await sleep(3000);
  await main.laterRecords();
  await lab('kill pve1');
  const atLoss = await main.records();
  const secondPoint = await second.records();
  expectContinuation(secondPoint, { vm: beforeSecondBackup.vm, ct: firstPoint.ct });
  expectContinuation(atLoss, secondPoint);
  expect(secondPoint.ct).toEqual(firstPoint.ct);

  // The failover does not wait for the update.
  await second.cli('standby failover dr');
  expect(await second.states('dr')).toEqual(['active', 'active']);
  await second.locateGuests();
  expectContinuation(await second.laterRecords(), secondPoint);
  expect(await second.exec(ct, 'ls /')).not.toContain('ballast');

  // The main site returns, learns of the failover and starts nothing. The update must not touch the active guests.
  await lab('start pve1');
  await eventually(async () =>
    expect(await main.json('pvesh get /cluster/resources --type vm')).toMatchObject([
      { standby: 'original', status: 'stopped' },
      { standby: 'original', status: 'stopped' },
    ]),
  );
  await main.expectLocked(/another site has taken it over/);
  const afterFailover = await second.laterRecords();
  await second.cli('standby set dr --delete bwlimit');
  await update;
  await second.cli('standby update dr');
  expectContinuation(await second.laterRecords(), afterFailover);
  expect(await main.records()).toEqual(atLoss);

  // One command brings the guests back.
  const { code } = await second.json<{ code: string }>('site invite pve1 --failback 1');
  await main.cli(`standby failback site2 ${code} --points points`);
  await second.expectLocked(/another site has taken it over/);
  expect(await main.json('standby list')).toEqual([]);
  const atSwitch = await second.records();
  expectContinuation(atSwitch, afterFailover);
  await main.locateGuests();
  expectContinuation(await main.laterRecords(), atSwitch);
  expect(await second.records()).toEqual(atSwitch);

  // The records that never reached the second site are kept in a backup.
  const backups = await main.json<{ volid: string; notes?: string }[]>(
    'pvesh get /nodes/pve1/storage/points/content',
  );
  expect(backups.map(({ notes }) => notes)).toEqual(Array(2).fill(expect.stringContaining('original')));
  const keptOf = (kind: string) =>
    backups.find(({ volid, notes }) => volid.includes(`/${kind}/`) && notes?.includes('original'))?.volid;
  await main.cli(`qmrestore ${keptOf('vm')} 200 --unique 1`);
  await main.cli(`pct restore 201 ${keptOf('ct')} --unique 1`);
  expect(await vmRecords(await main.locate('qm', 200))).toEqual(atLoss.vm);
  await main.locate('pct', 201);
  expect(await main.containerRecords(201)).toEqual(atLoss.ct);

  // The second site is ready again.
  const beforeLastBackup = await main.records();
  await main.cli(`vzdump ${vm} ${ct} --storage backups`);
  await second.cli('standby update dr');
  expect(await second.states('dr')).toEqual(['standby', 'standby']);
  await second.locateGuests();
  expectContinuation(await second.records(), beforeLastBackup);
}, 900_000);

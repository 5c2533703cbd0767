/** The three-node cluster under test, with its storages and guests. */
import {
  appendFileSync,
  chmodSync,
  mkdirSync,
  mkdtempSync,
  rmSync,
  truncateSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { LabCluster } from '@ryokan/admin/lab/lab-cluster.ts';
import { run } from '../../../packages/server/src/host/process/exec.ts';
import { ensureSystemUsers } from '../../../packages/server/src/host/process/users.ts';
import { writeBusyboxTemplate } from '../../support/images/busybox-template.ts';
import { sleep } from '../../support/node/wait.ts';
import { installRecordGuest, reportTo } from '../../support/vm/record-guest.ts';
import { commandOf, containerWriter, type GuestPlan, guests, serviceOf } from './guests.ts';
import { Host } from './host.ts';
import { Observer } from './observer.ts';

/** The BIOS polls while it writes, so a VM that writes at every tick needs a tenth of a core. */
const ticksPerRecord = 3;
/** Holds the records of 90 minutes. */
const diskBytes = 16 * 1024 ** 2;

export interface ReplicationJob {
  readonly id: string;
  readonly guest: number;
  readonly target: string;
  readonly last_sync?: number;
  readonly pid?: number;
}

export class Site {
  readonly folder = mkdtempSync(join(tmpdir(), 'ryi-'));
  readonly lab = new LabCluster(join(this.folder, 'lab'));
  readonly hosts = this.lab.nodes.map((node) => new Host(node, this.lab.folder, this.folder));
  readonly observer = new Observer(this.hosts, this.folder);

  /** Builds the cluster from nodes that run `checkout`. With `hasOwnDisks`, their system disks can be killed. */
  async create(checkout: string, hasOwnDisks: boolean): Promise<void> {
    await this.#createFolders();
    await ensureSystemUsers();
    await this.lab.startNetwork();
    for (const host of this.hosts) {
      host.checkout = checkout;
      await host.install();
      if (hasOwnDisks) await host.disk.install();
    }
    await Promise.all(this.hosts.map((host) => host.boot()));
    await this.lab.join();
    const first = this.host('pve1');
    const token = await first.cli(
      ...['pveum', 'user', 'token', 'add', 'admin@pve', 'test', '--privsep', '0', '--output-format', 'json'],
    );
    for (const host of this.hosts) host.connect(`admin@pve!test=${JSON.parse(token).value}`);
    for (const name of ['shared', 'shared2']) {
      const options = ['--path', join(this.folder, name), '--content', 'images,rootdir,backup,vztmpl'];
      await first.cli('pvesm', 'add', 'dir', name, '--shared', '1', ...options);
    }
    await first.cli(
      'pvesm',
      'add',
      'btrfs',
      'pool',
      '--path',
      join(this.folder, 'pool'),
      '--content',
      'rootdir',
    );
    await Promise.all(guests.map((guest, index) => this.createGuest(guest, this.hosts[index % 3] as Host)));
  }

  async remove(): Promise<void> {
    this.observer.stop();
    for (const host of this.hosts) host.close();
    await Promise.allSettled(this.hosts.map(({ disk }) => disk.remove()));
    await this.lab.remove();
    await run('umount', ['--lazy', join(this.folder, 'pools')], { okCodes: [0, 32] });
    rmSync(this.folder, { recursive: true, force: true });
  }

  /** The short default deadline keeps failovers short, so that more rounds fit. It applies to the node of the shared container. */
  async setHaOptions({ resetDeadline = 9, replicaWait = 0 }, host = this.host('pve1')): Promise<void> {
    const options = `reset-deadline=${resetDeadline},replica-wait=${replicaWait}`;
    await host.cli('pvesh', 'set', '/cluster/options', '--ha', options);
    await sleep(5000);
  }

  host(name: string): Host {
    const found = this.hosts.find((host) => host.name === name);
    if (!found) throw new Error(`there is no node '${name}'`);
    return found;
  }

  others(host: Host): Host[] {
    return this.hosts.filter((other) => other !== host);
  }

  /** The node on which the guest's process runs. */
  hostOf(guest: GuestPlan): Host {
    const instance = this.observer.instancesOf(guest).at(-1);
    if (!instance) throw new Error(`guest ${guest.vmid} does not run`);
    return this.host(instance.node);
  }

  guestsOn({ name }: Host): GuestPlan[] {
    return guests.filter((guest) => this.observer.instancesOf(guest).some(({ node }) => node === name));
  }

  async jobsOf(guest: GuestPlan, host: Host): Promise<ReplicationJob[]> {
    const jobs = await host.get<ReplicationJob[]>(`/nodes/${host.name}/replication`);
    return jobs.filter((job) => job.guest === guest.vmid);
  }

  async createGuest(guest: GuestPlan, host: Host): Promise<void> {
    const id = String(guest.vmid);
    const options = guest.type === 'qemu' ? this.#vmOptions(guest) : containerOptions(guest);
    await host.cli(commandOf(guest), 'create', id, ...options, '--onboot', '1', '--start', '1');
    for (const [index, target] of this.others(host).slice(0, guest.replicas).entries())
      await host.cli('pvesr', 'create-local-job', `${id}-${index}`, target.name, '--schedule', '*/5');
    if (guest.isHa) await host.cli('ha-manager', 'add', serviceOf(guest));
  }

  #vmOptions(guest: GuestPlan): string[] {
    const reports = this.observer.reportsOf(guest);
    appendFileSync(reports, '');
    chmodSync(reports, 0o666);
    const disk = `${guest.storage}:0,import-from=${join(this.folder, 'guest.img')},format=raw`;
    return ['--memory', '32', '--virtio0', disk, '--boot', 'order=virtio0', '--args', reportTo(reports)];
  }

  async #createFolders(): Promise<void> {
    const path = (name: string) => join(this.folder, name);
    chmodSync(this.folder, 0o755);
    for (const name of ['lab', 'pool', 'pools', 'shared/template/cache', 'shared2'])
      mkdirSync(path(name), { recursive: true, mode: 0o755 });
    for (const [name, bytes] of [['guest.img', diskBytes] as const, ['pools.img', 2 * 1024 ** 3] as const]) {
      writeFileSync(path(name), '');
      truncateSync(path(name), bytes);
    }
    await installRecordGuest(path('guest.img'), ticksPerRecord);
    await writeBusyboxTemplate(path('shared/template/cache/records.tar.gz'), containerWriter);
    await run('mkfs.btrfs', ['-q', path('pools.img')]);
    await run('mount', ['-o', 'loop', path('pools.img'), path('pools')]);
  }
}

/** The size 0 makes a btrfs subvolume, whose files the observer can read without mounting anything. */
const containerOptions = ({ storage }: GuestPlan): string[] => [
  'shared:vztmpl/records.tar.gz',
  ...['--rootfs', `${storage}:${storage === 'pool' ? 0 : 0.03}`],
  ...['--unprivileged', '1', '--memory', '32'],
];

/**
 * A running VM for snapshot tests. One of its two disks uses internal snapshots and the other uses a volume
 * chain. Also checks the invariants that must hold after any failure: the config, the images and QEMU agree,
 * and nothing has leaked.
 */
import { chmod, copyFile, mkdir, mkdtemp, readdir, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { expect } from 'vitest';
import { run } from '../../../packages/server/src/host/process/exec.ts';
import { isAlive } from '../../../packages/server/src/host/process/procfs.ts';
import { openSqlite } from '../../../packages/server/src/host/sqlite.ts';
import { testCacheDir } from '../images/asset-cache.ts';
import { buildTinyGuest } from '../images/tiny-guest.ts';
import type { ApiSession, TaskEnd, Verb } from '../node/api-session.ts';
import type { Parameters } from '../node/http-client.ts';
import { startNode, type TestNode } from '../node/node.ts';
import { waitFor } from '../node/wait.ts';
import { QmpConnection } from './qmp.ts';
import { inGuest, waitForTinyGuestBoot } from './serial-shell.ts';

const vmid = 700;
/**
 * The volume-chain disk does not use an I/O thread, because QEMU 7.2 cannot change the layers of a disk that
 * has an I/O thread.
 */
const disks = { sda: 'scsi0', vda: 'virtio0' } as const;

/**
 * Shell functions defined in the guest to keep commands short, because the terminal wraps the echo of long
 * lines.
 */
const shellFunctions = [
  'put() { echo $W | dd of=/dev/$1 conv=fsync 2>/dev/null; }',
  'get() { dd if=/dev/$1 count=1 iflag=direct 2>/dev/null | head -n 1; }',
  `remember() { W=$1; ${Object.keys(disks)
    .map((disk) => `put ${disk}`)
    .join('; ')}; }`,
  `recall() { echo $W; ${Object.keys(disks)
    .map((disk) => `get ${disk}`)
    .join('; ')}; }`,
];

interface SnapshotRow {
  readonly name: string;
  readonly snapstate?: string;
}

export class SnapshotGuest {
  #word = '';

  private constructor(
    readonly node: TestNode,
    readonly admin: ApiSession,
    /** Directory of the volume-chain storage. */
    private readonly chain: string,
  ) {}

  static async start(env: Readonly<Record<string, string>>): Promise<SnapshotGuest> {
    const tiny = await buildTinyGuest(testCacheDir());
    const node = await startNode({ withoutTrash: true, env });
    const admin = await node.admin();
    const chain = await mkdtemp('/tmp/ryokan-chain-');
    await chmod(chain, 0o755);
    await node.addStorage({
      storage: 'chain',
      type: 'dir',
      path: chain,
      content: 'images',
      'snapshot-as-volume-chain': 1,
    });
    const folder = join(node.dataDir, 'storage/template/iso');
    await mkdir(folder, { recursive: true });
    await copyFile(tiny.iso, join(folder, 'tiny.iso'));
    const guest = new SnapshotGuest(node, admin, chain);
    await guest.#boot().catch(async (error: unknown) => {
      await guest.stop();
      throw error;
    });
    return guest;
  }

  async #boot(): Promise<void> {
    await this.admin.run('POST', `${this.node.path}/qemu`, {
      vmid,
      memory: 128,
      serial0: 'socket',
      boot: 'order=ide2',
      vmstatestorage: 'local',
      ide2: 'local:iso/tiny.iso,media=cdrom',
      scsihw: 'virtio-scsi-single',
      scsi0: 'local:1,format=qcow2,iothread=1',
      virtio0: 'chain:1,format=qcow2',
    });
    await this.run('POST', '/status/start');
    await waitForTinyGuestBoot(this.port);
    for (const line of shellFunctions) await inGuest(this.port, line);
  }

  async stop(): Promise<void> {
    await this.node.stop();
    await rm(this.chain, { recursive: true, force: true });
  }

  get port(): string {
    return this.node.guestSocket(vmid, 'serial0');
  }

  path(rest: string): string {
    return `${this.node.path}/qemu/${vmid}${rest}`;
  }

  run(verb: Verb, rest: string, parameters?: Parameters): Promise<TaskEnd> {
    return this.admin.run(verb, this.path(rest), parameters);
  }

  /** Like `run`, but does not require the task to succeed. */
  async attempt(verb: Verb, rest: string, parameters?: Parameters): Promise<TaskEnd> {
    return this.admin.waitForTask(await this.admin.call<string>(verb, this.path(rest), parameters), 120);
  }

  /** Deletes a volume with the same request that the storage page of the UI sends. */
  async removeVolume(volid: string): Promise<void> {
    const [storage = ''] = volid.split(':');
    await this.admin.run(
      'DELETE',
      `${this.node.path}/storage/${storage}/content/${encodeURIComponent(volid)}`,
    );
  }

  config(): Promise<Record<string, string>> {
    return this.admin.get(this.path('/config'));
  }

  async status(): Promise<string> {
    return (await this.admin.get<{ qmpstatus: string }>(this.path('/status/current'))).qmpstatus;
  }

  async snapshots(): Promise<SnapshotRow[]> {
    const rows = await this.admin.get<SnapshotRow[]>(this.path('/snapshot'));
    return rows.filter((row) => row.name !== 'current');
  }

  /** The word most recently passed to `remember`. */
  get word(): string {
    return this.#word;
  }

  /** Stores `word` in the guest's memory and on both disks. */
  async remember(word: string): Promise<void> {
    this.#word = word;
    await inGuest(this.port, `remember ${word}`);
  }

  /** Reads the words back from memory and both disks. Requires a responsive guest. */
  async recall(): Promise<string> {
    return (await inGuest(this.port, 'recall')).replaceAll('\n', ' ');
  }

  /**
   * Asserts all invariants that must hold between tasks. `after` describes the preceding action for failure
   * messages.
   */
  async assertConsistent(after: string): Promise<void> {
    // If QEMU exited together with the task, wait for the daemon to clean up.
    await waitFor(() => this.#records().length === 0, {
      timeout: 30,
      what: () => `the end of ${JSON.stringify(this.#records())} ${after}`,
    });
    const config = await this.config();
    const running = (await this.status()) !== 'stopped';
    expect(config.lock, after).toBe(config.vmstate === undefined ? undefined : 'suspended');
    await this.#assertImagesConsistent(after, config);
    const sockets = (await readdir(join(this.node.dataDir, 'run/qemu'))).filter((name) =>
      name.startsWith(`${vmid}.`),
    );
    const all = ['event', 'pid', 'qmp', 'serial0', 'vnc'].map((name) => `${vmid}.${name}`);
    expect(sockets.sort(), `sockets ${after}`).toEqual(running ? all : []);
    if (running) await this.#assertQemuConsistent(after);
  }

  /** Returns the undo records in node.db and the locks held by live processes. */
  #records(): unknown[] {
    const db = openSqlite(join(this.node.dataDir, 'node.db'));
    try {
      const undos = db.prepare('SELECT name, args FROM undos').all();
      const locks = db.prepare<[], [string, string, number, number]>(
        'SELECT name, owner, pid, pstart FROM locks',
      );
      return [...undos, ...locks.all().filter(([, , pid, start]) => isAlive(pid, start))];
    } finally {
      db.close();
    }
  }

  /**
   * Asserts that each image has the snapshots listed in the config and that no VM state volume is orphaned.
   */
  async #assertImagesConsistent(after: string, config: Record<string, string>): Promise<void> {
    const states = config.vmstate === undefined ? [] : [config.vmstate];
    const expectedSnapshots: Record<keyof typeof disks, string[]> = { sda: [], vda: [] };
    for (const { name, snapstate } of await this.snapshots()) {
      expect([undefined, 'delete'], `state of ${name} ${after}`).toContain(snapstate);
      const section = await this.admin.get<Record<string, string>>(this.path(`/snapshot/${name}/config`));
      if (section.vmstate !== undefined) states.push(section.vmstate);
      for (const [disk, key] of Object.entries(disks)) {
        if (section[key] !== undefined) expectedSnapshots[disk as keyof typeof disks].push(name);
      }
    }
    const inImage = await run('qemu-img', [
      'snapshot',
      '-U',
      '-l',
      join(this.#images, `vm-${vmid}-disk-0.qcow2`),
    ]);
    // The trash holds the states that rollbacks have discarded.
    const names = [...inImage.stdout.matchAll(/^\d+\s+(?!__trash_)(\S+)/gm)].map((match) => match[1]);
    expect(names, `snapshots in the image ${after}`).toEqual(expectedSnapshots.sda);
    const layer = `vm-${vmid}-disk-0.qcow2`;
    const layers = (await readdir(join(this.chain, `images/${vmid}`))).sort();
    expect(layers, `layers ${after}`).toEqual([
      ...expectedSnapshots.vda.map((name) => `snap-${name}-${layer}`),
      layer,
    ]);
    const volumes = [...states.map((volid) => volid.replace(/^.*\//, '')), layer];
    expect((await readdir(this.#images)).sort(), `volumes ${after}`).toEqual(volumes.sort());
  }

  get #images(): string {
    return join(this.node.dataDir, `storage/images/${vmid}`);
  }

  /**
   * Asserts that the guest is running and that no job or migration is active. Also asserts that QEMU has all
   * images of the backing chain open, and no others.
   */
  async #assertQemuConsistent(after: string): Promise<void> {
    const qmp = await QmpConnection.open(this.node.guestSocket(vmid, 'qmp'));
    try {
      expect(await qmp.execute('query-status'), after).toMatchObject({ status: 'running' });
      const jobs = (await qmp.execute('query-jobs')) as { status: string }[];
      // A concluded job that was never dismissed is harmless.
      expect(
        jobs.filter(({ status }) => status !== 'concluded'),
        after,
      ).toEqual([]);
      expect([undefined, 'cancelled', 'completed', 'failed'], after).toContain(
        ((await qmp.execute('query-migrate')) as { status?: string }).status,
      );
      const nodes = (await qmp.execute('query-named-block-nodes', { flat: true })) as { file: string }[];
      const open = new Set(nodes.map((node) => node.file).filter((file) => file.startsWith(this.chain)));
      const top = join(this.chain, `images/${vmid}/vm-${vmid}-disk-0.qcow2`);
      const { stdout } = await run('qemu-img', ['info', '-U', '--backing-chain', '--output=json', top]);
      const files = (JSON.parse(stdout) as { filename: string }[]).map(({ filename }) => filename);
      expect([...open].sort(), `open files ${after}`).toEqual(files.sort());
      // The disk with internal snapshots has three block nodes: filter, format and file. The volume-chain
      // disk has a filter plus two nodes per layer.
      const own = nodes.filter((node) => /disk-0/.test(node.file)).length;
      expect(own, `block nodes ${after}`).toBe(3 + 1 + 2 * files.length);
    } finally {
      qmp.close();
    }
  }
}

/** Replicates the subvolumes of a stopped container between two real storages named `pool`, without nodes. */

import { mkdir, readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { partial } from '@ryokan/api/testing/partial.ts';
import { expect } from 'vitest';
import type { GuestServices } from '../../../packages/server/src/guests/core/guest-services.ts';
import { driverOf } from '../../../packages/server/src/guests/core/snapshots/operations.ts';
import { run } from '../../../packages/server/src/host/process/exec.ts';
import { testTask } from '../../../packages/server/src/node/testing/services.ts';
import { noState } from '../../../packages/server/src/replication/jobs.ts';
import { receiveTrees } from '../../../packages/server/src/replication/lxc/receive.ts';
import { sendTrees } from '../../../packages/server/src/replication/lxc/send.ts';
import { offerFieldFor, type ReplicaVolume } from '../../../packages/server/src/replication/protocol.ts';
import { prepareReplicaVolumes } from '../../../packages/server/src/replication/target/receive.ts';
import { replicaEndpointName } from '../../../packages/server/src/replication/target/source-connection.ts';
import { streamAddressOf } from '../../../packages/server/src/transfer/endpoint.ts';
import { readTargetEndpoint } from '../../../packages/server/src/transfer/endpoint-file.ts';
import type { ReplicaSnapshot } from '../../../packages/server/src/transfer/increment/format.ts';
import { waitFor } from '../node/wait.ts';

const [job, vmid] = ['100-0', 100];
const mib = 1024 ** 2;
const methods = /sentFull|sentChanges|streamFailed|copied/;

export class ReplicatedTrees {
  private readonly volids: string[] = [];
  private readonly snapshots: ReplicaSnapshot[] = [];
  private previous = noState;

  constructor(
    readonly source: GuestServices,
    readonly target: GuestServices,
  ) {}

  async addVolume(): Promise<string> {
    const volid = await this.source.storage.allocate('pool', { vmid, format: 'subvol', size: 8 * mib });
    this.volids.push(volid);
    return volid;
  }

  async shell(volid: string, script: string): Promise<void> {
    await run('sh', ['-ec', script], { cwd: await this.source.storage.path(volid) });
  }

  async takeSnapshot(snapshot: string): Promise<void> {
    this.snapshots.push({ name: snapshot, time: Math.floor(Date.now() / 1000), disks: await this.volumes() });
    for (const volid of this.volids) {
      const { driver, name } = await driverOf(this.source, volid);
      await driver.snapshotCreate(name, snapshot);
    }
  }

  /** Returns how each state was sent. With `stopAfter`, the run is interrupted after that many states. */
  async replicate(stopAfter?: number): Promise<string[]> {
    const { source, target, snapshots, previous } = this;
    for (const { paths } of [source, target])
      for (const folder of [paths.qemuRun, paths.lxcRun]) await mkdir(folder, { recursive: true });
    const volumes = await this.volumes();
    const offer = { vmid, volumes, snapshots, hadGuest: false, isFirstRun: false, ...offerFieldFor('lxc') };
    const sent: string[] = [];
    const log = (line: unknown) => {
      sent.push(...(methods.exec(JSON.stringify(line)) ?? []));
      if (sent.length === stopAfter) throw new Error('interrupted');
    };
    let received = Promise.resolve();
    const startTarget = async () => {
      const task = testTask();
      const prepared = await prepareReplicaVolumes(target, job, offer, task);
      received = receiveTrees({ ...prepared, services: target, job, offer, task });
      const read = () => readTargetEndpoint(target.paths, replicaEndpointName(job));
      const listening = waitFor(read, { timeout: 300, what: 'the target' });
      await Promise.race([listening, received]);
      return { address: streamAddressOf(await listening), waitForTask: () => received };
    };
    const result = await sendTrees({
      ...{ services: source, volumes, writable: volumes, snapshots, previous, startTarget },
      guest: partial({ vmid, isRunning: () => false, config: { properties: {}, snapshots: {} } }),
      job: partial({ id: job, vmid, target: 'test' }),
      task: testTask({ log, warn: log }),
    }).finally(() => received.catch(() => {}));
    this.previous = { ...noState, ...result, volumes: [...this.volids] };
    return sent;
  }

  /** Compares contents, times, links, ACLs, extended attributes and quotas. */
  async expectEqual(snapshot?: string): Promise<void> {
    for (const { volid, size } of await this.volumes()) {
      const folder = async ({ storage }: GuestServices) =>
        `${snapshot ? (await storage.imageSource(volid, snapshot)).source.filename : await storage.path(volid)}/`;
      const folders = [await folder(this.source), await folder(this.target)];
      expect((await run('rsync', ['-aHAXnci', '--delete', ...folders])).stdout).toBe('');
      expect((await this.target.storage.info(volid)).size).toBe(size);
    }
  }

  private volumes(): Promise<ReplicaVolume[]> {
    return Promise.all(
      this.volids.map(async (volid, index) => {
        const { format, size } = await this.source.storage.info(volid);
        return { key: `mp${index}`, volid, format, size };
      }),
    );
  }
}

/** Covers a first copy with a snapshot from before a resize, a new volume, an interruption and an increment. */
export async function checkStreamedRuns(trees: ReplicatedTrees): Promise<void> {
  const first = await trees.addVolume();
  await trees.shell(first, 'mkdir d; echo old > d/台帳; ln d/台帳 link');
  await trees.takeSnapshot('early');
  await trees.source.storage.resize(first, 32 * mib);
  expect(await trees.replicate()).toEqual(['sentFull', 'sentChanges']);
  await trees.expectEqual();
  const second = await trees.addVolume();
  expect(await trees.replicate()).toEqual(['sentChanges', 'sentFull']);
  await trees.shell(first, 'echo new > link; mv d e');
  await writeFile(join(await trees.source.storage.path(second), 'file'), 'new');
  await expect(trees.replicate(1)).rejects.toThrow('interrupted');
  expect(await readFile(join(await trees.target.storage.path(first), 'link'), 'utf8')).toBe('old\n');
  expect(await trees.replicate()).toEqual(['sentChanges', 'sentChanges']);
  await trees.expectEqual();
}

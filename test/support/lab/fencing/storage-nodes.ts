/** Two machines that run test/lab/inside/fencing-node.ts. The test plays the HA manager. */
import { mkdir } from 'node:fs/promises';
import { join } from 'node:path';
import { LabCluster } from '@ryokan/admin/lab/lab-cluster.ts';
import { Machine } from '@ryokan/admin/lab/lab-machine.ts';
import { ownFeatures } from '../../../../packages/server/src/cluster/features.ts';
import { newLabFolder } from '../../cluster/lab-folder.ts';
import { waitFor } from '../../node/wait.ts';
import { buildQuickFork, bundleInside } from '../kernel-lab.ts';
import { FolderStore } from './folder-store.ts';
import { UserModeMachine } from './machine.ts';

/** Servers on this machine can listen here. */
export const switchAddress = '10.99.0.254';

export class StorageNodes {
  readonly folder = newLabFolder();
  readonly shared = join(this.folder, 'shared');
  readonly network = new Machine('switch', this.folder);
  readonly pve2 = this.machine('pve2', '10.99.0.2');
  readonly pve3 = this.machine('pve3', '10.99.0.3');
  readonly store = new FolderStore(join(this.shared, 'store'));
  private readonly lab = new LabCluster(this.folder, 1);

  machine(name: string, address: string): UserModeMachine {
    return new UserModeMachine({ name, address, folder: this.folder, network: this.network });
  }

  async startSwitch(): Promise<void> {
    await mkdir(join(this.shared, 'store'), { recursive: true });
    await this.lab.startNetwork();
    await this.network.ipBatch([
      // A bridge without its own address takes that of a port, and would change it when a cable is cut.
      'link set switch address 02:00:00:00:10:fe',
      `address add ${switchAddress}/24 dev switch`,
    ]);
  }

  /** `prepare` is a script that runs first on both nodes. */
  async startNodes(prepare: string): Promise<void> {
    const member = {
      address: '192.0.2.1',
      port: 8006,
      fingerprint: '',
      publicKey: '',
      features: ownFeatures,
    };
    const nodes = { pve2: { id: 2, ...member }, pve3: { id: 3, ...member } };
    await this.write('cluster.json', JSON.stringify({ name: 'lab', version: 1, nodes }));
    const built = Promise.all([bundleInside('fencing-node'), buildQuickFork()]);
    const start = async (machine: UserModeMachine) => {
      const [[program, quickFork]] = await Promise.all([built, machine.start()]);
      const node = `LD_PRELOAD=${quickFork} RYOKAN_STORAGE_PATIENCE=4 ${process.execPath} ${program}`;
      await machine.sh(`${prepare}
        ${node} ${this.shared}/store > ${this.shared}/${machine.name}.log 2>&1 &
        until (: < /dev/tcp/127.0.0.1/7000) 2> /dev/null; do kill -0 $!; sleep 1; done`);
    };
    await Promise.all([start(this.pve2), start(this.pve3)]);
  }

  async write(path: string, text: string | null): Promise<void> {
    await this.store.commit([], [{ path, text }]);
  }

  /** Runs a command of fencing-node.ts. */
  async call(node: UserModeMachine, command: string): Promise<string> {
    const result = await node.sh(`exec 3<> /dev/tcp/127.0.0.1/7000; echo ${command} >&3; cat <&3`, 300);
    if (result.startsWith('failed: ')) throw new Error(`${command} on ${node.name} ${result}`);
    return result;
  }

  /** Makes the node the owner of a VM with one disk, and starts it there. */
  async startOn(node: UserModeMachine, vmid: number, volid: string): Promise<void> {
    for (const { name } of [this.pve2, this.pve3])
      await this.write(
        `nodes/${name}/qemu-server/${vmid}.conf`,
        name === node.name ? `scsi0: ${volid}\n` : null,
      );
    await this.write(`vmlist/${vmid}`, `qemu ${node.name}\n`);
    await this.call(node, `start ${vmid}`);
  }

  async waitForMethod(node: UserModeMachine, vmid: number, method: string): Promise<void> {
    const hasMethod = async () => (await this.call(node, `method ${vmid}`)) === method;
    await waitFor(hasMethod, { timeout: 90, every: 1000, what: `the method ${method} for ${vmid}` });
  }

  remove(): Promise<void> {
    return this.lab.remove();
  }
}

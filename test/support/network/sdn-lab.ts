/** A lab cluster for SDN, with network namespaces that stand in for guests. */
import { chmodSync, mkdtempSync } from 'node:fs';
import { mkdir, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { addressOf, LabCluster, type LabNode } from '@ryokan/admin/lab/lab-cluster.ts';
import { Machine } from '@ryokan/admin/lab/lab-machine.ts';
import { run } from '@ryokan/server/host/process/exec.ts';
import { rootHeaders } from '../cluster/lab-login.ts';
import { ApiSession, type TaskEnd } from '../node/api-session.ts';
import { projectRoot, ryokanProgram } from '../node/node.ts';

export class Endpoint {
  /** `prefix` runs a program in the endpoint's namespace. */
  constructor(readonly prefix: readonly [string, ...string[]]) {}

  async shell(script: string): Promise<string> {
    const [program, ...args] = this.prefix;
    return (await run(program, [...args, 'sh', '-ec', script], { timeout: 400_000 })).stdout;
  }

  succeeds(script: string): Promise<boolean> {
    return this.shell(`if ${script} >/dev/null 2>&1; then echo yes; fi`).then((output) => output === 'yes\n');
  }

  pings(address: string, packetBytes = 100): Promise<boolean> {
    return this.succeeds(`busybox ping -c 1 -W 2 -s ${packetBytes - 28} ${address}`);
  }

  /** Requests an address with this MAC address, and returns the address, router and MTU of the lease. */
  async lease(mac: string): Promise<string> {
    const output = await this.shell(`script=/run/network/lease
      printf '%s\\n' '#!/bin/sh' '[ $1 = bound ] || exit 0' 'ip address add $ip/$mask dev eth0' \
        '[ -z "$router" ] || ip route add default via $router' 'echo $ip $router $mtu' > $script
      chmod +x $script; ip address flush eth0; ip link set eth0 address ${mac}
      busybox udhcpc -i eth0 -f -q -n -t 30 -T 1 -s $script`);
    return output.trim();
  }

  reachesApi(address: string): Promise<boolean> {
    return this.succeeds(`busybox nc -w 2 ${address} 8006 -e true`);
  }
}

export class SdnLab {
  #endpoints = 900;

  private constructor(
    readonly cluster: LabCluster,
    public admin: ApiSession,
  ) {}

  static async start(size: number): Promise<SdnLab> {
    const cluster = new LabCluster(mkdtempSync('/tmp/ry-sdn-'), size);
    chmodSync(cluster.folder, 0o711);
    const args = ['lab', 'up', '--nodes', String(size), '--data', cluster.folder];
    await run(ryokanProgram(projectRoot), args, { timeout: 400_000 });
    const [first] = cluster.nodes;
    if (!first?.url) throw new Error('the lab has no running node');
    return new SdnLab(cluster, new ApiSession(first.url, await rootHeaders(first)));
  }

  /** Removes a node from the cluster. That ends all sessions, so `admin` logs in again. */
  async leave(node: string): Promise<void> {
    await this.node(node).cli(['pvecm', 'leave']);
    this.admin.close();
    const first = this.node('pve1');
    this.admin = new ApiSession(first.url ?? '', await rootHeaders(first));
  }

  get peers(): string {
    return this.cluster.nodes.map(({ name }) => addressOf(name)).join(',');
  }

  node(name: string): LabNode {
    const node = this.cluster.nodes.find((candidate) => candidate.name === name);
    if (!node) throw new Error(`the lab has no node ${name}`);
    return node;
  }

  /** `name` is a node or `switch`. */
  host(name: string): Endpoint {
    return new Endpoint(new Machine(name, this.cluster.folder).prefix);
  }

  async power(action: 'kill' | 'start', node: string): Promise<void> {
    await run(ryokanProgram(projectRoot), ['lab', action, node, '--data', this.cluster.folder], {
      timeout: 300_000,
    });
  }

  create(path: string, params: Record<string, string | number>): Promise<unknown> {
    return this.admin.call('POST', `/cluster/sdn/${path}`, params);
  }

  async apply(): Promise<TaskEnd> {
    return this.admin.waitForTask(await this.admin.call<string>('PUT', '/cluster/sdn'), 400);
  }

  /** Connects a new namespace to a bridge, through a port that is named like that of a container. */
  async plug(node: string, bridge: string, cidr: string, gateway?: string): Promise<Endpoint> {
    const port = `veth${this.#endpoints++}i0`;
    const file = `/run/network/${port}`;
    const host = this.host(node);
    await host.shell(`touch ${file}; unshare --net=${file} true; mtu=$(cat /sys/class/net/${bridge}/mtu)
      ip link add ${port} mtu $mtu type veth peer name eth0 mtu $mtu netns ${file}; ip link set ${port} master ${bridge} up`);
    const endpoint = new Endpoint([...host.prefix, 'nsenter', `--net=${file}`]);
    await endpoint.shell(
      `ip address add ${cidr} dev eth0; ip link set eth0 up; ${gateway ? `ip route add default via ${gateway}` : ''}`,
    );
    return endpoint;
  }

  /** Runs `work` while ifupdown2 calls `script` for one interface of the node. */
  async withUpHook<T>(node: string, iface: string, script: string, work: () => Promise<T>): Promise<T> {
    const folder = join(this.cluster.folder, `${node}.etc/network/if-up.d`);
    await mkdir(folder, { recursive: true });
    await writeFile(join(folder, 'test'), `#!/bin/sh\n[ "$IFACE" = ${iface} ] || exit 0\n${script}\n`, {
      mode: 0o755,
    });
    return work().finally(() => rm(join(folder, 'test')));
  }

  async remove(): Promise<void> {
    this.admin.close();
    await this.cluster.remove();
  }
}

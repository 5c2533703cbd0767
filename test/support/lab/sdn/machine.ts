/** One emulated Debian 13 machine, whose network namespaces are the nodes and guests. See functions.sh. */
import { existsSync, readFileSync } from 'node:fs';
import { createConnection, type Socket } from 'node:net';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { gzipSync } from 'node:zlib';
import { run } from '../../../../packages/server/src/host/process/exec.ts';
import { inProject } from '../../../../scripts/checkout.ts';
import { waitFor } from '../../node/wait.ts';
import { buildQuickFork, bundleInside } from '../kernel-lab.ts';
import { sdnImage } from './image.ts';

export class SdnMachine {
  private agent: { socket: Socket; lines: AsyncIterator<string> } | undefined;
  private requests = 0;

  constructor(private readonly folder: string) {}

  /** Reuses a machine that still runs in the folder. */
  async start(): Promise<void> {
    const isNew = !existsSync(this.file('pid'));
    if (isNew) await this.powerOn(await sdnImage());
    await this.upload('sdn-node.mjs', readFileSync(await bundleInside('sdn-node')));
    await this.upload('functions.sh', readFileSync(inProject('test/support/lab/sdn/functions.sh')));
    if (!isNew) return;
    await this.upload('quick-fork.so', readFileSync(await buildQuickFork()));
    await this.sh('set -e; create_network');
  }

  private async powerOn(image: string): Promise<void> {
    await run('qemu-system-x86_64', [
      ...['-nodefaults', '-display', 'none', '-daemonize', '-pidfile', this.file('pid')],
      // The clock counts instructions, so that the timers of BFD and BGP do not expire on a busy host.
      ...['-accel', 'tcg', '-icount', 'shift=0', '-cpu', 'Westmere', '-m', '1536'],
      ...['-kernel', join(image, 'kernel'), '-initrd', join(image, 'initrd')],
      ...['-append', 'console=ttyS0 quiet mitigations=off init_on_alloc=0 norandmaps cryptomgr.notests'],
      ...['-drive', `if=virtio,format=raw,snapshot=on,file=${join(image, 'root.ext4')}`],
      ...['-serial', `file:${this.file('log')}`, '-device', 'virtio-rng-pci', '-device', 'virtio-serial-pci'],
      ...['-chardev', `socket,id=qga,path=${this.file('qga')},server=on,wait=off`],
      ...['-device', 'virtserialport,chardev=qga,name=org.qemu.guest_agent.0'],
    ]);
  }

  /** Writes a file in /lab. */
  async upload(name: string, content: string | Buffer): Promise<void> {
    await this.execute(`mkdir -p /lab; zcat >/lab/${name}`, gzipSync(content));
  }

  /** Returns the output of a script, including its errors. */
  sh(script: string): Promise<string> {
    return this.execute(`. /lab/functions.sh\n${script}\ntrue`);
  }

  private async execute(script: string, input?: Buffer): Promise<string> {
    const started = await this.request<{ pid: number }>('guest-exec', {
      path: '/bin/bash',
      arg: ['-c', `exec 2>&1\n${script}`],
      'input-data': input?.toString('base64'),
      'capture-output': true,
    });
    const readEnd = async () => {
      const status = await this.request<{ exited: boolean; exitcode?: number; 'out-data'?: string }>(
        'guest-exec-status',
        started,
      );
      return status.exited ? status : undefined;
    };
    const end = await waitFor(readEnd, { timeout: 1200, every: 500, what: `the end of '${script}'` });
    const output = Buffer.from(end['out-data'] ?? '', 'base64')
      .toString()
      .trim();
    if (end.exitcode !== 0) throw new Error(`'${script}' failed: ${output}`);
    return output;
  }

  /** Keeps one connection to the guest agent, because a quick reconnection can lose a response. */
  private async request<T>(execute: string, args: object): Promise<T> {
    if (!this.agent) {
      const socket = createConnection(this.file('qga'));
      this.agent = { socket, lines: createInterface({ input: socket })[Symbol.asyncIterator]() };
    }
    const id = `${process.pid}-${this.requests++}`;
    this.agent.socket.write(`${JSON.stringify({ execute, arguments: args, id })}\n`);
    for (;;) {
      const line = await this.agent.lines.next();
      if (line.done) throw new Error('the machine has stopped');
      const response = JSON.parse(line.value) as { id?: string; return: T; error?: { desc: string } };
      if (response.error) throw new Error(response.error.desc);
      if (response.id === id) return response.return;
    }
  }

  stop(): void {
    this.agent?.socket.destroy();
    if (existsSync(this.file('pid'))) process.kill(Number(readFileSync(this.file('pid'), 'utf8')), 'SIGKILL');
  }

  private file(extension: string): string {
    return join(this.folder, `sdn.${extension}`);
  }
}

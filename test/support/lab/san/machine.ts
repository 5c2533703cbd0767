/**
 * Two emulated Debian 13 machines on one cable: a node, and an array with the portals 192.0.2.11 and 192.0.2.12.
 * Both see the checkout at /checkout. If `RYOKAN_KEEP_MACHINE` names a folder, they are paused there after the
 * tests, and the next run resumes them.
 */
import { appendFileSync, existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { run } from '../../../../packages/server/src/host/process/exec.ts';
import { inProject } from '../../../../scripts/checkout.ts';
import { debian13Layers } from '../../debian13/layers.ts';
import { withDebian13 } from '../../debian13/system.ts';
import { cachedAsset, testCacheDir } from '../../images/asset-cache.ts';
import { waitFor } from '../../node/wait.ts';
import { guestAgent, runInGuest } from '../../vm/guest-agent.ts';
import { qmp } from '../../vm/qmp.ts';

export const keptFolder = process.env.RYOKAN_KEEP_MACHINE;
const sources = inProject('test/support/lab/san');
const hosts = { array: [1, 11, 12], node: [2] };

export async function sanImage(): Promise<string> {
  const script = readFileSync(join(sources, 'build-image.sh'), 'utf8');
  return cachedAsset(testCacheDir(), {
    name: 'san-machine',
    inputs: { revision: 1, layers: await debian13Layers('node'), script },
    async build(output) {
      await withDebian13(
        { root: 'node', mounts: { '/mnt/sources': sources, '/mnt/output': output } },
        (system) =>
          system.run(['sh', '/mnt/sources/build-image.sh'], { hostNetwork: true, timeout: 1_800_000 }),
      );
    },
  });
}

export class SanMachine {
  constructor(
    private readonly folder: string,
    private readonly name: keyof typeof hosts,
  ) {}

  /** The array must start first, because it listens on the cable. */
  async powerOn(image: string): Promise<void> {
    if (existsSync(this.file('pid'))) return void (await qmp(this.file('qmp'), 'cont'));
    const { name, folder } = this;
    await run('qemu-system-x86_64', [
      ...['-nodefaults', '-display', 'none', '-daemonize', '-pidfile', this.file('pid')],
      ...['-accel', 'tcg', '-cpu', 'Westmere', '-m', '1536', '-serial', `file:${this.file('log')}`],
      ...['-qmp', `unix:${this.file('qmp')},server=on,wait=off`],
      ...['-kernel', join(image, 'kernel'), '-initrd', join(image, 'initrd'), '-append'],
      `console=ttyS0 quiet mitigations=off init_on_alloc=0 norandmaps systemd.hostname=${name}`,
      ...['-drive', `if=virtio,format=raw,snapshot=on,file=${join(image, 'root.ext4')}`],
      ...['-virtfs', `local,path=${inProject('.')},mount_tag=checkout,security_model=none,readonly=on`],
      ...[
        '-netdev',
        `stream,id=cable,server=${name === 'array' ? 'on' : 'off'},addr.type=unix,addr.path=${folder}/cable`,
      ],
      ...['-device', `virtio-net-pci,netdev=cable,addr=0xa,mac=02:00:00:00:00:0${hosts[name][0]}`],
      ...[
        '-chardev',
        `socket,id=qga,path=${this.file('qga')},server=on,wait=off`,
        '-device',
        'virtio-rng-pci',
      ],
      ...[
        '-device',
        'virtio-serial-pci',
        '-device',
        'virtserialport,chardev=qga,name=org.qemu.guest_agent.0',
      ],
    ]);
  }

  /** Waits for a boot other than `formerBootId`, sets up the network and the checkout, and returns the boot ID. */
  async waitForBoot(formerBootId = ''): Promise<string> {
    const readBootId = async () => {
      await guestAgent(this.file('qga'), 'guest-ping');
      const id = await runInGuest(this.file('qga'), 'cat /proc/sys/kernel/random/boot_id', 30);
      return id === formerBootId ? undefined : id;
    };
    const id = await waitFor(() => readBootId().catch(() => undefined), {
      timeout: 600,
      every: 2000,
      what: `the boot of the ${this.name}`,
    });
    await this.sh(`mountpoint -q /checkout && exit
      udevadm settle
      for host in ${hosts[this.name].join(' ')}; do ip address replace 192.0.2.$host/24 dev ens10; done
      ip link set ens10 up
      # The journal would take a fifth of the emulated CPU.
      systemctl stop systemd-journald{.socket,-dev-log.socket,.service}
      # Each context switch empties the emulator's caches.
      echo 30000000 >/sys/kernel/debug/sched/base_slice_ns
      mount --mkdir -t 9p -o trans=virtio,msize=512000,cache=loose,ro checkout /checkout`);
    return id;
  }

  /** Runs a shell script that stops at the first error. Returns its output, and appends it to `commands.log`. */
  async sh(script: string, timeoutSeconds = 1800): Promise<string> {
    const log = (text: unknown) =>
      appendFileSync(
        join(this.folder, 'commands.log'),
        `${new Date().toISOString().slice(11, 19)} ${text}\n`,
      );
    log(`${this.name}# ${script}`);
    const output = runInGuest(this.file('qga'), `set -e; export HOME=/root\n${script}`, timeoutSeconds, 3000);
    await output.then(log, log);
    return output;
  }

  async release(): Promise<void> {
    if (!existsSync(this.file('pid'))) return;
    if (keptFolder) await qmp(this.file('qmp'), 'stop');
    else process.kill(Number(readFileSync(this.file('pid'), 'utf8')), 'SIGKILL');
  }

  private file(extension: string): string {
    return join(this.folder, `${this.name}.${extension}`);
  }
}

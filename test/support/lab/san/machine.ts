/**
 * Two emulated Debian 13 machines on one cable: a node, and an array with the portals 192.0.2.11 to 192.0.2.16.
 * Both see the checkout at /checkout. If `RYOKAN_KEEP_MACHINE` names a folder, they are paused there after the
 * tests, and the next run resumes them.
 */
import { appendFileSync, existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { run } from '../../../../packages/server/src/host/process/exec.ts';
import { inProject } from '../../../../scripts/checkout.ts';
import { debian13Layers } from '../../debian13/layers.ts';
import { withDebian13 } from '../../debian13/system.ts';
import { cachedAsset, testCacheDir } from '../../images/asset-cache.ts';
import { freePort } from '../../node/node.ts';
import { waitFor } from '../../node/wait.ts';
import { guestAgent, runInGuest } from '../../vm/guest-agent.ts';
import { qmp } from '../../vm/qmp.ts';
import { keptFolder } from '../machine-folder.ts';

const sources = inProject('test/support/lab/san');
const hosts = { array: [1, 11, 12, 13, 14, 15, 16], node: [2] };

export async function sanImage(): Promise<string> {
  const iso = inProject('packaging/iso');
  const scripts = [join(sources, 'build-image.sh'), join(iso, 'steps/remove-identity.sh')].map((path) =>
    readFileSync(path, 'utf8'),
  );
  return cachedAsset(testCacheDir(), {
    name: 'san-machine',
    inputs: { revision: 1, layers: await debian13Layers('node'), scripts },
    async build(output) {
      await withDebian13(
        { root: 'node', mounts: { '/mnt/sources': sources, '/mnt/iso': iso, '/mnt/output': output } },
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
      ...['-accel', 'tcg', '-cpu', 'Westmere,-cx16', '-m', '2048', '-serial', `file:${this.file('log')}`],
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
      ...(name === 'node' ? await this.nodeHardware() : []),
    ]);
  }

  /** The address of the node's Web UI. */
  get url(): string {
    return `https://127.0.0.1:${readFileSync(this.file('port'), 'utf8')}`;
  }

  /** Two local disks, and an adapter that only the test host's browser can use. */
  private async nodeHardware(): Promise<string[]> {
    const port = await freePort();
    writeFileSync(this.file('port'), String(port));
    return [
      ...['scsi', 'nvme'].flatMap((id) => ['-blockdev', `null-co,node-name=${id},read-zeroes=on`]),
      ...['-device', 'virtio-scsi-pci', '-device', 'scsi-hd,drive=scsi,wwn=0x5000c50000000001'],
      ...['-device', 'nvme,drive=nvme,serial=local'],
      ...['-netdev', `user,id=web,restrict=on,hostfwd=tcp:127.0.0.1:${port}-10.0.2.15:8006`],
      ...['-device', 'virtio-net-pci,netdev=web,addr=0xb'],
    ];
  }

  /** Waits for a boot other than `formerBootId`, and returns the boot ID. */
  async waitForBoot(formerBootId = ''): Promise<string> {
    const readBootId = async () => {
      await guestAgent(this.file('qga'), 'guest-ping');
      const id = await runInGuest(this.file('qga'), 'cat /proc/sys/kernel/random/boot_id', 30);
      return id === formerBootId ? undefined : id;
    };
    return waitFor(() => readBootId().catch(() => undefined), {
      timeout: 900,
      every: 2000,
      what: `the boot of the ${this.name}`,
    });
  }

  /** Writes what the installer would: the network configuration and the initiator names. */
  async configure(): Promise<void> {
    const { name } = this;
    const addresses = hosts[name].map((host) => ['ens10', `192.0.2.${host}`]);
    if (name === 'node') addresses.push(['ens11', '10.0.2.15']);
    const interfaces = addresses.map(
      ([nic, ip]) => `auto ${nic}\niface ${nic} inet static\n address ${ip}/24\n`,
    );
    await this.sh(`[ -e /root/names-in-image ] && exit
      udevadm settle
      grep -rlFf /root/generated-names /etc/{iscsi,nvme} >/root/names-in-image || true
      echo InitiatorName=iqn.2003-01.org.example:${name} >/etc/iscsi/initiatorname.iscsi
      echo nqn.2014-08.org.example:${name} >/etc/nvme/hostnqn
      uuidgen >/etc/nvme/hostid
      echo ${name} >/etc/hostname
      echo 192.0.2.${hosts[name][0]} ${name} >>/etc/hosts
      echo '${interfaces.join('')}' >/etc/network/interfaces.d/san
      ifup --all`);
  }

  /** Runs a script that reboots or resets the machine, and waits for the next boot. */
  async restart(script: string): Promise<void> {
    const bootId = await this.waitForBoot();
    await this.sh(script, 60).catch(() => {
      // The restart may cut off the response.
    });
    await this.waitForBoot(bootId);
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

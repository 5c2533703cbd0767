/** An emulated machine that boots the small system of this folder through its firmware and GRUB, one boot at a time. */
import { appendFileSync } from 'node:fs';
import { copyFile, mkdtemp, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { run } from '../../../../packages/server/src/host/process/exec.ts';
import { inProject } from '../../../../scripts/checkout.ts';

export interface Hardware {
  readonly firmware: 'bios' | 'uefi' | 'secure-boot';
  readonly systemDisks: readonly string[];
  readonly usrDisk: string;
  readonly networkCard: 'e1000' | 'virtio-net-pci';
}

export interface Boot {
  /** The output of the serial console. */
  readonly output: string;
  /** Holds the files that the script has passed to `export_files`. */
  readonly root: string;
}

async function firmwareArgs(firmware: Hardware['firmware'], folder: string): Promise<string[]> {
  if (firmware === 'bios') return ['-machine', 'q35'];
  if (firmware === 'uefi') return ['-machine', 'q35', '-bios', '/usr/share/ovmf/OVMF.fd'];
  const variables = join(folder, 'variables');
  await copyFile('/usr/share/OVMF/OVMF_VARS_4M.ms.fd', variables);
  return [
    ...['-machine', 'q35,smm=on', '-global', 'driver=cfi.pflash01,property=secure,value=on'],
    ...['-drive', 'if=pflash,format=raw,readonly=on,file=/usr/share/OVMF/OVMF_CODE_4M.secboot.fd'],
    ...['-drive', `if=pflash,format=raw,file=${variables}`],
  ];
}

const disk = (path: string, id: string, options = '') => [
  ...['-drive', `file=${path},format=raw,if=none,cache=unsafe,id=${id}`],
  ...['-device', `virtio-blk-pci,drive=${id},serial=${id}${options}`],
];

/**
 * Runs the machine until it reboots. If the boot gets that far, the system runs `script`. The network ends inside QEMU,
 * which answers as the gateway. The console is also written to test-output/kernel-trial.log.
 */
export async function bootOnce(parent: string, hardware: Hardware, script: string): Promise<Boot> {
  const folder = await mkdtemp(join(parent, 'boot-'));
  const [scriptDisk, archive] = [join(folder, 'script'), join(folder, 'archive')];
  const prelude =
    'export_files() { tar -chf /dev/disk/by-id/virtio-archive --ignore-failed-read "$@" 2>/dev/null; }';
  await writeFile(scriptDisk, `${prelude}\n${script}`.padEnd(4096, '\n'));
  await writeFile(archive, Buffer.alloc(1024 ** 2));
  const args = [
    ...(await firmwareArgs(hardware.firmware, folder)),
    ...['-no-reboot', '-m', '1024', '-nodefaults', '-display', 'none', '-serial', 'stdio'],
    ...hardware.systemDisks.flatMap((path, index) => disk(path, `system${index}`, `,bootindex=${index}`)),
    ...[...disk(hardware.usrDisk, 'usr'), ...disk(scriptDisk, 'script'), ...disk(archive, 'archive')],
    ...['-netdev', 'user,id=lan,restrict=on', '-device', `${hardware.networkCard},netdev=lan,romfile=`],
  ];
  const lines: string[] = [];
  const start = performance.now();
  const onLine = (line: string) => {
    lines.push(line);
    const seconds = Math.round((performance.now() - start) / 1000);
    appendFileSync(inProject('test-output/kernel-trial.log'), `${seconds} s: ${line}\n`);
  };
  await run('setpriv', ['--pdeathsig', 'KILL', 'qemu-system-x86_64', ...args], { timeout: 600_000, onLine });
  await run('tar', ['-xf', archive, '-C', folder]);
  return { output: lines.join('\n'), root: folder };
}

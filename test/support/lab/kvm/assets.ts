/** Builds the files of the KVM machine and its guests, at native speed. */
import { existsSync, readFileSync } from 'node:fs';
import { readFile, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { run } from '../../../../packages/server/src/host/process/exec.ts';
import { writeBootDisk } from '../../../../packages/server/src/launch/builders/boot-disk.ts';
import { inProject } from '../../../../scripts/checkout.ts';
import { debian13Layers } from '../../debian13/layers.ts';
import { withDebian13 } from '../../debian13/system.ts';
import { cachedAsset, testCacheDir } from '../../images/asset-cache.ts';

export const sourceFolder = inProject('test/support/lab/kvm');
const readSource = (name: string) => readFileSync(join(sourceFolder, name), 'utf8');

async function runBuildScript(output: string, script: string, ...args: string[]): Promise<void> {
  const mounts = { '/mnt/sources': sourceFolder, '/mnt/output': output };
  await withDebian13({ root: 'node', mounts }, (system) =>
    system.run(['sh', `/mnt/sources/${script}`, ...args], { hostNetwork: true, timeout: 3_600_000 }),
  );
}

/** Returns the folder with the results of build-image.sh. */
export async function machineImage(): Promise<string> {
  const sources = ['build-image.sh', 'writer.c'].map(readSource);
  return cachedAsset(testCacheDir(), {
    name: 'kvm-machine',
    inputs: { revision: 1, layers: await debian13Layers('node'), sources },
    build: (output) => runBuildScript(output, 'build-image.sh'),
  });
}

/** Faults in the nested virtualization of QEMU 10.0. In each patch, `replacement` overwrites the bytes that follow `after`. */
const emulatorPatches = [
  // After it has injected an interrupt, `helper_vmrun` leaves `exception_index` set. The nested guest then receives the
  // interrupt again, even with interrupts disabled, and deadlocks. The store becomes six `nop`.
  { symbol: 'helper_vmrun', after: '4489abe0330000', original: '89b310d7ffff', replacement: '909090909090' },
  // If a nested guest writes CR8 while a virtual interrupt is pending, `cpu_interrupt` is called without the big lock, and
  // QEMU aborts. Under KVM, that interrupt has already been requested, so the jump becomes a `ret`.
  {
    symbol: 'helper_write_crN',
    after: '0f8448feffff4883c408be000100005b5d',
    original: 'e9',
    replacement: 'c3',
  },
];

/**
 * Copies Debian 13's QEMU and patches it, which is much faster than compiling it. The QEMU under test is not changed.
 * `root` is a Debian 13 system to use instead of the layers of the tests.
 */
export async function writeEmulator(path: string, root?: string): Promise<void> {
  const layers = root ? [root] : await debian13Layers('node');
  const candidates = layers.map((layer) => join(layer, 'usr/bin/qemu-system-x86_64'));
  const program = await readFile(candidates.find((file) => existsSync(file)) ?? '');
  for (const { symbol, after, original, replacement } of emulatorPatches) {
    const pattern = Buffer.from(after + original, 'hex');
    const offset = program.indexOf(pattern);
    if (offset < 0 || offset !== program.lastIndexOf(pattern))
      throw new Error(`QEMU has changed. Compare its patch with 'objdump --disassemble=${symbol}'`);
    program.write(after + replacement, offset, 'hex');
  }
  await writeFile(path, program, { mode: 0o755 });
}

/** Returns a folder with the ZFS modules for a kernel release. */
export const zfsModules = (release: string): Promise<string> =>
  cachedAsset(testCacheDir(), {
    name: 'kvm-machine-zfs',
    inputs: { revision: 1, release, source: readSource('build-zfs.sh') },
    build: (output) => runBuildScript(output, 'build-zfs.sh', release),
  });

/**
 * Writes a compressed qcow2 image, the format of Ubuntu's cloud images. It boots Linux with BusyBox and offers a shell
 * on port 23 of 192.0.2.N, where N is the last byte of its MAC address.
 */
export async function writeGuestImage(path: string, image: string): Promise<void> {
  const raw = `${path}.raw`;
  await writeBootDisk({
    path: raw,
    kernel: join(image, 'kernel'),
    initrd: join(image, 'guest-initrd'),
    // Each character on a console exits to the emulated host several times.
    append: 'quiet loglevel=1 mitigations=off init_on_alloc=0 nokaslr norandmaps scsi_mod.scan=sync',
  });
  await run('qemu-img', ['convert', '-c', '-f', 'raw', '-O', 'qcow2', raw, path]);
  await rm(raw);
}

/** Writes a container template of a minimal Debian 13 with systemd, as a tar.zst. */
export async function writeDebian13Template(path: string): Promise<void> {
  const [root = ''] = await debian13Layers('minimal');
  const omitted = [
    'dev',
    'var/cache/apt',
    'var/lib/apt/lists',
    'usr/share/doc',
    'usr/share/man',
    'usr/share/locale',
  ];
  const excludes = omitted.map((folder) => `--exclude=./${folder}/*`);
  await run('tar', ['-C', root, '--numeric-owner', ...excludes, '--zstd', '-cf', path, '.']);
}

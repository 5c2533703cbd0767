/**
 * Warms up the VM start code by running it for a typical VM without starting anything. A worker does this
 * while waiting for a job. Node.js compiles each function on its first call. Without the warm-up, that
 * compilation takes a quarter of the start time.
 */
import { availableParallelism, totalmem } from 'node:os';
import { join } from 'node:path';
import { setImmediate as turn } from 'node:timers/promises';
import { configDigest } from '../../../config-store/digest.ts';
import { readAccelerator } from '../../../host/hardware/accelerator.ts';
import { guestCgroup } from '../../../host/process/cgroup.ts';
import { requireVolumeChain } from '../../../storage/images/backing-chain.ts';
import { parseConfigFile, serializeConfigFile } from '../../core/config/config-file.ts';
import type { GuestServices } from '../../core/guest-services.ts';
import { qemuCommandLine } from '../command-line/command-line.ts';
import { requireQemuConfig } from '../config.ts';
import { applyPending } from '../config-change.ts';
import { qemuFiles } from '../confinement/qemu-files.ts';
import { qemuFolder, rootEntries } from '../confinement/vm-process.ts';
import { guestAccount } from '../guest-account.ts';
import { cpuFacts, ioUringSupport, ovmfFolder, qemuVersion } from '../qemu-facts.ts';
import { isRunning } from './process.ts';
import { startCommands } from './start-commands.ts';

/** Placeholder VMID that is used only in names. Nothing is created for it. */
const vmid = 100;

/** A typical VM config with one device of each common kind. */
const typicalConfig = `agent: 1
balloon: 512
boot: order=scsi0;ide2;net0
cores: 1
cpu: x86-64-v2-AES
ide2: none,media=cdrom
memory: 1024
meta: creation-qemu=9.2.0,ctime=1763712000
name: rehearsal
net0: virtio=BC:24:11:00:00:01
numa: 0
ostype: l26
rng0: source=/dev/urandom
scsi0: local:100/vm-100-disk-0.qcow2,discard=on,iothread=1,size=8G
scsihw: virtio-scsi-single
serial0: socket
smbios1: uuid=6f3b4d63-6c47-4f4e-9c05-0b6b7a3c7f01
sockets: 1
vmgenid: 6f3b4d63-6c47-4f4e-9c05-0b6b7a3c7f02
`;

/**
 * Runs the warm-up and returns the generated command line without executing it. Yields to the event loop
 * regularly so that an incoming job is not delayed for long.
 */
export async function warmUpVmStart(services: GuestServices): Promise<string[]> {
  const { paths, settings, storage } = services;
  const file = applyPending(parseConfigFile(typicalConfig, 'rehearsal'));
  configDigest(serializeConfigFile(file));
  await turn();
  const config = requireQemuConfig(file.properties, vmid);
  await turn();
  const user = guestAccount();
  isRunning(paths, vmid);
  guestCgroup(vmid, settings.controlGroup);
  const { major, minor, micro } = await qemuVersion(join(paths.run, 'qemu-version'));
  const host = {
    vmid,
    accelerator: readAccelerator(join(paths.run, 'accelerator.json'), 'auto'),
    qemuVersion: [major, minor] as const,
    cpuCount: availableParallelism(),
    memoryTotal: totalmem(),
    runDir: paths.qemuRun,
    volumes: {
      scsi0: { source: { driver: 'file', filename: '/nowhere/vm-100-disk-0.qcow2' }, format: 'qcow2' },
    },
    taps: {},
    startPaused: true,
    ovmfDir: ovmfFolder,
    ioUring: ioUringSupport({ major, minor, micro }),
    ...cpuFacts(),
  } as const;
  await turn();
  const args = qemuCommandLine(config, host, () => {});
  startCommands(config);
  await turn();
  await requireVolumeChain('local:100/vm-100-disk-0.qcow2', host.volumes.scsi0);
  const { entries } = await qemuFiles({ services, vmid, config, user }, host, args);
  rootEntries(services, qemuFolder(paths, vmid), entries);
  // Use the `local` storage, which is on every node's own disk. Other storages may hang.
  await storage.info('local:100/vm-100-disk-0.qcow2').catch(() => {});
  return args;
}

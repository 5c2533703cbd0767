/** Describes the machine and the system that the benchmarks run on. */
import { existsSync, readFileSync } from 'node:fs';
import { availableParallelism, release, totalmem } from 'node:os';
import { testAccelerator } from '@ryokan/server/host/hardware/accelerator.ts';
import { run } from '@ryokan/server/host/process/exec.ts';

export interface Machine {
  readonly processor: string;
  readonly cores: number;
  readonly memoryMib: number;
  readonly isVirtual: boolean;
  readonly hasKvm: boolean;
  /** The type of the file system that holds the nodes' data. */
  readonly fileSystem: string;
  /** The distribution. With `isNested`, it runs in namespaces on the kernel of another. */
  readonly system: string;
  readonly isNested: boolean;
  readonly kernel: string;
  readonly node: string;
  readonly qemu: string;
}

export async function describeMachine(): Promise<Machine> {
  const qemu = await run('qemu-system-x86_64', ['--version']);
  const mount = await run('findmnt', ['--noheadings', '--first-only', '--output=FSTYPE', '--target', '/tmp']);
  const cpuInfo = readFileSync('/proc/cpuinfo', 'utf8');
  return {
    processor: /^model name\s*: (.*)$/m.exec(cpuInfo)?.[1] ?? 'unknown',
    cores: availableParallelism(),
    memoryMib: Math.round(totalmem() / 1024 ** 2),
    isVirtual: /^flags.* hypervisor\b/m.test(cpuInfo),
    hasKvm: existsSync('/dev/kvm') && (await testAccelerator()).accelerator === 'kvm',
    fileSystem: mount.stdout.trim(),
    system: /^PRETTY_NAME="(.*)"$/m.exec(readFileSync('/etc/os-release', 'utf8'))?.[1] ?? 'unknown',
    isNested: process.env.RYOKAN_IN_DEBIAN13 === '1',
    kernel: release(),
    node: process.versions.node,
    qemu: /version (\S+)/.exec(qemu.stdout)?.[1] ?? 'unknown',
  };
}

export function machineText(machine: Machine): string {
  const { processor, cores, memoryMib, system, kernel, node, qemu, hasKvm } = machine;
  const memory = `${(memoryMib / 1024).toFixed(1)} GiB`;
  return `${processor}, ${cores} cores, ${memory}, ${system}, Linux ${kernel}, Node.js ${node}, QEMU ${qemu} ${hasKvm ? 'with' : 'without'} KVM`;
}

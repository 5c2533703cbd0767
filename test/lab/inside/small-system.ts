/** Installs the running system of test/support/lab/mirror with the installer's own steps. Runs on User-Mode Linux. */
import { configureGrub, installBootLoaders } from '../../../packages/installer/src/install/boot.ts';
import { configureSystem } from '../../../packages/installer/src/install/configure.ts';
import { markInstalled, partitionDisks } from '../../../packages/installer/src/install/disks.ts';
import {
  createFileSystems,
  mountFileSystems,
  mountKernelFileSystems,
} from '../../../packages/installer/src/install/file-systems.ts';
import type { Machine } from '../../../packages/installer/src/install/machine.ts';
import { makePlan } from '../../../packages/installer/src/plan/make-plan.ts';
import type { Plan } from '../../../packages/installer/src/plan/plan.ts';
import {
  accepted,
  sampleAnswer,
  sampleDisk,
  sampleInventory,
} from '../../../packages/installer/src/testing/machines.fixture.ts';
import { run } from '../../../packages/server/src/host/process/exec.ts';

const MiB = 1024 ** 2;
export const shell = async (script: string): Promise<string> =>
  (await run('sh', ['-ec', script])).stdout.trim();

const setups = {
  lvm: {},
  md: { md: { raid: 'raid1' } },
  btrfs: { filesystem: 'btrfs', btrfs: { raid: 'raid1' } },
} as const;
type Layout = keyof typeof setups;

/** Returns the installer's plan with smaller volumes, because md copies all of a partition. */
function smallPlan(kind: Layout, kernelArguments: readonly string[]): Plan {
  const names = kind === 'lvm' ? ['xvdb'] : ['xvdb', 'xvdc'];
  const inventory = sampleInventory({ bootMode: 'bios', disks: names.map((name) => sampleDisk(name, 8)) });
  const plan = accepted(makePlan(sampleAnswer({ 'disk-list': names, ...setups[kind] }), inventory));
  const sizeBytes = (kind === 'btrfs' ? 3000 : 160) * MiB;
  return {
    ...plan,
    boot: {
      ...plan.boot,
      kernelArguments: [
        ...plan.boot.kernelArguments,
        'console=ttyS0',
        'mitigations=off',
        'norandmaps',
        ...kernelArguments,
      ],
    },
    disks: plan.disks.map((disk) => ({
      ...disk,
      partitions: disk.partitions.map((part) => (part.purpose === 'system' ? { ...part, sizeBytes } : part)),
    })),
    volumeGroup: plan.volumeGroup && {
      ...plan.volumeGroup,
      volumes: plan.volumeGroup.volumes.map((volume) => ({
        ...volume,
        sizeBytes: (volume.name === 'root' ? 140 : 8) * MiB,
      })),
    },
  };
}

/** Copying /usr would take minutes. The system gets only a few programs, and the rest is mounted. */
const copySystem = `cd /target
mkdir -p host root tmp usr/bin usr/lib usr/lib64 usr/sbin var/lib/dpkg/updates
cp -a --parents /bin /sbin /lib /lib64 /boot /etc /var/cache/debconf .
cp --parents /var/lib/dpkg/status /var/lib/dpkg/info/format /var/lib/dpkg/info/grub-pc.* .
rm -r etc/grub.d/[2-4]*
programs='/bin/sh /bin/busybox /bin/findmnt'
cp --parents $programs $(ldd $programs | grep -o '/lib[^ ]*' | sort -u) .
mount --bind /usr usr`;

/** Installs on /dev/xvdb and, for a mirror, /dev/xvdc. `customize` changes /target before GRUB is installed. */
export async function installSmallSystem(
  kind: Layout,
  kernelArguments: readonly string[],
  customize: () => Promise<void>,
): Promise<void> {
  const plan = smallPlan(kind, kernelArguments);
  const machine: Machine = {
    run,
    probe: async () => sampleInventory(),
    target: '/target',
    medium: '',
    image: '',
    pool: '/srv',
  };
  await partitionDisks(machine, plan.disks);
  const fileSystems = await createFileSystems(machine, plan);
  await mountFileSystems(machine, fileSystems.slice(0, 1));
  await shell(copySystem);
  await mountFileSystems(machine, fileSystems.slice(1));
  await mountKernelFileSystems(machine);
  await configureSystem(machine, plan, { rootPassword: { hashed: '*' } }, fileSystems);
  await configureGrub(machine, plan);
  await customize();
  await installBootLoaders(machine, plan, fileSystems);
  await run('umount', ['--recursive', '/target']);
  await markInstalled(machine, plan.disks);
  if (plan.mirror) await run('mdadm', ['--wait', plan.mirror.path], { okCodes: [0, 1] });
}

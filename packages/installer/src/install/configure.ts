/** Turns the unpacked image into this node: settings, identity and the tasks of the first boot. */
import { randomBytes, randomUUID } from 'node:crypto';
import { appendFile, mkdir, readFile, rm, symlink } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { writeFileAtomic } from '@ryokan/server/host/files.ts';
import { bannerFile, type FirstBootState, stateFile, stateFolder } from '../first-boot/state.ts';
import type { Plan, Secrets } from '../plan/plan.ts';
import { type CreatedFileSystem, fstabOf } from './file-systems.ts';
import { inTarget, type Machine } from './machine.ts';

export async function writeInTarget(
  { target }: Machine,
  path: string,
  content: string | Uint8Array,
  mode = 0o644,
): Promise<void> {
  const file = join(target, path);
  await mkdir(dirname(file), { recursive: true, mode: path.startsWith('/root/') ? 0o700 : 0o755 });
  await writeFileAtomic(file, content, { mode });
}

/** Also without ZFS and Ceph, which can be added later. */
const lvmFilter = `
# Written by the installer of Ryokan: volume groups on ZFS and Ceph volumes belong to guests.
devices {
\tglobal_filter = ["r|/dev/zd.*|", "r|/dev/rbd.*|"]
}
`;

export async function configureSystem(
  machine: Machine,
  plan: Plan,
  { rootPassword }: Secrets,
  fileSystems: readonly CreatedFileSystem[],
): Promise<void> {
  for (const { path, content, mode } of plan.files)
    await writeInTarget(machine, path, content, Number.parseInt(mode, 8));
  await writeInTarget(machine, '/etc/fstab', fstabOf(fileSystems));
  await appendFile(join(machine.target, 'etc/lvm/lvmlocal.conf'), lvmFilter);
  const localtime = join(machine.target, 'etc/localtime');
  await rm(localtime, { force: true });
  await symlink(`/usr/share/zoneinfo/${plan.system.timezone}`, localtime);
  if ('plain' in rootPassword)
    await inTarget(machine, 'chpasswd', [], { input: `root:${rootPassword.plain}\n` });
  else await inTarget(machine, 'chpasswd', ['--encrypted'], { input: `root:${rootPassword.hashed}\n` });
  if (plan.mirror) {
    const { stdout } = await machine.run('mdadm', ['--detail', '--brief', plan.mirror.path]);
    await writeInTarget(machine, '/etc/mdadm/mdadm.conf', `HOMEHOST <system>\nMAILADDR root\n${stdout}`);
  }
}

export interface Identity {
  readonly machineId: string;
  /** The lines of the .pub files, by key type. */
  readonly sshHostKeys: Readonly<Record<string, string>>;
}

/** Creates the keys and IDs that the image lacks. The node creates its own keys at its first start. */
export async function createIdentity(machine: Machine, { system }: Plan): Promise<Identity> {
  const machineId = randomUUID().replaceAll('-', '');
  await writeInTarget(machine, '/etc/machine-id', `${machineId}\n`, 0o444);
  await writeInTarget(machine, '/var/lib/systemd/random-seed', randomBytes(32), 0o600);
  await createInitiatorNames(machine);
  const sshHostKeys: Record<string, string> = {};
  for (const type of ['ecdsa', 'ed25519', 'rsa']) {
    const file = join(machine.target, `etc/ssh/ssh_host_${type}_key`);
    await machine.run('ssh-keygen', [
      '-q',
      '-t',
      type,
      '-N',
      '',
      '-C',
      `root@${system.hostname}`,
      '-f',
      file,
    ]);
    sshHostKeys[type] = (await readFile(`${file}.pub`, 'utf8')).trim();
  }
  return { machineId, sshHostKeys };
}

/** open-iscsi and nvme-cli keep these files. nvme-cli would use the board's UUID, which is not always unique. */
async function createInitiatorNames(machine: Machine): Promise<void> {
  const iscsiName = `iqn.1993-08.org.debian:01:${randomBytes(6).toString('hex')}`;
  await writeInTarget(machine, '/etc/iscsi/initiatorname.iscsi', `InitiatorName=${iscsiName}\n`, 0o600);
  const hostId = randomUUID();
  await writeInTarget(machine, '/etc/nvme/hostid', `${hostId}\n`);
  await writeInTarget(machine, '/etc/nvme/hostnqn', `nqn.2014-08.org.nvmexpress:uuid:${hostId}\n`);
}

const scriptOrderings = {
  'before-network': [
    'DefaultDependencies=no',
    'After=local-fs.target',
    'Wants=network-pre.target',
    'Before=network-pre.target networking.service',
  ],
  'network-online': ['Wants=network-online.target', 'After=network-online.target', 'Before=ryokan.service'],
  'fully-up': ['After=ryokan.service ryokan-first-boot.service'],
};

/** The flag is removed first, so that a script that reboots the machine does not run again. */
const scriptUnit = (ordering: keyof typeof scriptOrderings): string => `# Written by the installer of Ryokan.
[Unit]
Description=First-boot script of the answer file
ConditionPathExists=${stateFolder}/script-pending
${scriptOrderings[ordering].join('\n')}

[Service]
Type=oneshot
RemainAfterExit=yes
ExecStartPre=/usr/bin/rm ${stateFolder}/script-pending
ExecStart=${stateFolder}/script

[Install]
WantedBy=multi-user.target
`;

export async function prepareFirstBoot(
  machine: Machine,
  plan: Plan,
  { alerts, clusterToken, firstBootScript }: Secrets,
  zfsPoolGuid: string | undefined,
): Promise<void> {
  const { system, storages, cluster, firstBoot, network } = plan;
  const state: FirstBootState = {
    node: {
      mailto: system.mailto,
      keyboard: system.keyboard,
      storages,
      ...(zfsPoolGuid ? { zfsPoolGuid } : {}),
    },
    ...(alerts ? { alerts } : {}),
    ...(cluster && clusterToken
      ? { cluster: { ...cluster, token: clusterToken, link: network.address } }
      : {}),
  };
  await mkdir(join(machine.target, stateFolder), { recursive: true, mode: 0o700 });
  await writeInTarget(machine, stateFile, JSON.stringify(state), 0o600);
  await writeInTarget(
    machine,
    bannerFile,
    'Ryokan is starting for the first time. Its address will appear here.\n\n',
  );
  const units = [
    'ryokan-first-clock.service',
    'ryokan-first-boot.service',
    'ryokan-banner.service',
    'networking.service',
  ];
  if (firstBoot && firstBootScript) {
    const unit = 'ryokan-first-boot-script.service';
    await writeInTarget(machine, `${stateFolder}/script`, firstBootScript, 0o700);
    await writeInTarget(machine, `${stateFolder}/script-pending`, '');
    await writeInTarget(machine, `/etc/systemd/system/${unit}`, scriptUnit(firstBoot.ordering));
    units.push(unit);
  }
  await inTarget(machine, 'systemctl', ['--root=/', 'enable', ...units]);
}

/**
 * Runs every command in the code blocks of docs/guide through a shell on a single node, as a reader would
 * type it.
 */
import { copyFile, mkdir, mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { run } from '../../packages/server/src/host/process/exec.ts';
import { mountBtrfs } from '../support/containers/containers.ts';
import { writeBusyboxTemplate } from '../support/images/busybox-template.ts';
import { writeConfigDb } from '../support/import/old-host.ts';
import { manualCommands } from '../support/node/manual-commands.ts';
import { projectRoot, startNode, type TestNode } from '../support/node/node.ts';

/** Commands that are skipped, each with a reason. The first matching pattern applies. */
const skippedCommands: readonly (readonly [pattern: RegExp, reason: string])[] = [
  [/^sudo .*\b(systemctl|install-service)\b/, 'needs systemd: test/lab/kvm-machine.test.ts'],
  [/^(sudo )?\.\/ryokan lab\b/, 'starts three machines: test/integration/cluster/lab-command.test.ts'],
  [/^sudo |^\.\/ryokan |^ryokan status/, 'works on the service of the whole machine: ryokan-command.test.ts'],
  [/^pvecm |\/cluster\/config\/| pve2\b/, 'needs several nodes: test/cluster'],
  [/^pvenode updates /, 'changes the packages of the machine: test/integration/node/debian-package.test.ts'],
  [/ \/dev\//, 'could erase a disk of this machine: test/lab/disk-replacement.test.ts'],
  [/^ryokan image save /, 'names a guest of the reader: test/integration/vm/save-image.test.ts'],
  [/^ryokan launch /, 'downloads an image: test/lab/launch-debian.test.ts'],
  [/^ryokan \w+ wiki\b/, 'needs a stack: test/journeys/stack.test.ts'],
  [/^ryokan (updates?|rollback test-web) /, 'needs a mirror: test/journeys/guest-updates.test.ts'],
  [/^ryokan (logs|update-image) db/, 'needs a registry: test/journeys/application.test.ts'],
  [/^ryokan (ssh|console) /, 'needs a login: test/journeys/first-run.test.ts and guests-by-name.test.ts'],
  [/^ryokan (standby|site pair) |--failback/, 'needs another site: test/journeys/second-site.test.ts'],
  [/^ryokan site add-pve /, 'needs a token: test/integration/backup/sites.test.ts'],
  [/^ryokan selftest(?! --plan)/, 'takes minutes: test/integration/node/selftest.test.ts'],
  [/^ryokan sdn apply|^pvesh set \/cluster\/sdn$/, 'changes the network: test/cluster/sdn.test.ts'],
  [/^ryokan (down|restore-config|restore-node)\b/, 'stops the node or replaces its configuration'],
  [/^qmrestore |^pct restore /, 'names an archive of the reader'],
  [
    /realm|^(?!ryokan snapshot-job).*--schedule/,
    'needs a directory or a schedule of the reader: realms-node.test.ts',
  ],
  [
    /^pvesm (scan|add) (lvm|lvmthin|zfspool|nfs|cifs|cephfs|rbd|iscsi|pbs|s3)\b/,
    'needs a storage of the reader',
  ],
  [
    /^vzdump (copy|restore-disk|restore-config|restore-differential|boot-test) /,
    'names a backup or storage of the reader',
  ],
  [/ (san|tank)(:|$)/, 'needs a storage of the reader'],
  [/\/disks\/(lvmthin|zfs)\b/, 'needs empty disks'],
  [/^pvesm san |\/cluster\/multipath/, 'needs a SAN: test/lab/san.test.ts'],
  [/remote-migrate/, 'needs another cluster: test/integration/migration/remote.test.ts'],
  [/test-watchdog/, 'restarts the machine'],
  [/download-url/, 'needs a web server: test/integration/storage/dir.test.ts'],
  [/^ryokan port-forward /, 'needs a NAT bridge: test/integration/network/port-forwards.test.ts'],
  [/--signing-key/, 'names a key file of the reader'],
  [/nat-bridge/, 'changes the network: test/integration/network/nat-bridge.test.ts'],
  [/\/network --iface|^ryokan network /, 'changes the network: host-network.test.ts'],
  [/^pveceph |\/ceph\/|^pvesm set ceph/, 'needs a Ceph cluster: test/ceph'],
  [/^pvenode acme |--acme/, 'needs an ACME server: test/integration/node/certificates.test.ts'],
  [/^pvenode (service restart|time-sync set) /, 'needs systemd: test/lab/node-system.test.ts'],
  [/^ryokan installer prepare-iso /, 'needs the ISO: test/lab/installer'],
  [/^ryokan metrics add /, 'needs a metric server: test/integration/node/metrics.test.ts'],
  [
    /^ryokan notification (add|authorize|confirm|test|retry|setup)( |$)/,
    'needs a server: test/integration/node/notifications.test.ts',
  ],
  [/-aside-/, 'names a volume of the reader'],
];

/** Values in the guide and their replacements in the test environment. */
const substitutions: readonly (readonly [string, string])[] = [
  ['debian-13-standard_13_amd64.tar.zst', 'busybox.tar.gz'],
  ['/mnt/usb1', '"$BTRFS"'],
  // test/journeys/class.test.ts has a node whose network can be changed.
  ['--own-networks --forward-ssh', '--bridge vmbr0'],
  // The key is shown only once, and several pages ask for it.
  ['vzdump recovery-key', 'vzdump recovery-key --replace 1'],
  ['local:64', 'local:1'],
  ['local:32', 'local:1'],
  ['local:8', 'local:1'],
  ['fast:32', 'fast:1'],
  ['--memory 2048', '--memory 64'],
  ['/nodes/pve1/', '/nodes/NODE/'],
  ['--image debian-13 --container', '--image local:vztmpl/busybox.tar.gz --container'],
];

/** These commands ask for a confirmation on a terminal. */
const asksFirst = /^ryokan (undo$|(remove|rollback|class (password|reset|remove)) )/;

const vm = 'qm create 100 --name web --memory 64 --scsi0 local:1 --net0 virtio,bridge=vmbr0';
const ct = 'pct create 101 local:vztmpl/busybox.tar.gz --rootfs local:1 --hostname db --unprivileged 1';
const backupStorage = 'pvesm add dir backup --path "$HOME/backup" --content backup';
const siteStorage = (name: string) =>
  `pvesm add dir ${name} --path "$HOME/${name}" --content backup --deduplicate 1`;
const certificate =
  'openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=test1 -keyout privkey.pem -out fullchain.pem';
const demo = 'pct create 100 local:vztmpl/busybox.tar.gz --rootfs local:1 --hostname demo --unprivileged 1';
const iso = 'pvesm upload local ./debian-13-netinst.iso';
/** Returns a command that prints the first code block of a language on a page. */
const example = (page: string, language: string): string =>
  `sed -n '1,/^...${language}$/d; /^\`/q; p' '${projectRoot}/docs/guide/${page}.md'`;
/** Setup commands that create what each page assumes to exist. */
const setupCommands: Readonly<Record<string, readonly string[]>> = {
  backup: [vm, ct, backupStorage],
  'backup-reference': [
    backupStorage,
    'pvesm set backup --deduplicate 1 --encryption-key autogen',
    'openssl genrsa 3072 | openssl rsa -pubout -out master-public.pem',
  ],
  certificates: [certificate],
  classes: ['pveum user add sato@pve', `printf '%s\\n' login,name ann,Ann bob,Bob > names.csv`],
  everyday: [
    demo,
    'pct start 100 && ryokan exec demo -- touch /etc/hosts && pct stop 100',
    'mkdir site && touch site/index.html',
  ],
  firewall: [vm],
  // Create the files that the reader would have copied from the old node.
  'from-proxmox': [
    `${ct} && pct config 101 | grep -v ^digest > 101.conf && cp -a "$IMAGES/101" . && pct destroy 101`,
    'cp -a 101 "$IMAGES/"',
    'mkdir "$IMAGES/120" && cp disk1.qcow2 "$IMAGES/120/vm-120-disk-0.qcow2"',
    `printf '%s\\n' 'memory: 64' 'scsi0: local:120/vm-120-disk-0.qcow2' 'scsi1: local-lvm:vm-120-disk-0' > 120.conf`,
  ],
  health: [vm, 'pvesh set /cluster/backup/default-backup --enabled 0'],
  'many-guests': [vm, 'ryokan power-job add evening --action shutdown --vmid 100 --schedule 22:00'],
  metrics: ['ryokan metrics add carbon --type graphite --server 127.0.0.1 --port 2003 --disable 1'],
  notifications: [
    'pvesh create /cluster/notifications/endpoints/sendmail --name chat --mailto-user root@pam --disable 1',
  ],
  applications: [
    `${certificate} && cp fullchain.pem ca.pem`,
    'umoci init --layout app && umoci new --image app:1.0 && tar -C app -cf app.tar .',
  ],
  quotas: [
    'pveum pool add web',
    'pveum group add students && pveum user add student@pve --groups students',
    `${vm.replace('100', '500')} && qm template 500`,
  ],
  restore: [vm],
  'backup-storage': [vm],
  'roster-files': [`printf '%s\\n' Name,Email Total, Ann,ann@example.org > names.csv`],
  sdn: ['pveum pool add team'],
  'network-reference': [
    vm,
    ct,
    'pvesh create /cluster/sdn/zones --zone home --type simple --ipam pve',
    'pvesh create /cluster/sdn/vnets --vnet net1 --zone home',
    'pvesh create /cluster/sdn/vnets/net1/subnets --subnet 10.0.0.0/24 --type subnet',
  ],
  'second-site': [siteStorage('backups')],
  'service-checks': [ct.replace('101', '200')],
  snapshots: [vm, ct],
  start: [demo, backupStorage],
  undo: [
    'ryokan remove all --from-trash --yes',
    demo,
    'ryokan remove demo --yes',
    'pveum acl modify /vms --users admin@pve --roles PVEAuditor',
  ],
  'storage-reference': [vm, iso, 'pvesm add dir fast --path "$HOME/fast"'],
  templates: [vm],
  installer: [
    `${example('installer', 'toml')} > answer.toml`,
    `${example('installer-reference', 'json')} > inventory.json`,
  ],
  users: [vm, ct],
  volumes: [vm, 'pvesm add dir fast --path "$HOME/fast"'],
  vms: [
    iso,
    ...['windows', 'virtio-win'].map(
      (name) => `xorriso -as mkisofs -o ${name}.iso disk1.qcow2 && pvesm upload local ./${name}.iso`,
    ),
  ],
};

let node: TestNode;
let folder: string;
let btrfs: Awaited<ReturnType<typeof mountBtrfs>>;

beforeAll(async () => {
  btrfs = await mountBtrfs();
  node = await startNode({ natBridge: true });
  folder = await mkdtemp(join(tmpdir(), 'ryokan-manual-'));
  await mkdir(join(folder, '.ssh'));
  await run('ssh-keygen', ['-q', '-t', 'ed25519', '-N', '', '-f', join(folder, '.ssh/id_ed25519')]);
  await writeFile(join(folder, 'debian-13-netinst.iso'), Buffer.alloc(64 * 1024));
  const image = join(folder, 'debian-13-genericcloud-amd64.qcow2');
  await run('qemu-img', ['create', '-q', '-f', 'qcow2', image, '16M']);
  await copyFile(image, join(folder, 'disk1.qcow2'));
  await mkdir(join(folder, 'fast'));
  await writeConfigDb(join(folder, 'old'), {
    'nodes/pve/qemu-server/300.conf': 'memory: 64\n',
    'storage.cfg': 'dir: local\n\tpath /var/lib/vz\n',
    'user.cfg': 'user:adopted@pve:1:0::::::\n',
  });
  await writeBusyboxTemplate(join(folder, 'busybox.tar.gz'));
  await shell('pvesm upload local ./busybox.tar.gz --content vztmpl');
});
afterAll(async () => {
  await node?.stop();
  await btrfs?.remove();
  if (folder) await rm(folder, { recursive: true, force: true });
});

async function shell(command: string): Promise<void> {
  const env = {
    ...process.env,
    HOME: folder,
    PATH: `${join(projectRoot, 'bin')}:${process.env.PATH}`,
    RYOKAN_DATA: node.dataDir,
    IMAGES: join(node.dataDir, 'storage/images'),
    BTRFS: btrfs.path,
    LC_ALL: 'C.UTF-8',
  };
  const options = { cwd: folder, env, input: 'A-long-Password-1\nA-long-Password-1\n', timeout: 60_000 };
  // The exit code 1 of `ryokan doctor` reports a warning, such as a guest without a backup job.
  const okCodes = command.startsWith('ryokan doctor') ? [0, 1] : [0];
  await run('bash', ['-c', command], { ...options, okCodes });
}

const adaptCommand = (command: string): string =>
  substitutions
    .reduce(
      (text, [reader, test]) => text.replaceAll(reader, test),
      asksFirst.test(command) ? `${command} --yes` : command,
    )
    .replaceAll(/\bNODE\b/g, node.name)
    .replaceAll('/mnt/', `${folder}/`)
    .replaceAll('/root/', `${folder}/`);

/** Removes the guests, storages and files that a page created, so the next page starts clean. */
async function cleanUp(): Promise<void> {
  const admin = await node.admin();
  for (const { type, vmid } of (await admin.get('/cluster/resources', { type: 'vm' })) as {
    type: string;
    vmid: number;
  }[]) {
    const tool = type === 'lxc' ? 'pct' : 'qm';
    await shell(`${tool} stop ${vmid}; ${tool} destroy ${vmid}`).catch(() => undefined);
  }
  for (const command of [
    'pvenode cert delete',
    'pvesh delete /cluster/notifications/matchers/default-matcher',
    'pvesh delete /cluster/notifications/endpoints/smtp/office',
    'pvesh delete /cluster/notifications/endpoints/smtp/m365',
    'pveum pool delete web',
    'pvesm remove fast',
    'pvesm remove backup',
    'pvesm remove usb1',
    'pvesm free local:iso/debian-13-netinst.iso',
  ])
    await shell(command).catch(() => undefined);
}

describe('user guide commands', () => {
  const pages = [...manualCommands()].map(
    ([page, commands]) =>
      [
        page,
        commands.filter((command) => !skippedCommands.some(([pattern]) => pattern.test(command))),
      ] as const,
  );

  test.each(pages.filter(([, commands]) => commands.length > 0))(
    'runs the commands on the page %s',
    async (page, commands) => {
      for (const command of setupCommands[page] ?? []) await shell(command);
      const failed: string[] = [];
      for (const command of commands)
        await shell(adaptCommand(command)).catch((error: Error) =>
          failed.push(`${command}\n  ${error.message}`),
        );
      await cleanUp();
      expect(failed).toEqual([]);
    },
  );
});

test('every skip pattern matches at least one command in the guide', () => {
  const all = [...manualCommands().values()].flat();
  expect(all.length).toBeGreaterThan(80);
  expect(skippedCommands.filter(([pattern]) => !all.some((command) => pattern.test(command)))).toEqual([]);
});

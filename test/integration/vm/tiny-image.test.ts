/** Starts a node with `up --demo`, and uses the built-in image as a VM and as a container. */
import { mkdtemp, readFile, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { inProject } from '../../../scripts/checkout.ts';
import { type ContainerLab, openContainerLab } from '../../support/containers/containers.ts';
import { ensureTiny } from '../../support/images/built-in-image.ts';
import { waitFor } from '../../support/node/wait.ts';

let lab: ContainerLab;
let home: string;

const key = () => join(home, '.ssh/ryokan');
const cli = (words: string) => lab.node.cliWith({ timeout: 300_000 }, ...words.split(' '));
const sshOptions = () => [
  ...['-F/dev/null', `-i${key()}`, '-oBatchMode=yes', '-oConnectTimeout=20'],
  ...['-oStrictHostKeyChecking=no', '-oUserKnownHostsFile=/dev/null'],
];
const ssh = async (target: string, command: string) =>
  (await lab.run('ssh', ...sshOptions(), target, command)).trim();
const sshAfterBoot = (target: string, command: string) =>
  waitFor(() => ssh(target, command).catch(() => undefined), { timeout: 180, every: 1000, what: target });

/** Debian 13's ssh-keyscan also prints comments on stdout. */
async function hostKeyOf(address: string, type = 'ed25519'): Promise<string | undefined> {
  const key = /^[^#\s]+ \S+ (\S+)$/m.exec(await lab.run('ssh-keyscan', '-T20', `-t${type}`, address))?.[1];
  expect(key).toBeDefined();
  return key;
}

async function addressOf(type: 'qemu' | 'lxc', vmid: number): Promise<string> {
  const path = `${lab.node.path}/${type}/${vmid}/addresses`;
  const first = async () => (await lab.admin.get<{ addresses: { address: string }[] }>(path)).addresses[0];
  return (await waitFor(first, { timeout: 180, every: 1000, what: `the address of ${vmid}` })).address;
}

beforeAll(async () => {
  await ensureTiny();
  home = await mkdtemp(join(tmpdir(), 'ryokan-demo-'));
  const env = { HOME: home, SUDO_USER: '' };
  lab = await openContainerLab('tiny1', { natBridge: true, args: ['--demo'], env });
}, 900_000);

afterAll(async () => {
  await lab?.close();
  await rm(home, { recursive: true, force: true });
});

test('gives the demo VM its name, the key of root, its whole disk, and consoles', async () => {
  const target = `root@${await addressOf('qemu', 100)}`;
  expect(await ssh(target, 'hostname')).toBe('demo');
  expect(Number(await ssh(target, "df -m / | awk 'NR == 2 { print $2 }'"))).toBeGreaterThan(1900);
  expect(await ssh(target, 'ps -o tty,args | grep -c "[-]sh$"')).toBe('2');
  await lab.run('scp', ...sshOptions(), `${key()}.pub`, `${target}:copied`);
  expect(await ssh(target, 'cat copied')).toBe((await readFile(`${key()}.pub`, 'utf8')).trim());
});

test('starts the stopped demo VM in a second run, with its files and host key', async () => {
  const address = await addressOf('qemu', 100);
  const hostKey = await hostKeyOf(address);
  await ssh(`root@${address}`, 'echo kept >note');
  await cli('qm shutdown 100');
  const { stdout } = await lab.node.up();
  expect(stdout).toMatch(/\/login-link#\S+\n.*ryokan ssh demo --data /);
  expect(await lab.admin.get(`${lab.node.path}/qemu`)).toHaveLength(2);
  expect(await sshAfterBoot(`root@${address}`, 'cat note')).toBe('kept');
  expect(await ssh(`root@${address}`, 'dmesg')).not.toMatch(/recovery/);
  expect(await hostKeyOf(address)).toBe(hostKey);
}, 600_000);

test('gives a clone its own host key, and applies a new user and a static address', async () => {
  const original = await addressOf('qemu', 100);
  await ssh(`root@${original}`, 'echo cloned >note; sync');
  await cli('qm clone 100 110 --name copy --full 1');
  const address = original.replace(/\d+$/, '9');
  const gateway = original.replace(/\d+$/, '1');
  await cli(
    `qm set 110 --agent 0 --ciuser ann --cipassword secret --ipconfig0 ip=${address}/24,gw=${gateway}`,
  );
  await cli('qm start 110');
  expect(await sshAfterBoot(`ann@${address}`, 'echo $(whoami) $(hostname)')).toBe('ann copy');
  expect(await ssh(`ann@${address}`, 'ip route')).toContain(`default via ${gateway}`);
  expect(await ssh(`root@${address}`, 'cat note; grep ^ann /etc/shadow')).toMatch(/^cloned\nann:\$/);
  expect(await ssh(`root@${address}`, 'ps -o args | grep -c "[-]sh$" || true')).toBe('0');
  for (const type of ['ed25519', 'ecdsa'])
    expect(await hostKeyOf(address, type)).not.toBe(await hostKeyOf(original, type));
  // Without the agent, this presses the ACPI power button.
  await cli('qm shutdown 110');
}, 600_000);

test('launches a container that takes the key, keeps its host key and shuts down', async () => {
  await cli(`launch tiny box --container --disk 1 --ssh-public-keys ${key()}.pub`);
  const address = await addressOf('lxc', 101);
  expect(await ssh(`root@${address}`, 'hostname')).toBe('box');
  const hostKey = await hostKeyOf(address);
  await cli('pct shutdown 101');
  await cli('pct start 101');
  await sshAfterBoot(`root@${address}`, 'hostname');
  expect(await hostKeyOf(address)).toBe(hostKey);
}, 600_000);

test('finds the address of a guest that has sent no packet', async () => {
  await lab.run('ip', 'link', 'add', 'lan0', 'up', 'type', 'bridge');
  await cli('pct set 101 --net0 name=eth0,bridge=lan0,ip=manual');
  // LXC's control socket is abstract, so it exists only in the node's network namespace.
  const pct = [`RYOKAN_DATA=${lab.node.dataDir}`, inProject('ryokan'), 'pct'];
  for (const change of ['flush', 'add 192.168.7.50/24'])
    await lab.run('env', ...pct, ...`exec 101 -- ip -4 address ${change} dev eth0`.split(' '));
  expect((await cli('list box')).stdout).toContain('root@192.168.7.50');
});

test('saves the running demo VM as an image, whose clone boots with its files and a new host key', async () => {
  const original = await addressOf('qemu', 100);
  const hostKey = await hostKeyOf(original);
  await ssh(`root@${original}`, 'echo saved >note; sync');
  expect((await cli('image save demo golden')).stdout).toContain('reset the machine ID');
  const { stdout } = await cli(`launch golden second --ssh-public-keys ${key()}.pub --output-format json`);
  const address = await addressOf('qemu', JSON.parse(stdout)[0].vmid);
  expect(await ssh(`root@${address}`, 'echo $(hostname) $(cat note)')).toBe('second saved');
  expect(await hostKeyOf(address)).not.toBe(hostKey);
  expect(await hostKeyOf(original)).toBe(hostKey);
}, 600_000);

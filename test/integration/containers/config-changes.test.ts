/**
 * Tests container changes: network hotplug, volumes, devices, permissions, the firewall and concurrent
 * operations.
 */
import { readFileSync } from 'node:fs';
import { mkdir, readFile, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { busyboxTemplate, type ContainerLab, openContainerLab } from '../../support/containers/containers.ts';

let lab: ContainerLab;

beforeAll(async () => {
  lab = await openContainerLab('ct2');
  await lab.create(200, { net0: 'name=eth0,bridge=vmbr0,ip=192.0.2.10/24,host-managed=1', start: 1 });
});
afterAll(() => lab?.close());

const pendingKeys = async () =>
  (await lab.admin.get<{ key: string; pending?: string }[]>(lab.path(200, '/pending')))
    .filter(({ pending }) => pending !== undefined)
    .map(({ key }) => key);

test('hotplugs, updates and unplugs network devices', async () => {
  expect(await lab.inside(200, 'ip -o -4 addr show eth0')).toContain('192.0.2.10/24');
  await lab.set(200, { net1: 'name=lan,bridge=vmbr0,ip=198.51.100.7/24,hwaddr=BC:24:11:AA:BB:CC' });
  expect(await lab.inside(200, 'ip -o addr show lan')).toContain('198.51.100.7/24');
  const interfaces = await lab.admin.get<{ name: string; hwaddr: string; inet?: string }[]>(
    lab.path(200, '/interfaces'),
  );
  expect(interfaces.find(({ name }) => name === 'lan')).toMatchObject({
    hwaddr: 'bc:24:11:aa:bb:cc',
    inet: '198.51.100.7/24',
  });
  await lab.set(200, { net1: 'name=lan,bridge=vmbr0,ip=198.51.100.8/24,hwaddr=BC:24:11:AA:BB:CC' });
  expect(await lab.inside(200, 'ip -o addr show lan')).toContain('198.51.100.8/24');
  await lab.set(200, { delete: 'net1' });
  expect(await lab.inside(200, 'ip -o link')).not.toContain('lan');
  expect(await pendingKeys()).toEqual([]);
});

test('keeps a network device when only its link state and the case of its MAC address change', async () => {
  const net2 = 'name=small,bridge=vmbr0,hwaddr=bc:24:11:aa:bb:01,ip=203.0.113.2/24,gw=203.0.113.1,type=veth';
  const index = () => lab.inside(200, 'cat /sys/class/net/small/ifindex /sys/class/net/small/carrier');
  await lab.set(200, { net2 });
  expect((await lab.config(200)).net2).toContain('hwaddr=bc:24:11:aa:bb:01');
  const [before] = (await index()).split('\n');
  await lab.set(200, { net2: `${net2.replace('bc:24:11:aa:bb:01', 'BC:24:11:AA:BB:01')},link_down=1` });
  expect(await index()).toBe(`${before}\n0`);
  await lab.set(200, { delete: 'net2' });
});

test('leaves non-hotpluggable changes pending and rejects invalid ones', async () => {
  await lab.set(200, { hostname: 'later', mp0: 'local:0.05,mp=/srv/data' });
  // The mount point is hotplugged immediately. See operations.test.ts for more such tests.
  expect(await pendingKeys()).toEqual(['hostname']);
  await expect(lab.set(200, { unprivileged: 0 })).rejects.toThrow('cannot be changed');
  await expect(lab.set(200, { delete: 'rootfs' })).rejects.toThrow('rootfs');
  await expect(lab.set(200, { mp1: 'nowhere:1,mp=/x' })).rejects.toThrow('nowhere');
  await expect(lab.set(200, { mp1: '/tmp/../etc,mp=/x' })).rejects.toThrow("'..'");
});

test('leaves a failed network hotplug pending with a reason, and the device keeps working', async () => {
  const { net0 } = await lab.config(200);
  const reason = /tag=5: bridge 'vmbr0' has no physical port/;
  await expect(lab.set(200, { net0: `${net0},tag=5` })).rejects.toThrow(
    /net0":"hotplug problem - tag=5: .*saved/,
  );
  const row = async () =>
    (await lab.admin.get<{ key: string; reason?: string }[]>(lab.path(200, '/pending'))).find(
      ({ key }) => key === 'net0',
    );
  expect(await row()).toMatchObject({
    pending: expect.stringContaining('tag=5'),
    reason: expect.stringMatching(reason),
  });
  expect((await lab.node.cli('pct', 'pending', '200')).stdout).toMatch(reason);
  // Changing the interface name requires a new device. Creating that device fails because the bridge does not
  // exist, so the old device must be kept.
  await expect(lab.set(200, { net0: 'name=lan0,bridge=nosuchbr,ip=192.0.2.10/24' })).rejects.toThrow(
    /hotplug problem - bridge 'nosuchbr' does not exist/,
  );
  expect(await lab.inside(200, 'ip -o -4 addr show eth0')).toContain('192.0.2.10/24');
  expect(await lab.inside(200, 'cat /sys/class/net/eth0/carrier')).toBe('1');
  await lab.set(200, { revert: 'net0' });
  expect(await row()).toEqual({ key: 'net0', value: net0 });
});

test('provides volumes, host directories and host devices after the next start', async () => {
  const shared = join(lab.folder, 'shared folder');
  await mkdir(shared);
  await writeFile(join(shared, 'note'), 'from the node\n');
  await lab.node.cli(
    'pct',
    'set',
    '200',
    '--mp1',
    `${shared},mp=/mnt/shared,ro=1`,
    '--dev0',
    '/dev/zero,mode=0666',
    '--net3',
    'name=off,bridge=vmbr0,link_down=1,host-managed=1,ip=203.0.113.2/24,gw=203.0.113.1',
    '--rootfs',
    `${(await lab.config(200)).rootfs},acl=0`,
  );
  await lab.power(200, 'reboot', { timeout: 30 });
  expect(
    await lab.inside(200, 'hostname; cat /mnt/shared/note; echo data > /srv/data/file; ls /srv/data'),
  ).toBe('later\nfrom the node\nfile\nlost+found');
  await expect(lab.inside(200, 'echo x > /mnt/shared/note')).rejects.toThrow('Read-only');
  expect(await lab.inside(200, 'stat -c "%a %u" /dev/zero; head -c 2 /dev/zero | wc -c')).toBe('666 0\n2');
  expect(await lab.inside(200, 'ip -4 route show dev off')).toMatch(/^default via 203\.0\.113\.1 /m);
  const config = await lab.config(200);
  expect(config.mp0).toMatch(/^local:200\/vm-200-disk-1\.raw,mp=\/srv\/data,size=52M$/);
});

/** Returns the size of the volume in bytes, as seen inside the container. */
const sizeInside = async () => {
  const [blocks, size] = (await lab.inside(200, 'stat -f -c "%b %S" /srv/data')).split(' ');
  return Number(blocks) * Number(size);
};
const resize = (size: string) => lab.admin.run('PUT', lab.path(200, '/resize'), { disk: 'mp0', size });
/** Growing a mounted ext4 file system requires CAP_SYS_RESOURCE (bit 24). */
const mayGrowMounted =
  ((BigInt(`0x${/^CapEff:\s+(\w+)/m.exec(readFileSync('/proc/self/status', 'utf8'))?.[1] ?? '0'}`) >> 24n) &
    1n) ===
  1n;

test('grows the volume of a stopped container and refuses to shrink it', async () => {
  await expect(resize('10M')).rejects.toThrow('shrinking');
  await lab.power(200, 'stop');
  await resize('+100M');
  expect((await lab.config(200)).mp0).toContain('size=152M');
  await lab.power(200, 'start');
  expect(await sizeInside()).toBeGreaterThan(120 * 1024 ** 2);
});

test('grows a mounted volume, or explains what to do if the kernel does not allow it', async () => {
  const grown = resize('300M');
  if (mayGrowMounted) {
    await grown;
    expect(await sizeInside()).toBeGreaterThan(250 * 1024 ** 2);
  } else await expect(grown).rejects.toThrow('stop the container and set the same size again');
});

test('keeps a detached volume as unused until it is deleted', async () => {
  await lab.power(200, 'stop');
  // Only root may add or remove host devices and directories.
  await expect(lab.set(200, { delete: 'dev0' })).rejects.toThrow('only root');
  await lab.node.cli('pct', 'set', '200', '--delete', 'mp0,mp1,dev0,net3');
  const { unused0 } = await lab.config(200);
  expect(unused0).toBe('local:200/vm-200-disk-1.raw');
  await lab.set(200, { delete: 'unused0' });
  const volumes = await lab.admin.get<{ volid: string; content: string }[]>(
    `${lab.node.path}/storage/local/content?vmid=200`,
  );
  expect(volumes.map(({ volid, content }) => [volid, content])).toEqual([
    ['local:200/vm-200-disk-0.raw', 'rootdir'],
  ]);
  expect(await lab.leftovers(200)).toEqual([]);
});

test('runs commands and copies files with pct exec, push and pull', async () => {
  await lab.power(200, 'start');
  const pct = (...args: string[]) =>
    lab.node.namespace.run('env', `RYOKAN_DATA=${lab.node.dataDir}`, ...ryokan, 'pct', ...args);
  const ryokan = [join(import.meta.dirname, '../../../ryokan')];
  const file = join(lab.node.dataDir, 'pushed');
  await writeFile(file, 'content\n');
  await pct('push', '200', file, '/root/here', '--perms', '0600');
  await expect(pct('push', '200', '/etc', '/root/here')).rejects.toThrow('is a directory');
  expect(await pct('exec', '200', '--', 'stat', '-c', '%a %s', '/root/here')).toBe('600 8\n');
  await pct('pull', '200', '/root/here', `${file}.back`);
  await expect(pct('pull', '200', '/root/missing', `${file}.back`)).rejects.toMatchObject({ code: 1 });
  expect(await readFile(`${file}.back`, 'utf8')).toBe('content\n');
  await expect(pct('exec', '200', '--', 'sh', '-c', 'exit 7')).rejects.toMatchObject({ code: 7 });
  await rm(file);
});

test('supports the firewall API for containers and applies the rules to their network devices', async () => {
  const base = lab.path(200, '/firewall');
  await lab.admin.call('PUT', '/cluster/firewall/options', { enable: 1 });
  await lab.admin.call('PUT', `${base}/options`, { enable: 1 });
  await lab.admin.call('POST', `${base}/rules`, {
    type: 'in',
    action: 'ACCEPT',
    proto: 'tcp',
    dport: '22',
    enable: 1,
  });
  await lab.admin.call('POST', `${base}/ipset`, { name: 'ours' });
  expect(await lab.admin.get(`${base}/rules`)).toMatchObject([{ action: 'ACCEPT', pos: 0 }]);
  await lab.set(200, { net0: 'name=eth0,bridge=vmbr0,ip=192.0.2.10/24,firewall=1' });
  expect(await lab.admin.get(`${base}/status`)).toMatchObject({ guest: 1, cards: ['net0'], problems: [] });
  expect(await lab.node.namespace.run('nft', 'list', 'ruleset')).toContain('veth200i0');
  await lab.power(200, 'stop');
  expect(await lab.node.namespace.run('nft', 'list', 'ruleset')).not.toContain('veth200i0');
  await lab.admin.call('PUT', '/cluster/firewall/options', { enable: 0 });
});

test('reports that a dir storage supports snapshots', async () => {
  const answer = await lab.admin.get<{ hasFeature: number; reason?: string }>(
    lab.path(200, '/feature?feature=snapshot'),
  );
  expect(answer).toEqual({ hasFeature: 1 });
});

test('creates no container from an invalid or missing template', async () => {
  const folder = join(lab.node.dataDir, 'storage/template/cache');
  await writeFile(join(folder, 'fake.tar.gz'), 'this is no archive');
  const create = lab.create(250, { ostemplate: 'local:vztmpl/fake.tar.gz' });
  await expect(create).rejects.toThrow('fake.tar.gz');
  await expect(lab.config(250)).rejects.toThrow('does not exist');
  expect(await lab.leftovers(250)).toEqual([]);
  await expect(lab.create(251, { ostemplate: 'local:vztmpl/missing.tar.gz' })).rejects.toThrow('missing');
});

test('creates ten containers concurrently and handles them in startall and stopall', async () => {
  const ids = Array.from({ length: 10 }, (_, i) => 210 + i);
  await Promise.all(ids.map((vmid) => lab.create(vmid, { memory: 32, rootfs: 'local:0.05', onboot: 1 })));
  await lab.admin.run('POST', `${lab.node.path}/startall`);
  const list = await lab.admin.get<{ vmid: number; status: string }[]>(`${lab.node.path}/lxc`);
  expect(
    list
      .filter(({ status }) => status === 'running')
      .map(({ vmid }) => vmid)
      .sort(),
  ).toEqual(ids);
  await lab.admin.run('POST', `${lab.node.path}/stopall`, { timeout: 30 });
  for (const vmid of ids) expect(await lab.leftovers(vmid)).toEqual([]);
});

test(`creates a privileged container from ${busyboxTemplate} on request, with advice`, async () => {
  const { log } = await lab.create(240, { unprivileged: 0 });
  expect(log).toContainEqual(expect.stringContaining('the container is privileged'));
  await lab.power(240, 'start');
  const { pid } = await lab.status(240);
  expect(readFileSync(`/proc/${pid}/status`, 'utf8')).toMatch(/^Uid:\s+0\s/m);
});

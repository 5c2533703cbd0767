/** Connects to a container on the NAT bridge from a second namespace: addresses, port forwarding and the firewall. */
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import type { ResultOf } from '@ryokan/api/method.ts';
import type { lxcAddresses } from '@ryokan/api/methods/network/guest-network.ts';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { type ContainerLab, openContainerLab } from '../../support/containers/containers.ts';
import { type Lab, openLab } from '../../support/network/network-lab.ts';

const nodeAddress = '198.51.100.2';
const patiently = { timeout: 40_000, interval: 500 };
let lab: ContainerLab;
let network: Lab;
let outside: string;

const forwards = () => `${lab.node.path}/port-forwards`;
const forward = (params: Record<string, string | number> = {}) =>
  lab.admin.call('POST', forwards(), { vmid: 300, 'guest-port': 80, ...params });
const known = () => lab.admin.get<ResultOf<typeof lxcAddresses>>(lab.path(300, '/addresses'));
const get = ['curl', '--silent', '--noproxy', '*', '--max-time', '3', `http://${nodeAddress}:2200/`] as const;
const fromOutside = () => network.inside('outside', ...get).catch(() => 'unreachable');

beforeAll(async () => {
  lab = await openContainerLab('ports1');
  network = await openLab();
  outside = await network.addNamespace('outside');
  await lab.run('ip', 'link', 'add', 'uplink', 'type', 'veth', 'peer', 'name', 'eth0', 'netns', outside);
  await lab.run('ip', 'address', 'add', `${nodeAddress}/24`, 'dev', 'uplink');
  await lab.run('ip', 'link', 'set', 'uplink', 'up');
  await network.inside('outside', 'ip', 'address', 'add', '198.51.100.1/24', 'dev', 'eth0');
  await network.inside('outside', 'ip', 'link', 'set', 'eth0', 'up');
  await lab.run('ip', 'route', 'replace', 'default', 'via', '198.51.100.1');
  await lab.admin.run('POST', `${lab.node.path}/network/nat-bridge`, {});
  await lab.create(300, { net0: 'name=eth0,bridge=vmbr0,ip=manual', start: 1 });
  await lab.inside(300, 'mkdir /www; printf guest > /www/index.html; busybox httpd -h /www > /dev/null 2>&1');
}, 600_000);

afterAll(async () => {
  await lab?.close();
  await network?.close();
});

const useAddress = (address: string) =>
  lab.inside(
    300,
    `ip -4 address flush dev eth0; ip address add ${address}/24 dev eth0; ip route add default via 10.77.0.1`,
  );

test('forwards a port as soon as the guest has a lease', async () => {
  expect([await forward(), await forward()]).toEqual([{ port: 2200 }, { port: 2200 }]);
  expect(await known()).toMatchObject({ addresses: [], forwards: [{ state: 'no-address' }] });
  await lab.inside(300, 'ip link set eth0 up; busybox udhcpc -i eth0 -n -q -s /bin/true');
  await expect
    .poll(known, patiently)
    .toMatchObject({ addresses: [{ source: 'lease' }], forwards: [{ state: 'active' }] });
  await useAddress((await known()).addresses[0]?.address ?? '');
  await expect.poll(fromOutside, patiently).toBe('guest');
  expect(await lab.run(...get)).toBe('guest');
});

test('refuses ports of the node and ports that are already forwarded', async () => {
  for (const port of [22, 2380, 5901, 60_000]) await expect(forward({ port })).rejects.toThrow();
  await expect(forward({ port: 2200, 'guest-port': 81 })).rejects.toThrow();
  await forward({ port: 2200, proto: 'udp' });
  expect(await lab.admin.get(forwards())).toMatchObject([{ state: 'active' }, { state: 'active' }]);
  await lab.admin.call('DELETE', forwards(), { port: 2200, proto: 'udp' });
  expect(await lab.run('nft', 'list', 'table', 'ip', 'ryokan_ports_vmbr0')).not.toContain('udp');
});

test('forwards a range of ports, and a port on one address of the node', async () => {
  const second = '198.51.100.3';
  await lab.run('ip', 'address', 'add', `${second}/24`, 'dev', 'uplink');
  await lab.inside(300, 'busybox httpd -h /www -p 8001 > /dev/null 2>&1');
  const page = (place: string) =>
    network.inside('outside', 'curl', ...get.slice(1, -1), `http://${place}/`).catch(() => 'unreachable');
  expect(await forward({ 'guest-port': '8000-8002' })).toEqual({ port: 8000 });
  await forward({ 'guest-port': '8000-8002', port: '9000-9002', 'node-address': second });
  await forward({ 'guest-port': '10000-20000', proto: 'udp' });
  expect(await lab.admin.get(forwards())).toMatchObject([
    { port: 2200 },
    { port: 8000, count: 3, state: 'active' },
    { port: 9000, count: 3, state: 'active', 'node-address': second },
    { port: 10_000, count: 10_001, state: 'active' },
  ]);
  const places = [`${nodeAddress}:8001`, `${second}:9001`, `${second}:9000`, `${nodeAddress}:9001`];
  expect(await Promise.all(places.map(page))).toEqual(['guest', 'guest', 'unreachable', 'unreachable']);
  await expect(forward({ port: 8002 })).rejects.toThrow('8002 is already forwarded');
  for (const address of ['127.0.0.1', '198.51.100.1'])
    await expect(forward({ 'node-address': address })).rejects.toThrow('cannot be used');
  await lab.run('ip', 'address', 'delete', `${second}/24`, 'dev', 'uplink');
  expect(await lab.admin.get(forwards())).toContainEqual(
    expect.objectContaining({ state: 'address-missing' }),
  );
  for (const params of [{ port: '8000-8002' }, { port: 9000 }, { port: 10_000, proto: 'udp' }])
    await lab.admin.call('DELETE', forwards(), params);
  expect(await lab.admin.get(forwards())).toHaveLength(1);
});

test('gives a forwarded port to a service that starts on the node later', async () => {
  // The service connects to itself from outside as soon as it listens, before the daemon can notice it.
  const script = `require('http').createServer((_, reply) => reply.end('node')).listen(2200, () =>
    require('child_process').spawn('ip', process.argv.slice(1), { stdio: 'inherit' }).on('exit', process.exit))`;
  expect(await lab.run(process.execPath, '-e', script, 'netns', 'exec', outside, ...get)).toBe('node');
  await expect.poll(fromOutside, patiently).toBe('guest');
});

test('follows an address that is changed inside the guest, and restores flushed rules', async () => {
  await useAddress('10.77.0.9');
  await lab.inside(300, 'busybox ping -c 1 10.77.0.1');
  // Skip the 45 s for which the kernel can trust the previous neighbor entry.
  await lab.run('ip', 'neighbor', 'flush', 'to', (await known()).addresses[0]?.address ?? '');
  await lab.run('nft', 'delete', 'table', 'ip', 'ryokan_ports_vmbr0');
  await expect.poll(fromOutside, patiently).toBe('guest');
  expect((await known()).addresses[0]).toMatchObject({ address: '10.77.0.9', source: 'neighbor' });
});

test('reports that a DROP rule has no effect until one call enables all levels', async () => {
  const firewall = lab.path(300, '/firewall');
  const status = () => lab.admin.get(`${firewall}/status`);
  const vm = `${lab.node.path}/qemu/301/firewall`;
  await lab.admin.run('POST', `${lab.node.path}/qemu`, {
    vmid: 301,
    net0: 'virtio,bridge=vmbr0,firewall=1',
    net1: 'virtio,bridge=vmbr0,firewall=0',
  });
  await lab.admin.call('PUT', `${vm}/options`, { enable: 1 });
  await lab.admin.call('PUT', `${firewall}/options`, { policy_in: 'ACCEPT' });
  await lab.admin.call('POST', `${firewall}/rules`, {
    type: 'in',
    action: 'DROP',
    proto: 'tcp',
    dport: 80,
    enable: 1,
  });
  await expect(lab.admin.call('POST', `${firewall}/enable`, {})).rejects.toThrow(/ports1.*301/);
  await lab.admin.call('POST', `${firewall}/enable`, { datacenter: 1, 'dry-run': 1 });
  expect(await status()).toMatchObject({
    enforcement: { state: 'inactive', devices: [{ state: 'off' }], affected: { guests: [301] } },
  });

  await lab.admin.call('POST', `${firewall}/enable`, { datacenter: 1 });
  expect(await status()).toMatchObject({ enforcement: { state: 'active' } });
  expect(await fromOutside()).toBe('unreachable');
  await lab.admin.call('DELETE', `${firewall}/rules/0`);
  await expect.poll(fromOutside, patiently).toBe('guest');

  expect(await lab.admin.get(`${vm}/status`)).toMatchObject({ enforcement: { state: 'partial' } });
  await lab.admin.call('POST', `${vm}/enable`, {});
  expect(await lab.admin.get(`${vm}/status`)).toMatchObject({ enforcement: { state: 'at-start' } });
});

test('withdraws the rule of a stopped guest, and removes the forward and the lease with the guest', async () => {
  await lab.power(300, 'stop');
  await expect.poll(() => lab.run('nft', 'list', 'tables'), patiently).not.toContain('ryokan_ports');
  expect(await lab.admin.get(forwards())).toMatchObject([{ state: 'stopped' }]);
  const leases = () => readFile(join(lab.node.dataDir, 'run/dnsmasq-vmbr0.leases'), 'utf8');
  expect(await leases()).toContain('10.77.0.');
  await lab.admin.run('DELETE', lab.path(300));
  expect(await lab.admin.get(forwards())).toEqual([]);
  await expect.poll(leases, patiently).toBe('');
});

test('a guest returns from the trash with its forward, on another port if its own is taken', async () => {
  const undo = async () => {
    const [entry] = await lab.admin.get<{ id: string }[]>('/cluster/trash');
    return lab.admin.waitForTask(await lab.admin.call('POST', `${lab.node.path}/trash/${entry?.id}`));
  };
  expect(await undo()).toMatchObject({ exitstatus: 'OK' });
  await lab.power(300, 'start');
  await lab.inside(300, 'ip link set eth0 up; busybox httpd -h /www > /dev/null 2>&1');
  await useAddress('10.77.0.9');
  // The node learns the address from the ARP request. Its firewall, which is on by now, drops the ping.
  await lab.inside(300, 'busybox ping -c 1 -W 1 10.77.0.1 || true');
  await expect.poll(fromOutside, patiently).toBe('guest');

  await forward({ 'guest-port': 81 });
  await lab.power(300, 'stop');
  await lab.admin.run('DELETE', lab.path(300));
  await lab.admin.run('POST', `${lab.node.path}/qemu`, { vmid: 300, net0: 'virtio,bridge=vmbr0' });
  expect(await forward({ 'guest-port': 22 })).toEqual({ port: 2200 });
  const { exitstatus, log } = await undo();
  expect(await lab.admin.get(forwards())).toMatchObject([
    { port: 2200, vmid: 300, 'guest-port': 22 },
    { port: 2201, vmid: 100, 'guest-port': 81 },
    { port: 2202, vmid: 100, 'guest-port': 80 },
  ]);
  expect(exitstatus).toBe('WARNINGS: 1');
  expect(log.join('\n')).toContain('port 2200/tcp is no longer available, so port 2202 now leads to port 80');
});

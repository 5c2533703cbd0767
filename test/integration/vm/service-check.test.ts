/**
 * Tests the service check of a VM, whose users choose its addresses.
 *
 * @module-tag safety
 */
import { afterAll, beforeAll, expect, test } from 'vitest';
import { type ContainerLab, openContainerLab } from '../../support/containers/containers.ts';
import { ensureTiny } from '../../support/images/built-in-image.ts';

let lab: ContainerLab;

const vm = (vmid: number, rest: string) => `${lab.node.path}/qemu/${vmid}${rest}`;
const quick = { 'check-timing': 'start=0,retries=1,interval=5' };
const expectState = (vmid: number, service: string) =>
  expect
    .poll(() => lab.admin.get(vm(vmid, '/status/current')), { timeout: 240_000, interval: 500 })
    .toMatchObject({ service });

beforeAll(async () => {
  await ensureTiny();
  lab = await openContainerLab('checks2');
}, 900_000);
afterAll(() => lab?.close());

test('sends nothing to a neighbor whose IP and MAC address the VM claims', async () => {
  const [mac, address] = ['BC:24:11:00:00:09', '10.77.0.9'];
  await lab.create(200, { net0: `name=eth0,bridge=vmbr0,hwaddr=${mac},ip=manual`, start: 1 });
  await lab.inside(
    200,
    `ip link set eth0 up; ip address add ${address}/24 dev eth0; mkdir /www; echo hello >/www/index.html; busybox httpd -h /www >/dev/null 2>&1`,
  );
  expect(await lab.run('curl', '--silent', '--noproxy', '*', `http://${address}/`)).toBe('hello\n');
  const claims = { net0: `virtio=${mac},bridge=vmbr0`, ipconfig0: `ip=${address}/24` };
  await lab.admin.run('POST', `${lab.node.path}/qemu`, { vmid: 201, memory: 32, ...claims, ...quick });
  await lab.admin.call('PUT', vm(201, '/config'), { check: 'tcp:80' });
  await lab.admin.run('POST', vm(201, '/status/start'));
  await expectState(201, 'unhealthy');
  await lab.admin.run('POST', vm(201, '/status/stop'));
  await lab.power(200, 'stop');

  await lab.admin.call('PUT', vm(201, '/config'), {
    net0: 'virtio,bridge=vmbr0',
    ipconfig0: 'ip=10.77.0.1/24',
    check: 'tcp:53',
  });
  await lab.admin.run('POST', vm(201, '/status/start'));
  await expectState(201, 'unknown');
  await lab.admin.run('POST', vm(201, '/status/stop'));
});

test('checks a VM over its bridge, and through its agent if only that reaches the port', async () => {
  await lab.node.cliWith({ timeout: 300_000 }, 'launch', 'tiny', 'web');
  const set = (check: string) => lab.admin.call('PUT', vm(100, '/config'), { check, ...quick });
  // The agent would connect to the loopback address, so only the bridge leads to port 80.
  const serve = (place: string) => `httpd -h /tmp/www -p ${place} >/dev/null 2>&1`;
  const ownAddress = "$(ip -4 -o address show scope global | awk -F '[ /]+' '{ print $4 }')";
  await set(
    `command:mkdir -p /tmp/www; : >/tmp/www/ok; ${serve(`${ownAddress}:80`)}; ${serve('127.0.0.1:81')}; true`,
  );
  await expectState(100, 'healthy');
  await set('http:81/missing');
  await expectState(100, 'unhealthy');
  for (const check of ['http:80/ok', 'http:81/ok', 'tcp:81']) {
    await set(check);
    await expectState(100, 'healthy');
  }
  await lab.admin.run('POST', vm(100, '/status/stop'));
}, 600_000);

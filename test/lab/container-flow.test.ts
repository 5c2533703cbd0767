/**
 * Runs the full lifecycle of a Debian container through four clients: the browser, `pct`, the REST API and
 * proxmoxer. This takes minutes because Debian boots about seven times. Each step also has its own BusyBox
 * test in test/integration.
 */
import { copyFile } from 'node:fs/promises';
import { join } from 'node:path';
import type { Browser } from 'playwright-core';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { openBrowser, openPage } from '../support/browser/browser.ts';
import { browserDriver } from '../support/browser/container-browser.ts';
import { logInByForm } from '../support/browser/web-ui.ts';
import {
  type ContainerCreateRequest,
  type ContainerDriver,
  pctDriver,
  proxmoxerDriver,
  restDriver,
} from '../support/containers/container-clients.ts';
import { type ContainerLab, mountBtrfs, openContainerLab } from '../support/containers/containers.ts';
import { debianTemplate } from '../support/images/debian-template.ts';
import { openWebProxy, type WebProxy } from '../support/lab/web-proxy.ts';
import { waitFor } from '../support/node/wait.ts';

let pool: Awaited<ReturnType<typeof mountBtrfs>> | undefined;
let lab: ContainerLab;
let proxy: WebProxy;
let browser: Browser;
const template = 'local:vztmpl/debian.tar.zst';
const proxyPort = 3142;

beforeAll(async () => {
  pool = await mountBtrfs('12G');
  lab = await openContainerLab('flow1', {
    natBridge: true,
    controlGroups: true,
    env: { http_proxy: `http://127.0.0.1:${proxyPort}` },
  });
  proxy = await openWebProxy(lab.node.namespace, proxyPort);
  const { path } = pool;
  await lab.node.addStorage({ storage: 'pool', type: 'btrfs', path, content: 'rootdir' });
  const cache = join(lab.node.dataDir, 'storage/template/cache');
  await copyFile(await debianTemplate(lab.node), join(cache, 'debian.tar.zst'));
  browser = await openBrowser();
}, 1_500_000);

afterAll(async () => {
  await browser?.close();
  await lab?.close();
  await proxy?.close();
  await pool?.remove();
});

const containerRequest = (storage: string, name: string): ContainerCreateRequest => ({
  storage,
  size: 1,
  hostname: `from-${name}`,
  password: `for ${name}: p'w $(x) "z"`,
});

/** Waits until systemd has finished booting and eth0 has an address. */
async function waitForBoot(vmid: number): Promise<void> {
  const state = () => lab.inside(vmid, 'systemctl is-system-running || true').catch(() => '');
  await waitFor(async () => /running|degraded/.test(await state()), {
    timeout: 300,
    every: 500,
    what: `a booted CT ${vmid}`,
  });
  await waitFor(() => lab.inside(vmid, 'ip -4 -o addr show eth0').then((text) => text !== ''), {
    timeout: 120,
    what: `an address of CT ${vmid}`,
  });
}

/** Command that installs and runs `hello` using a proxy on the default gateway, as a user would type it. */
const apt = [
  "export http_proxy=http://$(ip route | sed -n 's/^default via \\([^ ]*\\).*/\\1/p')",
  `:${proxyPort} && apt-get -qq update && apt-get -qq -y install --no-install-recommends hello && hello`,
].join('');

const identity = 'hostname && cat /sys/class/net/eth0/address /etc/machine-id';
const keyOf = async (vmid: number, key: string) => String((await lab.config(vmid))[key]);

/**
 * Asserts the size of the root file system. For a raw image, `df` reports the size. A subvolume is limited by
 * a quota, which the container notices only when it exceeds the quota.
 */
async function expectRootfsSize(vmid: number, storage: string, gigabytes: number): Promise<void> {
  expect(await keyOf(vmid, 'rootfs')).toContain(`size=${gigabytes}G`);
  if (storage === 'pool') {
    const fill = (size: string) =>
      lab.inside(vmid, `fallocate -l ${size} /root/large 2>&1; rm -f /root/large`);
    expect(await fill(`${gigabytes}G`)).toMatch(/quota exceeded/i);
    if (gigabytes > 1) expect(await fill(`${gigabytes - 1}G`)).toBe('');
    return;
  }
  const kilobytes = Number(await lab.inside(vmid, 'df -P / | tail -1 | tr -s " " | cut -d " " -f 2'));
  expect(kilobytes / 1024 ** 2).toBeGreaterThan(gigabytes * 0.9);
  expect(kilobytes / 1024 ** 2).toBeLessThanOrEqual(gigabytes);
}

/** Creates a container from the template, writes a marker file and takes a snapshot named `works`. */
async function createWithSnapshot(
  client: ContainerDriver,
  vmid: number,
  request: ContainerCreateRequest,
): Promise<void> {
  await client.create(vmid, request);
  expect(await lab.config(vmid)).toMatchObject({
    ostype: 'debian',
    hostname: request.hostname,
    unprivileged: 1,
    rootfs: expect.stringMatching(new RegExp(`^${request.storage}:${vmid}/`)),
  });
  await client.start(vmid);
  await waitForBoot(vmid);
  await expectRootfsSize(vmid, request.storage, 1);
  await client.command(vmid, request, apt, /Hello, world!/);
  expect(await lab.inside(vmid, 'echo mine > /root/mine; hello')).toBe('Hello, world!');
  if (request.storage !== 'pool') {
    await client.stop(vmid);
    await client.move(vmid, 'pool');
    expect(await keyOf(vmid, 'rootfs')).toMatch(/^pool:/);
    await client.start(vmid);
    await waitForBoot(vmid);
  }
  await client.snapshot(vmid, 'works');
}

async function runLifecycle(
  client: ContainerDriver,
  vmid: number,
  request: ContainerCreateRequest,
): Promise<void> {
  const [copy, name] = [vmid + 1, `${request.hostname}-2`];
  await createWithSnapshot(client, vmid, request);

  await lab.inside(
    vmid,
    'rm -rf /root/mine /etc/systemd /lib/systemd /sbin/init /usr/bin/apt* /usr/bin/hello',
  );
  await expect(lab.inside(vmid, 'hello')).rejects.toThrow();
  await client.rollback(vmid, 'works');
  await waitForBoot(vmid);
  expect(await lab.inside(vmid, 'cat /root/mine; hello; apt-get --version | head -1')).toMatch(
    /^mine\nHello, world!\napt /,
  );

  await client.clone(vmid, copy, name, request.storage);
  expect(await keyOf(copy, 'rootfs')).toMatch(new RegExp(`^${request.storage}:${copy}/`));
  await client.start(copy);
  await waitForBoot(copy);
  const [original, other] = [await lab.inside(vmid, identity), await lab.inside(copy, identity)].map((text) =>
    text.split('\n'),
  );
  expect([original?.[0], other?.[0]]).toEqual([request.hostname, name]);
  expect(other?.filter((text) => original?.includes(text))).toEqual([]);
  expect(await lab.inside(copy, 'cat /root/mine')).toBe('mine');

  // Stop the container before growing an image. Growing a mounted file system needs a capability that even
  // root on the node may lack.
  if (request.storage !== 'pool') await client.stop(copy);
  await client.grow(copy);
  if (request.storage !== 'pool') await client.start(copy);
  await waitForBoot(copy);
  await expectRootfsSize(copy, request.storage, 2);

  for (const id of [vmid, copy]) {
    await client.stop(id);
    await client.remove(id);
    await expect(lab.config(id)).rejects.toThrow('does not exist');
    expect(await lab.leftovers(id)).toEqual([]);
    for (const storage of ['local', 'pool'])
      expect(await lab.admin.get(`${lab.node.path}/storage/${storage}/content?vmid=${id}`)).toEqual([]);
  }
}

test('runs the container lifecycle in the browser on raw images', async () => {
  const { page, problems } = await openPage(browser);
  page.setDefaultTimeout(60_000);
  await logInByForm(page, lab.node);
  await runLifecycle(browserDriver(lab, page, template), 100, containerRequest('local', 'browser'));
  expect(problems).toEqual([]);
}, 600_000);

test('runs the container lifecycle with pct on btrfs', async () => {
  await runLifecycle(pctDriver(lab, template), 110, containerRequest('pool', 'pct'));
}, 600_000);

test('runs the container lifecycle through the REST API on raw images', async () => {
  await runLifecycle(restDriver(lab, template), 120, containerRequest('local', 'rest'));
}, 600_000);

test('runs the container lifecycle with proxmoxer on btrfs', async () => {
  await runLifecycle(proxmoxerDriver(lab, template), 130, containerRequest('pool', 'python'));
}, 600_000);

/**
 * End-to-end test of the main workflows with the REST API: boots an installer ISO to its menu, and a Debian
 * disk image to a VM with networking. The whole guest agent API is also tested on that VM.
 */
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { testCacheDir } from '../../support/images/asset-cache.ts';
import { buildDebianImage } from '../../support/images/debian-image.ts';
import { buildInstallerIso } from '../../support/images/installer-iso.ts';
import type { ApiSession } from '../../support/node/api-session.ts';
import { jsonOf } from '../../support/node/http-client.ts';
import { startNode, type TestNode } from '../../support/node/node.ts';
import { agentTests, waitForGuestAgent } from '../../support/vm/agent-checks.ts';
import { rfbGreeting } from '../../support/vm/console-client.ts';
import { expectReachable, serialLogin, waitForInstallerMenu } from '../../support/vm/guest-checks.ts';

let node: TestNode;
let admin: ApiSession;
let qemu: string;

beforeAll(async () => {
  node = await startNode({ name: 'rest1', natBridge: true });
  admin = await node.admin();
  qemu = `${node.path}/qemu`;
}, 600_000);

afterAll(async () => {
  await node?.stop();
});

/** Uploads a file to `local` and waits for its task. */
async function upload(file: string, fields: Readonly<Record<string, string>>, name?: string): Promise<void> {
  const answer = await admin.uploadFile(`${node.path}/storage/local/upload`, file, fields, name);
  expect(answer.status, answer.body.toString()).toBe(200);
  expect((await admin.waitForTask(jsonOf<string>(answer).data)).exitstatus).toBe('OK');
}

describe('installer ISO', () => {
  test('is uploaded with its checksum, boots, and shows its menu', async () => {
    const iso = await buildInstallerIso(testCacheDir());
    await upload(
      iso.path,
      { content: 'iso', checksum: iso.sha256, 'checksum-algorithm': 'sha256' },
      'installer.iso',
    );
    const volumes = await admin.get<Array<{ volid: string }>>(`${node.path}/storage/local/content`, {
      content: 'iso',
    });
    expect(volumes.map((volume) => volume.volid)).toEqual(['local:iso/installer.iso']);
    const vmid = Number(await admin.get('/cluster/nextid'));
    await admin.run('POST', qemu, {
      vmid,
      name: 'installer',
      memory: 512,
      scsi0: 'local:4',
      ide2: 'local:iso/installer.iso,media=cdrom',
      net0: 'virtio,bridge=vmbr0',
      boot: 'order=ide2',
    });
    await admin.run('POST', `${qemu}/${vmid}/status/start`);
    expect(await admin.get(`${qemu}/${vmid}/status/current`)).toMatchObject({ status: 'running' });
    const menu = await waitForInstallerMenu(node, vmid, 'rest-installer-menu');
    expect([menu.width, menu.height]).toEqual([640, 480]);
    expect(await rfbGreeting(admin, `${qemu}/${vmid}`)).toBe('RFB 003.008\n');
    await admin.run('POST', `${qemu}/${vmid}/status/stop`);
    await admin.run('DELETE', `${qemu}/${vmid}`, { purge: true });
    expect(await admin.get(qemu)).toEqual([]);
  });
});

describe('Debian disk image', () => {
  // The first build on a machine takes minutes, which must not count against the timeout of the boot.
  beforeAll(() => buildDebianImage(testCacheDir()).then(() => {}), 900_000);

  test('is imported, boots to a login on the serial console and is reachable over the network', async () => {
    const image = await buildDebianImage(testCacheDir());
    await upload(image.path, { content: 'import' });
    await admin.run('POST', qemu, {
      vmid: 210,
      name: 'debian',
      memory: 512,
      cores: 2,
      scsihw: 'virtio-scsi-pci',
      scsi0: 'local:0,import-from=local:import/debian.qcow2,discard=on',
      net0: 'virtio,bridge=vmbr0',
      serial0: 'socket',
      agent: 'enabled=1',
      boot: 'order=scsi0',
    });
    await admin.run('POST', `${qemu}/210/status/start`);
    const address = await serialLogin(admin, node, 210, image.login);
    await expectReachable(node, address);
    await waitForGuestAgent({ session: admin, path: `${qemu}/210` }, 60);
    interface Interface {
      readonly 'ip-addresses': ReadonlyArray<{ readonly 'ip-address': string }>;
    }
    const { result } = await admin.get<{ result: Interface[] }>(`${qemu}/210/agent/network-get-interfaces`);
    const addresses = result.flatMap((iface) => iface['ip-addresses'].map((entry) => entry['ip-address']));
    expect(addresses).toContain(address);
  });

  agentTests(() => ({ session: admin, path: `${qemu}/210`, cores: 2 }));

  test('shuts down and is removed', async () => {
    await admin.run('POST', `${qemu}/210/status/shutdown`, { timeout: 90 }, 120);
    expect(await admin.get(`${qemu}/210/status/current`)).toMatchObject({ status: 'stopped' });
    await admin.run('DELETE', `${qemu}/210`);
  });
});

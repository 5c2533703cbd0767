/**
 * Builds templates with Packer's two Proxmox builders. `PACKER` is the path of a Packer that has them built in, as Debian 12's
 * does, or that finds their plugin in `PACKER_PLUGIN_PATH`.
 */
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { run } from '../../packages/server/src/host/process/exec.ts';
import { tinyFileNames } from '../../packages/server/src/launch/builders/tiny.ts';
import { testCacheDir } from '../support/images/asset-cache.ts';
import { ensureTiny } from '../support/images/built-in-image.ts';
import { buildTinyGuest } from '../support/images/tiny-guest.ts';
import type { ApiSession } from '../support/node/api-session.ts';
import { startNode, type TestNode } from '../support/node/node.ts';
import { waitFor } from '../support/node/wait.ts';

const { PACKER: packer = '', PACKER_PLUGIN_PATH, PATH } = process.env;
const buildTimeoutMs = 420_000;

describe.skipIf(!packer)(
  `Packer${packer ? '' : ' (PACKER is not set)'}`,
  { timeout: 2 * buildTimeoutMs },
  () => {
    let node: TestNode;
    let admin: ApiSession;
    let folder: string;

    beforeAll(async () => {
      folder = await mkdtemp(join(tmpdir(), 'ryokan-packer-'));
      node = await startNode({ name: 'packer', natBridge: true });
      admin = await node.admin();
    });
    afterAll(async () => {
      await node?.stop();
      if (folder) await rm(folder, { recursive: true, force: true });
    });

    const vm = (vmid: number) => `${node.path}/qemu/${vmid}`;
    const configOf = (vmid: number) =>
      admin.get<Record<string, unknown>>(`${vm(vmid)}/config`, { current: 1 });

    /** Runs Packer in the node's network namespace, where it reaches only the node and its guests. */
    async function build(builder: object, provisioner: object): Promise<void> {
      const defaults = {
        proxmox_url: 'https://127.0.0.1:8006/api2/json',
        insecure_skip_tls_verify: true,
        username: 'admin@pve',
        node: node.name,
        memory: 192,
        // Packer requires KVM otherwise.
        disable_kvm: true,
        scsi_controller: 'virtio-scsi-pci',
        network_adapters: [{ model: 'virtio', bridge: 'vmbr0' }],
      };
      const file = join(folder, 'template.json');
      await writeFile(
        file,
        JSON.stringify({ builders: [{ ...defaults, ...builder }], provisioners: [provisioner] }),
      );
      const [program = '', ...prefix] = node.namespace.prefix;
      const { code, stdout, stderr } = await run(
        program,
        [...prefix, packer, 'build', '-color=false', file],
        {
          cwd: folder,
          env: {
            PATH,
            PACKER_PLUGIN_PATH,
            HOME: folder,
            CHECKPOINT_DISABLE: '1',
            // The log says why an SSH login fails.
            PACKER_LOG: '1',
            PROXMOX_PASSWORD: await node.adminPassword(),
          },
          okCodes: [0, 1],
          timeout: buildTimeoutMs,
        },
      );
      expect(code, stdout + stderr).toBe(0);
      // Packer 1.6.6 ignores the failure of some tasks.
      expect(await admin.get(`${node.path}/tasks`, { errors: 1 })).toEqual([]);
    }

    async function startClone(template: number, newid: number, name: string): Promise<void> {
      await admin.run('POST', `${vm(template)}/clone`, { newid, name });
      await admin.run('POST', `${vm(newid)}/status/start`);
    }

    test('proxmox-clone provisions a cloud-init image over SSH, and clones of its template have the change', async () => {
      const disk = join(await ensureTiny(), tinyFileNames.disk);
      await node.cli(
        ...[
          'qm',
          'create',
          '100',
          '--name',
          'base',
          '--agent',
          '1',
          '--scsi0',
          `local:0,import-from=${disk}`,
        ],
        ...['--ide2', 'local:cloudinit', '--net0', 'virtio,bridge=vmbr0', '--ipconfig0', 'ip=dhcp'],
      );
      await node.cli('qm', 'template', '100');
      await build(
        {
          type: 'proxmox-clone',
          clone_vm: 'base',
          vm_id: 101,
          template_name: 'from-clone',
          ssh_username: 'root',
          ssh_file_transfer_method: 'sftp',
        },
        { type: 'shell', inline: ['echo provisioned >/root/built'] },
      );
      expect(await configOf(101)).toMatchObject({ template: 1, name: 'from-clone', memory: '192' });

      await startClone(101, 102, 'copy');
      const read = () => node.cli('exec', 'copy', 'cat', '/root/built').catch(() => undefined);
      const { stdout } = await waitFor(read, { timeout: 180, every: 3000, what: "the clone's guest agent" });
      expect(stdout).toBe('provisioned\n');
      await admin.run('POST', `${vm(102)}/status/stop`);
    });

    test('proxmox-iso uploads and boots an ISO image, and its template can be cloned', async () => {
      const { iso } = await buildTinyGuest(testCacheDir());
      // The guest ignores the power button until it has booted, so the provisioner waits for its address.
      const booted = join(folder, 'booted');
      const hasAddress = () =>
        admin.get<{ addresses: unknown[] }>(`${vm(110)}/addresses`).then(
          ({ addresses }) => addresses.length > 0,
          () => false,
        );
      await Promise.all([
        waitFor(hasAddress, { timeout: 180, every: 1000, what: 'the boot from the ISO image' }).then(() =>
          writeFile(booted, ''),
        ),
        build(
          {
            type: 'proxmox-iso',
            iso_url: iso,
            iso_checksum: 'none',
            iso_storage_pool: 'local',
            // `unmount_iso` is omitted: Packer 1.6.6 cannot eject a drive that has a size, on Proxmox VE either.
            cloud_init: true,
            cloud_init_storage_pool: 'local',
            vm_id: 110,
            template_name: 'from-iso',
            disks: [
              {
                type: 'scsi',
                disk_size: '1G',
                storage_pool: 'local',
                storage_pool_type: 'directory',
                format: 'qcow2',
              },
            ],
            boot_wait: '5s',
            boot_command: ['text<enter>'],
            qemu_agent: false,
            communicator: 'none',
          },
          { type: 'shell-local', inline: [`timeout 180 sh -c 'until [ -e ${booted} ]; do sleep 1; done'`] },
        ),
      ]);
      const config = await configOf(110);
      expect(config).toMatchObject({
        template: 1,
        name: 'from-iso',
        scsi0: expect.stringContaining('base-110-disk-0'),
      });
      expect(Object.values(config)).toContainEqual(expect.stringContaining('vm-110-cloudinit'));

      await startClone(110, 111, 'installed');
      expect(await admin.get(`${vm(111)}/status/current`)).toMatchObject({ status: 'running' });
    });
  },
);

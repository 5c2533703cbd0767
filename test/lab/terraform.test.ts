/** Runs the Terraform providers of bpg and Telmate against a node. See tofu.ts for the programs that it needs. */
import { chmod, mkdtemp, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { run } from '../../packages/server/src/host/process/exec.ts';
import { missingProgram, stepTimeoutMs, Tofu } from '../support/clients/tofu.ts';
import { writeBusyboxTemplate } from '../support/images/busybox-template.ts';
import { startNode, type TestNode } from '../support/node/node.ts';
import { waitFor } from '../support/node/wait.ts';
import { installRecordGuest } from '../support/vm/record-guest.ts';

/** The file server runs in the node's own network namespace, where this port is free. */
const filesUrl = 'http://127.0.0.1:19180';

for (const { name, removals, providerDrift } of [
  {
    name: 'bpg' as const,
    // The provider does not recognize the errors that Proxmox VE returns for a missing user, token or backup job.
    removals: [
      'pct destroy 19104 --force 1',
      'qm stop 19101',
      'qm destroy 19101',
      'pvesh delete /cluster/ha/rules/tf',
      'pvesh delete /cluster/ha/resources/vm:19102',
      'qm destroy 19102',
      'qm destroy 19103',
      'pvesh delete /cluster/firewall/aliases/Spare',
      'pvesh delete /access/groups/tf',
      'pvesh delete /access/roles/tf',
      'pvesh delete /pools/tf',
      'pvesm free local:vztmpl/tf.tar.gz',
    ],
    providerDrift: [] as string[],
  },
  {
    name: 'telmate' as const,
    removals: [
      'qm destroy 19112',
      'qm stop 19111',
      'qm destroy 19111',
      'pct destroy 19113 --force 1',
      'pct destroy 100 --force 1',
      'pvesh delete /pools/telmate',
      'pvesm free local:iso/tf-ci-seed.iso',
    ],
    // Version 3.0.2-rc09 plans these changes with any server. It loses the node name when it reads a container
    // (`guestGetActiveRawLxcConfig_Unsafe` in proxmox-api-go), reads the CPU weight that it sent itself back
    // as a `cpu` block, and always adds an empty `mounts` and `networks` block to the state.
    providerDrift: ['target_node', 'target_nodes', 'cpu', 'mounts', 'networks'].map(
      (key) => `proxmox_lxc_guest.main.${key}`,
    ),
  },
]) {
  const missing = missingProgram(name);
  describe.skipIf(missing !== undefined)(
    `provider ${name}${missing ? ` (${missing})` : ''}`,
    { timeout: 2 * stepTimeoutMs },
    () => {
      const fileServer = new AbortController();
      let node: TestNode;
      let folder: string;
      let tofu: Tofu;

      beforeAll(async () => {
        node = await startNode({ name: `tf-${name}`, natBridge: true, controlGroups: true });
        // An API token may create a directory storage only below a few roots.
        folder = await mkdtemp('/srv/ryn-terraform-');
        // The account that runs the VMs must be able to reach the storage in this folder.
        await chmod(folder, 0o755);
        await prepareFiles(node, folder, fileServer.signal);
        const token = await node.cli(
          'pveum',
          'user',
          'token',
          'add',
          'root@pam',
          'tofu',
          '--privsep',
          '0',
          '--output-format',
          'json',
        );
        tofu = await Tofu.create(name, folder, {
          endpoint: `https://127.0.0.1:${node.port}`,
          token: `root@pam!tofu=${(JSON.parse(token.stdout) as { value: string }).value}`,
          node: node.name,
          files_url: filesUrl,
          files_dir: folder,
        });
      });
      afterAll(async () => {
        fileServer.abort();
        await node?.stop();
        if (folder) await rm(folder, { recursive: true, force: true });
      });

      test('creates the resources, and a second plan is empty', async () => {
        await tofu.apply(name, 1);
        await tofu.expectEmptyPlan(name, 1, providerDrift);
      });

      if (name === 'bpg') test('reads the data sources', () => tofu.apply('bpg-data', 1));

      test('changes the resources, and a second plan is empty', async () => {
        await tofu.apply(name, 2);
        await tofu.expectEmptyPlan(name, 2, providerDrift);
      });

      // Passwords and templates cannot be read back, so this plan is never empty.
      test('plans an import into an empty state', () => tofu.planImport(name));

      test('recreates resources that were removed outside of Terraform', async () => {
        for (const command of removals) await node.cli(...command.split(' '));
        expect(await tofu.apply(name, 2)).toMatch(/Apply complete! Resources: [1-9]\d* added/);
        await tofu.expectEmptyPlan(name, 2, providerDrift);
      });

      test('destroys the resources', async () => {
        await tofu.destroy(name);
        const admin = await node.admin();
        expect(await admin.get('/cluster/resources', { type: 'vm' })).toMatchObject([{ name: 'source' }]);
      });
    },
  );
}

/** Creates the files and templates that the configurations refer to, and serves `folder` to the node. */
async function prepareFiles(node: TestNode, folder: string, signal: AbortSignal): Promise<void> {
  const [template, disk] = [join(folder, 'ct.tar.gz'), join(folder, 'disk.qcow2')];
  await writeBusyboxTemplate(template);
  // Telmate's provider reboots a VM after a change, so the guest must react to the power button.
  const raw = join(folder, 'disk.raw');
  await run('qemu-img', ['create', '-f', 'raw', raw, '64M']);
  await installRecordGuest(raw);
  await run('qemu-img', ['convert', '-f', 'raw', '-O', 'qcow2', raw, disk]);
  await run('ssh-keygen', [
    '-q',
    '-N',
    '',
    '-t',
    'ed25519',
    '-C',
    'tester@example.test',
    '-f',
    join(folder, 'key'),
  ]);
  await node.cli('pvesm', 'upload', 'local', template);
  await node.cli(
    'qm',
    'create',
    '19110',
    '--name',
    'source',
    '--memory',
    '128',
    '--scsi0',
    `local:0,import-from=${disk},format=qcow2`,
  );
  await node.cli('qm', 'template', '19110');
  const [program = '', ...prefix] = node.namespace.prefix;
  const server = [
    'python3',
    '-m',
    'http.server',
    new URL(filesUrl).port,
    '--bind',
    '127.0.0.1',
    '-d',
    folder,
  ];
  run(program, [...prefix, ...server], { signal }).catch(() => {});
  const isServing = () =>
    node.namespace.run('busybox', 'wget', '-Y', 'off', '-qO', '-', `${filesUrl}/key.pub`).then(
      () => true,
      () => false,
    );
  await waitFor(isServing, { timeout: 60, what: 'the file server' });
}

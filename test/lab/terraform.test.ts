/**
 * Runs the Terraform providers of bpg and Telmate with OpenTofu against a node. The providers are not part of the
 * repository. `PROVIDER_DIR` contains the program of one provider, or the folders `bpg` and `telmate` with one
 * each. `TOFU` is the path of OpenTofu if it is not in `PATH`.
 */
import { existsSync, readFileSync } from 'node:fs';
import { chmod, cp, mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { join, resolve } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { readDirOrEmpty } from '../../packages/server/src/host/files.ts';
import { run } from '../../packages/server/src/host/process/exec.ts';
import { writeBusyboxTemplate } from '../support/images/busybox-template.ts';
import { projectRoot, startNode, type TestNode } from '../support/node/node.ts';
import { waitFor } from '../support/node/wait.ts';
import { installRecordGuest } from '../support/vm/record-guest.ts';

const fixtures = join(projectRoot, 'test/fixtures/terraform');
const { PROVIDER_DIR: providerDir, TOFU, PATH = '' } = process.env;
const tofu =
  TOFU ??
  PATH.split(':')
    .map((folder) => join(folder, 'tofu'))
    .find(existsSync);
/** The file server runs in the node's own network namespace, where this port is free. */
const filesUrl = 'http://127.0.0.1:19180';
const stepTimeoutMs = 900_000;

/** Both programs have the same name, so they are told apart by the Go module that they were built from. */
function providerFolder(name: string, module: string): string | undefined {
  if (providerDir === undefined) return undefined;
  return [resolve(providerDir, name), resolve(providerDir)].find((folder) =>
    readDirOrEmpty(folder).some(
      (file) =>
        file.startsWith('terraform-provider-proxmox') && readFileSync(join(folder, file)).includes(module),
    ),
  );
}

/** The part of `tofu show -json` that describes the planned changes. */
interface Plan {
  readonly resource_changes: readonly {
    readonly address: string;
    readonly change: Record<'before' | 'after', Record<string, unknown> | null>;
  }[];
}

/** Returns each attribute that the plan changes, as `type.name.attribute`. */
function changedAttributes(plan: Plan): string[] {
  return plan.resource_changes.flatMap(({ address, change: { before, after } }) =>
    Object.keys({ ...before, ...after })
      .filter((key) => !isDeepStrictEqual(before?.[key], after?.[key]))
      .map((key) => `${address}.${key}`),
  );
}

for (const { name, module, removals, providerDrift } of [
  {
    name: 'bpg',
    module: 'github.com/bpg/terraform-provider-proxmox',
    // The provider does not recognize the errors that Proxmox VE returns for a missing user, token or backup job.
    removals: [
      'pct destroy 19104 --force 1',
      'qm stop 19101',
      'qm destroy 19101',
      'pvesh delete /cluster/ha/rules/tf',
      'pvesh delete /cluster/ha/resources/vm:19102',
      'qm destroy 19102',
      'qm destroy 19103',
      'pvesh delete /cluster/firewall/aliases/Office',
      'pvesh delete /access/groups/tf',
      'pvesh delete /access/roles/tf',
      'pvesh delete /pools/tf',
      'pvesm free local:vztmpl/tf.tar.gz',
    ],
    providerDrift: [] as string[],
  },
  {
    name: 'telmate',
    module: 'github.com/Telmate/terraform-provider-proxmox',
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
  const provider = providerFolder(name, module);
  const missing = !provider
    ? 'PROVIDER_DIR does not contain it'
    : tofu
      ? undefined
      : 'OpenTofu was not found; set TOFU';
  describe.skipIf(missing !== undefined)(
    `provider ${name}${missing ? ` (${missing})` : ''}`,
    { timeout: 2 * stepTimeoutMs },
    () => {
      const fileServer = new AbortController();
      let node: TestNode;
      let folder: string;
      let env: NodeJS.ProcessEnv;

      /** Runs OpenTofu and returns its output. Rejects with the output if it fails. */
      async function step(configuration: string, stage: 1 | 2, args: readonly string[]): Promise<string> {
        const result = await run(
          tofu ?? '',
          [`-chdir=${join(folder, configuration)}`, ...args, '-no-color', '-input=false'],
          {
            env: { ...env, TF_VAR_stage: String(stage) },
            okCodes: [0, 1],
            timeout: stepTimeoutMs,
          },
        );
        expect(result.code, result.stdout + result.stderr).toBe(0);
        return result.stdout;
      }
      const apply = ['apply', '-auto-approve'];

      async function expectEmptyPlan(stage: 1 | 2): Promise<void> {
        const file = join(folder, 'plan');
        const output = await step(name, stage, ['plan', `-out=${file}`]);
        const { stdout } = await run(tofu ?? '', [`-chdir=${join(folder, name)}`, 'show', '-json', file], {
          env,
        });
        const changed = changedAttributes(JSON.parse(stdout) as Plan);
        expect(
          changed.filter((attribute) => !providerDrift.includes(attribute)),
          output,
        ).toEqual([]);
      }

      beforeAll(async () => {
        node = await startNode({ name: `tf-${name}`, natBridge: true, controlGroups: true });
        // An API token may create a directory storage only below a few roots.
        folder = await mkdtemp('/srv/ryn-terraform-');
        // The account that runs the VMs must be able to reach the storage in this folder.
        await chmod(folder, 0o755);
        await prepareFiles(node, folder, fileServer.signal);
        await cp(fixtures, folder, { recursive: true });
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
        const settings = join(folder, 'tofurc');
        await writeFile(
          settings,
          `provider_installation {\n  dev_overrides { "${name}/proxmox" = "${provider}" }\n}\n`,
        );
        env = {
          PATH,
          HOME: folder,
          TF_CLI_CONFIG_FILE: settings,
          CHECKPOINT_DISABLE: '1',
          TF_VAR_endpoint: `https://127.0.0.1:${node.port}`,
          TF_VAR_token: `root@pam!tofu=${(JSON.parse(token.stdout) as { value: string }).value}`,
          TF_VAR_node: node.name,
          TF_VAR_files_url: filesUrl,
          TF_VAR_files_dir: folder,
        };
      });
      afterAll(async () => {
        fileServer.abort();
        await node?.stop();
        if (folder) await rm(folder, { recursive: true, force: true });
      });

      test('creates the resources, and a second plan is empty', async () => {
        await step(name, 1, apply);
        await expectEmptyPlan(1);
      });

      if (name === 'bpg') test('reads the data sources', () => step('bpg-data', 1, apply));

      test('changes the resources, and a second plan is empty', async () => {
        await step(name, 2, apply);
        await expectEmptyPlan(2);
      });

      // Passwords and templates cannot be read back, so this plan is never empty.
      test('plans an import into an empty state', async () => {
        await cp(join(fixtures, name), join(folder, 'import'), { recursive: true });
        const lines = (await readFile(join(fixtures, name, 'imports.txt'), 'utf8')).trim().split('\n');
        const blocks = lines.map((line) => {
          const [address, id = ''] = line.split(' ');
          return `import {\n  to = ${address}\n  id = "${id.replace('NODE', node.name)}"\n}\n`;
        });
        await writeFile(join(folder, 'import/imports.tf'), blocks.join(''));
        await step('import', 2, ['plan']);
      });

      test('recreates resources that were removed outside of Terraform', async () => {
        for (const command of removals) await node.cli(...command.split(' '));
        expect(await step(name, 2, apply)).toMatch(/Apply complete! Resources: [1-9]\d* added/);
        await expectEmptyPlan(2);
      });

      test('destroys the resources', async () => {
        await step(name, 2, ['destroy', '-auto-approve']);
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

/**
 * Runs the Terraform providers of bpg and Telmate with OpenTofu against a node. The providers are not part of the
 * repository. `PROVIDER_DIR` contains the program of one provider, or the folders `bpg` and `telmate` with one
 * each. `TOFU` is the path of OpenTofu if it is not in `PATH`.
 */
import { existsSync, readFileSync } from 'node:fs';
import { chmod, cp, mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { join, resolve } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { readDirOrEmpty } from '../../packages/server/src/host/files.ts';
import { run } from '../../packages/server/src/host/process/exec.ts';
import { writeBusyboxTemplate } from '../support/images/busybox-template.ts';
import { projectRoot, startNode, type TestNode } from '../support/node/node.ts';
import { waitFor } from '../support/node/wait.ts';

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

for (const { name, module, removal } of [
  {
    name: 'bpg',
    module: 'github.com/bpg/terraform-provider-proxmox',
    removal: ['pct', 'destroy', '19104', '--force', '1'],
  },
  {
    name: 'telmate',
    module: 'github.com/Telmate/terraform-provider-proxmox',
    removal: ['qm', 'destroy', '19112'],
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

      /** Rejects with the output of OpenTofu unless it exits with `code`. */
      async function step(
        configuration: string,
        stage: 1 | 2,
        args: readonly string[],
        code = 0,
      ): Promise<void> {
        const result = await run(
          tofu ?? '',
          [`-chdir=${join(folder, configuration)}`, ...args, '-no-color', '-input=false'],
          {
            env: { ...env, TF_VAR_stage: String(stage) },
            okCodes: [0, 1, 2],
            timeout: stepTimeoutMs,
          },
        );
        expect(result.code, result.stdout + result.stderr).toBe(code);
      }
      const apply = ['apply', '-auto-approve'];
      const plan = ['plan', '-detailed-exitcode'];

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
        await step(name, 1, plan);
      });

      if (name === 'bpg') test('reads the data sources', () => step('bpg-data', 1, apply));

      test('changes the resources, and a second plan is empty', async () => {
        await step(name, 2, apply);
        await step(name, 2, plan);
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

      test('recreates a guest that was removed outside of Terraform', async () => {
        await node.cli(...removal);
        await step(name, 2, plan, 2);
        await step(name, 2, apply);
        await step(name, 2, plan);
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
  await run('qemu-img', ['create', '-f', 'qcow2', disk, '64M']);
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

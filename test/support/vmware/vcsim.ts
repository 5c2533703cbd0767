/** Runs govmomi's vSphere simulator (vcsim) and fills it with VMs that have real files. */
import { spawn } from 'node:child_process';
import { X509Certificate } from 'node:crypto';
import { once } from 'node:events';
import { copyFile, mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { run } from '../../../packages/server/src/host/process/exec.ts';
import { VsphereClient } from '../../../packages/server/src/storage/sources/vmware/client.ts';
import { element, reference } from '../../../packages/server/src/storage/sources/vmware/soap.ts';
import {
  type TestVm,
  writeVm,
} from '../../../packages/server/src/storage/sources/vmware/testing/vm-files.ts';
import { cachedAsset, sha256File, testCacheDir } from '../images/asset-cache.ts';
import { projectRoot } from '../node/node.ts';

/** Returns the path of the program. If Go cannot build it, prints the reason and returns undefined. */
export async function findVcsim(): Promise<string | undefined> {
  const source = join(projectRoot, 'test/support/vmware/vcsim.go');
  const module = 'github.com/vmware/govmomi@v0.52.0';
  try {
    const folder = await cachedAsset(testCacheDir(), {
      name: 'vcsim',
      inputs: { revision: 1, module, source: await sha256File(source) },
      async build(cwd) {
        await copyFile(source, join(cwd, 'main.go'));
        const env = { ...process.env, CGO_ENABLED: '0' };
        for (const args of [
          ['mod', 'init', 'vcsim'],
          ['get', module],
          ['build', '-mod=mod'],
        ])
          await run('go', args, { cwd, env, timeout: 900_000 });
      },
    });
    return join(folder, 'vcsim');
  } catch (error) {
    process.stderr.write(`tests with vcsim are skipped, because Go could not build it: ${String(error)}\n`);
    return undefined;
  }
}

interface Announcement {
  readonly port: string;
  readonly certificate: string;
  readonly folders: { readonly LocalDS_0: string; readonly LocalDS_1: string };
  readonly vmFolder: string;
  readonly pool: string;
}

export type Vcsim = Awaited<ReturnType<typeof startVcsim>>;

export async function startVcsim(program: string, { vcenter = false } = {}) {
  const work = await mkdtemp(join(tmpdir(), 'ryokan-vcsim-'));
  const password = 'simulated <&> password';
  const child = spawn(program, [`-vcenter=${vcenter}`, '-password', password], {
    env: { TMPDIR: work },
    stdio: ['pipe', 'pipe', 'inherit'],
  });
  const ended = once(child, 'close');
  const [line] = await Promise.race([once(createInterface(child.stdout), 'line'), ended]);
  if (typeof line !== 'string') throw new Error('vcsim did not start');
  const { port, certificate, folders, vmFolder, pool } = JSON.parse(line) as Announcement;
  const fingerprint = new X509Certificate(Buffer.from(certificate, 'base64')).fingerprint256;
  const login = { server: '127.0.0.1', port: Number(port), username: 'root', password, fingerprint };
  const client = new VsphereClient(login, { folder: work, revision: 0 });
  const datacenter = vcenter ? 'DC0' : 'ha-datacenter';

  /** Writes the files of a VM to the first datastore and registers it. */
  async function addVm(vm: TestVm & { readonly running?: boolean }) {
    const { name } = vm;
    const folder = await writeVm(folders.LocalDS_0, vm);
    for (const file of [`${name}.nvram`, 'vmware.log']) await writeFile(join(folder, file), '');
    const id = await client.runTask('RegisterVM_Task', { type: 'Folder', id: vmFolder }, [
      element('path', `[LocalDS_0] ${name}/${name}.vmx`),
      element('name', name),
      element('asTemplate', 'false'),
      reference('pool', { type: 'ResourcePool', id: pool }),
    ]);
    const ref = { type: 'VirtualMachine', id };
    if (vm.running) await client.runTask('PowerOnVM_Task', ref);
    return {
      id,
      folder,
      /** Volume name on an `esxi` storage. */
      volume: `${datacenter}/LocalDS_0/${name}/${name}.vmx`,
      /** URL of the first disk's data. A request needs any cookie named `vmware_soap_session`. */
      diskUrl: `https://127.0.0.1:${port}/folder/${name}/${name}-flat.vmdk?dcPath=${datacenter}&dsName=LocalDS_0`,
      powerState: async () => (await client.property(ref, 'runtime.powerState'))?.text,
    };
  }

  return {
    /** Options of a storage of the type `esxi`. */
    login,
    client,
    /** Local directories of the datastores. */
    folders,
    addVm,
    /** Makes the next request for a file fail. `locked` applies to all further requests. */
    fail: (file: string, fault: 'busy' | 'cut' | 'expired' | 'locked') => writeFile(`${file}.${fault}`, ''),
    /** Names of the SOAP methods that were called so far. */
    calls: async () => (await readFile(join(work, 'calls'), 'utf8')).trimEnd().split('\n'),
    async stop() {
      child.stdin.end();
      await ended;
      await rm(work, { recursive: true, force: true });
    },
  };
}

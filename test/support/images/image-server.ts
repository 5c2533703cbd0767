/** Serves a cloud image with the layout of Debian's server, in the network namespace of a node. */
import { spawn } from 'node:child_process';
import { mkdtemp, rm, symlink, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { run } from '../../../packages/server/src/host/process/exec.ts';
import type { TestNode } from '../node/node.ts';
import { waitFor } from '../node/wait.ts';

const address = '127.0.0.1:8098';
const file = 'debian-13-generic-amd64.qcow2';

export interface ImageServer {
  /** Publishes a qcow2 image as the current build. */
  publish(image: string): Promise<void>;
  /** Publishes an empty disk. Each size is another build. */
  publishEmpty(size: string): Promise<void>;
  stop(): Promise<void>;
}

/** Points the catalog entry `debian-13` to the new server. */
export async function startImageServer(node: TestNode): Promise<ImageServer> {
  const folder = await mkdtemp(join(tmpdir(), 'ryokan-image-server-'));
  const [program = '', ...prefix] = node.namespace.prefix;
  await node.cli('image', 'set', 'debian-13', '--url', `http://${address}`);
  const server = spawn(program, [...prefix, 'busybox', 'httpd', '-f', '-p', address, '-h', folder], {
    stdio: 'ignore',
  });
  await waitFor(async () => (await node.namespace.run('ss', '-ltn')).includes(address), {
    timeout: 60,
    what: 'the image server',
  });
  const replace = async (create: (path: string) => Promise<unknown>) => {
    const path = join(folder, file);
    await rm(path, { force: true });
    await create(path);
    await writeFile(join(folder, 'SHA512SUMS'), (await run('sha512sum', [path])).stdout.replace(path, file));
  };
  return {
    publish: (image) => replace((path) => symlink(image, path)),
    publishEmpty: (size) => replace((path) => run('qemu-img', ['create', '-f', 'qcow2', path, size])),
    async stop() {
      server.kill();
      await rm(folder, { recursive: true });
    },
  };
}

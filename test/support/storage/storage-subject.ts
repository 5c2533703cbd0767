/** Adapts a storage driver to the conformance suite. Works for any backend whose images QEMU can open. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { open, readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import type { ImageFormat } from '../../../packages/api/src/schema/volume-id.ts';
import { withClusterLock } from '../../../packages/server/src/cluster/cluster-lock.ts';
import { MemoryStore } from '../../../packages/server/src/config-store/memory-store.ts';
import { run } from '../../../packages/server/src/host/process/exec.ts';
import type { DriverHost, StorageDriver } from '../../../packages/server/src/storage/core/driver.ts';
import { volumeSizeFor } from '../../../packages/server/src/storage/images/luks.ts';
import { imageOptions } from '../../../packages/server/src/storage/images/qemu-img.ts';
import type { ConformanceSubject } from '../../../packages/server/src/storage/testing/driver-conformance.ts';
import { waitFor } from '../node/wait.ts';

/**
 * Each call to `createDriver` must return a new driver for the same backend, which simulates another process or
 * node. `switchNode` swaps the state that each node keeps in its kernel, if the backend has any.
 */
export function storageSubject(
  createDriver: () => StorageDriver,
  cleanup: () => Promise<unknown>,
  switchNode = async () => {},
): ConformanceSubject {
  const otherNode = accessThrough(createDriver());
  return {
    ...accessThrough(createDriver()),
    other: otherNode.driver,
    async onOtherNode(work) {
      await switchNode();
      try {
        await otherNode.driver.activate();
        return await work(otherNode);
      } finally {
        await switchNode();
      }
    },
    cleanup: async () => void (await cleanup()),
  };
}

function accessThrough(driver: StorageDriver): Omit<ConformanceSubject, 'other' | 'cleanup'> {
  const prepareVolume = async (name: string) => {
    await driver.prepare?.(name);
    const { format } = await driver.info(name);
    return {
      // Drivers have no access to keys, so an encrypted image is treated as raw bytes.
      format: (format === 'luks' ? 'raw' : format) as ImageFormat,
      file: format === 'subvol' ? join(driver.path(name), 'data') : undefined,
    };
  };
  const io = async (name: string, format: ImageFormat, command: string, ...options: string[]) => {
    const image = imageOptions({ source: driver.blockSource(name), format });
    return (await run('qemu-io', [...options, '--image-opts', '-c', command, image])).stdout;
  };
  return {
    driver,
    async poke(name, offset, byte) {
      const { format, file } = await prepareVolume(name);
      if (file === undefined) return void (await io(name, format, `write -q -P ${byte} ${offset} 4k`));
      await writeFile(file, '', { flag: 'a' });
      const handle = await open(file, 'r+');
      await handle.write(Buffer.alloc(4096, byte), 0, 4096, offset);
      await handle.close();
    },
    async peek(name, offset) {
      const { format, file } = await prepareVolume(name);
      if (file !== undefined) return (await readFile(file).catch(() => Buffer.alloc(0)))[offset] ?? 0;
      const text = await io(name, format, `read -v ${offset} 512`, '-r');
      return Number.parseInt(/^[0-9a-f]+:\s+([0-9a-f]{2})/m.exec(text)?.[1] ?? '', 16);
    },
    async growOpen(name, size) {
      const { format } = await prepareVolume(name);
      const { format: own } = await driver.info(name);
      // The volume of an encrypted disk also has to hold the LUKS header.
      const bytes = volumeSizeFor(own, size);
      const image = imageOptions({ source: driver.blockSource(name), format });
      const qemu = spawn('qemu-io', ['--image-opts', image], { stdio: ['pipe', 'pipe', 'inherit'] });
      let output = '';
      qemu.stdout.on('data', (text: Buffer) => {
        output += text.toString();
      });
      await waitFor(() => output.includes('qemu-io>'), { timeout: 60, every: 50, what: 'qemu-io' });
      await driver.resize(name, size, true);
      qemu.stdin.end(`truncate ${bytes}\nlength\nquit\n`);
      await once(qemu, 'close');
      const mib = /([\d.]+) MiB/.exec(output)?.[1];
      return Number(mib) * 1024 ** 2 - (bytes - size);
    },
  };
}

const locks = new MemoryStore();

/** Returns a minimal `DriverHost` for testing a driver without a node. */
export const minimalDriverHost = (
  runFolder: string,
  secrets: Readonly<Record<string, string>> = {},
): DriverHost => ({
  runFolder,
  exclusive: (name, work) => withClusterLock(locks, name, work, { node: 'test' }),
  secret: (name) => secrets[name],
});

/** The temporary files that a self-test creates on each tested node. */
import { randomBytes } from 'node:crypto';
import { mkdir, open, rm } from 'node:fs/promises';
import { join } from 'node:path';
import type { ResultOf } from '@ryokan/api/method.ts';
import type { selftestLatency } from '@ryokan/api/methods/cluster/selftest.ts';
import { writeFileAtomic } from '../../host/files.ts';
import type { DataPaths } from '../../host/paths.ts';
import { biosDisk, containerTemplate, uefiDisk } from './images.ts';

const builders = { bios: biosDisk, uefi: uefiDisk, container: containerTemplate };
export type Image = keyof typeof builders;

export const selftestFolder = ({ root }: DataPaths): string => join(root, 'selftest');
const runFolder = (paths: DataPaths, id: string): string => join(selftestFolder(paths), `files-${id}`);

async function preparePath(paths: DataPaths, id: string, name: string): Promise<string> {
  await mkdir(runFolder(paths, id), { recursive: true });
  return join(runFolder(paths, id), name);
}

export async function buildImage(paths: DataPaths, id: string, image: Image): Promise<string> {
  const path = await preparePath(paths, id, `${image}.${image === 'container' ? 'tar' : 'raw'}`);
  await writeFileAtomic(path, await builders[image](), { mode: 0o644 });
  return path;
}

const maxWrites = 200;
/** A slow disk yields fewer samples instead of a longer measurement. */
const samplingMs = 2000;

/** Appends and flushes small blocks, as the node's databases and etcd do. */
export async function measureLatency(
  paths: DataPaths,
  id: string,
): Promise<ResultOf<typeof selftestLatency>> {
  const file = await open(await preparePath(paths, id, 'latency'), 'w');
  const samples: number[] = [];
  try {
    const end = performance.now() + samplingMs;
    do {
      const block = randomBytes(4096);
      const begin = performance.now();
      await file.write(block);
      await file.datasync();
      samples.push(Number((performance.now() - begin).toFixed(2)));
    } while (samples.length < maxWrites && performance.now() < end);
  } finally {
    await file.close();
  }
  samples.sort((a, b) => a - b);
  return {
    writes: samples.length,
    'median-ms': samples[samples.length >> 1] ?? 0,
    'max-ms': samples.at(-1) ?? 0,
  };
}

export const removeRunFiles = (paths: DataPaths, id: string): Promise<void> =>
  rm(runFolder(paths, id), { recursive: true, force: true });

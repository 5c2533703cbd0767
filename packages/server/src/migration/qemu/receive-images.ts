/**
 * Receives the disks of a stopped guest without encryption, which only a node without the flag `stopped-increments`
 * offers. qemu-storage-daemon exports them over NBD, and the source node's qemu-img writes to them.
 */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, rmSync } from 'node:fs';
import { constants, open } from 'node:fs/promises';
import { join } from 'node:path';
import { RyokanError } from '@ryokan/api/errors.ts';
import { parseVolumeId } from '@ryokan/api/schema/volume-id.ts';
import { msg } from '@ryokan/api/text.ts';
import type { GuestServices } from '../../guests/core/guest-services.ts';
import { isMisalignedForDirectIo } from '../../guests/qemu/lifecycle/direct-io.ts';
import { reuseFreedMemoryEnv } from '../../host/native/allocator.ts';
import type { ImageSource } from '../../storage/core/driver.ts';
import { imageOptions, keyObjects } from '../../storage/images/qemu-img.ts';
import type { TaskContext } from '../../tasks/task.ts';
import { announceTargetEndpoint, isSent } from '../../transfer/endpoint-file.ts';
import { waitUntil } from '../../util/wait-until.ts';
import type { Listener } from './listener.ts';

const program = 'qemu-storage-daemon';
/** Interval between checks for the end of the transfer. */
const pollIntervalMs = 10;

/** Resolves once the source node reports completion and the data is on disk. */
export async function receiveImages(
  services: GuestServices,
  vmid: number,
  /** Volume IDs by export name. */
  volumes: ReadonlyMap<string, string>,
  listener: Listener,
  task: Pick<TaskContext, 'signal'>,
): Promise<void> {
  const images: ImageSource[] = [];
  const nodes: string[] = [];
  for (const [name, volid] of volumes) {
    const image = await services.storage.imageSource(volid);
    const cache = (await bypassesCache(services, volid, image)) ? ',cache.direct=on' : '';
    images.push(image);
    nodes.push('--blockdev', `${imageOptions(image)},node-name=${name}${cache}`);
  }
  const args = [...keyObjects(...images), ...nodes];
  const addr = await listener.qemuAddress('disks');
  args.push('--nbd-server', JSON.stringify({ addr }));
  for (const name of volumes.keys())
    args.push('--export', `type=nbd,id=export-${name},node-name=${name},name=${name},writable=on`);
  const ready = join(services.paths.qemuRun, `${vmid}.images-pid`);
  rmSync(ready, { force: true });
  args.push('--pidfile', ready);
  const server = spawn(program, args, {
    stdio: ['ignore', 'ignore', 'pipe'],
    env: { ...process.env, ...reuseFreedMemoryEnv },
  });
  let stderrText = '';
  server.stderr.on('data', (chunk: Buffer) => {
    stderrText = (stderrText + chunk.toString('utf8')).slice(-2000);
  });
  const exited = once(server, 'exit');
  exited.catch(() => {});
  const failure = () =>
    new RyokanError('failed', msg`[migration.imagesFailed] ${program} ended: ${stderrText.trim()}`);
  const waitFor = async (done: () => boolean): Promise<void> => {
    const check = () => {
      if (server.exitCode !== null || server.signalCode !== null) throw failure();
      return done();
    };
    await waitUntil(check, { intervalMs: pollIntervalMs, signal: task.signal });
  };
  try {
    // The storage daemon writes its pid file once it is listening.
    await waitFor(() => existsSync(ready));
    announceTargetEndpoint(services.paths, vmid, listener.endpoint);
    await waitFor(() => isSent(services.paths, vmid));
  } finally {
    // SIGTERM makes the storage daemon flush its data before it exits.
    if (server.exitCode === null) server.kill('SIGTERM');
    await exited;
    rmSync(ready, { force: true });
  }
  if (server.exitCode !== 0) throw failure();
}

/** Direct I/O needs a fraction of the CPU time, and the guest will use it on this storage too. */
async function bypassesCache(
  { storage }: GuestServices,
  volid: string,
  image: ImageSource,
): Promise<boolean> {
  const { capabilities } = await storage.driver(parseVolumeId(volid).storage);
  const isLocal = image.source.driver === 'file' || image.source.driver === 'host_device';
  const { format } = image;
  if (!isLocal || !capabilities.directIo || format === 'subvol') return false;
  // A storage's folder can be on a file system without direct I/O.
  const file = await open(String(image.source.filename), constants.O_RDONLY | constants.O_DIRECT).catch(
    () => undefined,
  );
  await file?.close();
  return file !== undefined && !(await isMisalignedForDirectIo({ source: image.source, format }));
}

/**
 * Supports OCI images as templates, in the form of a .tar archive of an OCI layout as written by registry
 * tools. skopeo extracts the archive and verifies its digests, and umoci applies the layers. Both run in
 * sandboxes.
 */
import { chmod, mkdir, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { ExecError, run } from '../../../host/process/exec.ts';
import type { MustWait } from '../../../host/process/pause-when-full.ts';
import { sandboxed } from '../../../host/process/sandbox.ts';
import type { IdRange } from '../../../host/process/user-namespace.ts';
import { ContainerTree } from '../setup/tree.ts';
import { type ContainerProgram, containerProgram } from './oci-program.ts';
import { runInRoot } from './root-sandbox.ts';

/** CPU time limit for listing an archive's contents. */
const maxListCpuSeconds = 120;

/** Returns whether an uncompressed archive contains an OCI layout. */
export async function isOciArchive(archive: string, signal?: AbortSignal): Promise<boolean> {
  const command = await sandboxed({ read: { '/input': archive }, cpu: maxListCpuSeconds }, '/usr/bin/tar', [
    ...['--list', '--file=/input', '--occurrence', 'oci-layout', './oci-layout'],
  ]);
  const { stdout } = await run(command.program, command.args, {
    ...(signal ? { signal } : {}),
    okCodes: [0, 1, 2],
  });
  return stdout.trim() !== '';
}

export interface OciUnpackOptions {
  readonly archive: string;
  /** Name of the archive in messages. */
  readonly name: string;
  readonly root: string;
  readonly ids: readonly IdRange[];
  /** Path of a temporary directory to create for the layers. */
  readonly folder: string;
  readonly maxEntries: number;
  readonly maxBytes: number;
  readonly signal?: AbortSignal;
  readonly mustWait?: MustWait;
  readonly onProgress?: (fraction: number) => void;
}

/**
 * Unpacks the image's layers into the root file system and returns the program that the image runs. Rejects
 * with RyokanError.
 */
export async function unpackOciImage(options: OciUnpackOptions): Promise<ContainerProgram> {
  const { folder, signal } = options;
  await mkdir(folder, { mode: 0o700 });
  // The container's mapped user IDs must be able to read this directory. Its parent stays private.
  const inner = join(folder, 'layers');
  await mkdir(inner);
  await chmod(inner, 0o755);
  try {
    await extractLayout(options, inner);
    options.onProgress?.(0.4);
    const image = readImage(inner, options.name);
    for (const layer of image.layers) await assertLayerWithinLimits(options, join(inner, 'image', layer));
    options.onProgress?.(0.6);
    await runInRoot(
      { root: options.root, ids: options.ids, read: { '/image': join(inner, 'image') } },
      '/usr/bin/umoci',
      ['raw', 'unpack', '--image', '/image:latest', '/rootfs'],
      { ...(signal ? { signal } : {}), mustWait: options.mustWait },
    ).catch((error: unknown) => {
      throw explain(options, error);
    });
    return containerProgram(image.config, new ContainerTree(options.root, options.ids));
  } finally {
    await rm(folder, { recursive: true, force: true });
  }
}

async function extractLayout(
  { archive, signal, ...options }: OciUnpackOptions,
  folder: string,
): Promise<void> {
  const sandbox = { read: { '/input': archive }, write: { '/folder': folder } };
  const command = await sandboxed(sandbox, '/usr/bin/skopeo', [
    ...['--insecure-policy', '--tmpdir', '/folder', 'copy', '--dest-oci-accept-uncompressed-layers'],
    ...['oci-archive:/input', 'oci:/folder/image:latest'],
  ]);
  // The output must be readable by the container's mapped user IDs.
  const runOptions = { umask: 0o022, ...(signal ? { signal } : {}) };
  await run(command.program, command.args, runOptions).catch((error: unknown) => {
    throw explain({ ...options, ...(signal ? { signal } : {}) }, error);
  });
}

function explain({ name, signal }: Pick<OciUnpackOptions, 'name' | 'signal'>, error: unknown): unknown {
  if (!(error instanceof ExecError) || signal?.aborted) return error;
  if (/no space left on device|disk quota exceeded/i.test(error.stderr)) {
    const text = msg(
      'lxc.diskTooSmallForImage',
    )`The container's disk is too small for the image '${name}'. Choose a larger disk.`;
    return new RyokanError('no-space', text, { cause: error });
  }
  const detail = /msg="((?:[^"\\]|\\.)*)"/.exec(error.stderr)?.[1] ?? error.stderr.trim().split('\n').at(-1);
  return unusable(name, String(detail).slice(0, 300), error);
}

const unusable = (name: string, problem: string, cause?: unknown): RyokanError =>
  new RyokanError(
    'unsupported',
    msg('lxc.imageUnusable')`The image '${name}' cannot be unpacked: ${problem}`,
    { cause },
  );

/** Maximum number of layers in an image. Docker's limit is 127. */
const maxLayers = 500;

interface Image {
  /** Paths of the layers, relative to the OCI layout. */
  readonly layers: readonly string[];
  /** The image's `config` object, not validated. */
  readonly config: unknown;
}

/** Reads the image's manifest and config. skopeo's output is as untrusted as the image itself. */
function readImage(folder: string, name: string): Image {
  const tree = new ContainerTree(join(folder, 'image'), []);
  const json = (path: string | undefined): Record<string, unknown> => {
    try {
      const value: unknown = JSON.parse((path && tree.read(path)) ?? '');
      if (typeof value === 'object' && value !== null) return value as Record<string, unknown>;
    } catch {
      // Reported by the throw below.
    }
    throw unusable(name, 'it has no readable configuration');
  };
  const [manifest] = list(json('index.json').manifests);
  const { layers, config } = json(blobPath(manifest));
  const paths = list(layers).map(blobPath);
  if (paths.length > maxLayers) throw unusable(name, `it has more than ${maxLayers} layers`);
  if (!paths.every((path) => path !== undefined)) throw unusable(name, 'its manifest is damaged');
  return { layers: paths, config: json(blobPath(config)).config };
}

const list = (value: unknown): unknown[] => (Array.isArray(value) ? value : []);

/** Returns the path of the blob that a descriptor references. */
function blobPath(descriptor: unknown): string | undefined {
  const digest = (descriptor as { digest?: unknown } | undefined)?.digest;
  const [, algorithm, hex] = /^(sha256|sha512):([0-9a-f]{64,128})$/.exec(String(digest)) ?? [];
  return algorithm && `blobs/${algorithm}/${hex}`;
}

/**
 * Throws if a layer exceeds the limits on file count or size. umoci enforces no limits, so the layer is
 * listed before it is unpacked.
 */
async function assertLayerWithinLimits(options: OciUnpackOptions, layer: string): Promise<void> {
  const { name, maxEntries, maxBytes, signal } = options;
  const stopped = new AbortController();
  let entries = 0;
  let problem: RyokanError | undefined;
  const onLine = (line: string, stream: 'stdout' | 'stderr') => {
    const records = /^tar: checkpoint (\d+)$/.exec(line)?.[1];
    if (stream === 'stdout' && ++entries > maxEntries)
      problem ??= unusable(name, `it has more than ${maxEntries} files`);
    if (records !== undefined && Number(records) * 10 * 1024 > maxBytes) {
      problem ??= new RyokanError(
        'no-space',
        msg('lxc.imageTooLarge')`The disk of the container is too small for the image '${name}'.`,
      );
    }
    if (problem) stopped.abort();
  };
  const command = await sandboxed({ read: { '/layer': layer }, memory: 2 * 1024 ** 3 }, '/usr/bin/tar', [
    ...['--list', '--file=/layer', '--checkpoint=6554', '--checkpoint-action=echo=checkpoint %u'],
  ]);
  await run(command.program, command.args, {
    onLine,
    signal: signal ? AbortSignal.any([signal, stopped.signal]) : stopped.signal,
  }).catch((error: unknown) => {
    throw problem ?? explain(options, error);
  });
}

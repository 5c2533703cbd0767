/** Queries registries, and downloads their images as container templates. */

import { mkdir, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { ParameterError } from '@ryokan/api/errors.ts';
import {
  formatImageReference,
  type ImageReference,
  parseImageReference,
} from '@ryokan/api/schema/images/image-reference.ts';
import { formatVolumeId, uploadFileName } from '@ryokan/api/schema/volume-id.ts';
import { msg } from '@ryokan/api/text.ts';
import type { TaskContext } from '../../../tasks/task.ts';
import { assertVolumeAbsent, type IncomingServices, newStagingPath } from '../uploads/incoming.ts';
import { asDiskFullError } from '../uploads/staging.ts';
import { stagedFileUndo } from '../uploads/undos.ts';
import { writeArchive } from './archive-writer.ts';
import { watchDownload } from './download-watch.ts';
import { damaged, withImageName } from './errors.ts';
import { digestByHead } from './head-request.ts';
import { readImageInfo } from './image.ts';
import { type KnownImage, knownImages, rememberImage } from './known-images.ts';
import {
  artifactProblem,
  digestOf,
  listOf,
  manifestFor,
  maxDocumentBytes,
  nodeArchitectures,
  objectOf,
  parseJson,
  requireDigest,
  stringOf,
} from './manifest.ts';
import { connectionTo } from './registries.ts';
import { ScratchSpace } from './scratch-space.ts';
import { type RegistryClient, type RegistryServices, runSkopeo } from './skopeo.ts';

/** Registries can take several seconds to return a long list of tags. */
const queryTimeoutMs = 60_000;

export function requireReference(text: string, parameter = 'reference'): ImageReference {
  const reference = parseImageReference(text);
  if (reference) return reference;
  throw new ParameterError({
    [parameter]: msg`[oci.badReference] specify an image such as docker.io/library/nginx:stable`,
  });
}

/** skopeo refuses a reference that has both a tag and a digest. */
const addressOf = (reference: ImageReference): string =>
  `docker://${formatImageReference(reference.digest ? { ...reference, tag: undefined } : reference)}`;

export async function repositoryTags(
  services: RegistryServices,
  client: RegistryClient,
  repository: string,
  signal: AbortSignal,
): Promise<string[]> {
  const reference = { ...requireReference(repository), tag: undefined };
  const call = {
    command: 'list-tags',
    args: [addressOf(reference)],
    signal,
    timeout: queryTimeoutMs,
  } as const;
  const { stdout } = await runSkopeo(services, client, reference, call);
  return listOf(objectOf(JSON.parse(stdout)).Tags).filter((tag) => typeof tag === 'string');
}

export interface RemoteImage {
  readonly reference: ImageReference;
  /** Digest of the manifest for this node. Unlike that of an index, it does not change with other platforms. */
  readonly digest: string;
  readonly indexDigest?: string;
  /** The image ID. Only a manifest has it. */
  readonly id?: string;
  readonly format: 'index' | 'manifest' | 'schema1';
}

/** Asks the registry what a reference means now, with one request for a manifest. Rejects if it is not an image. */
export function resolveImage(
  services: RegistryServices,
  client: RegistryClient,
  reference: ImageReference,
  signal: AbortSignal,
): Promise<RemoteImage> {
  return withImageName(formatImageReference(reference), async () => {
    let bytes = Buffer.alloc(0);
    await runSkopeo(services, client, reference, {
      ...{ command: 'inspect', args: ['--raw', addressOf(reference)], signal, timeout: queryTimeoutMs },
      async onData(chunk) {
        bytes = Buffer.concat([bytes, chunk]);
        if (bytes.length > maxDocumentBytes) throw damaged('the manifest is too large');
      },
    });
    const manifest = objectOf(parseJson(bytes, 'the manifest'));
    if ('manifests' in manifest)
      return {
        reference,
        format: 'index',
        indexDigest: digestOf(bytes),
        digest: manifestFor(manifest, nodeArchitectures()),
      };
    const problem = artifactProblem(manifest);
    if (problem) throw problem;
    return {
      reference,
      format: manifest.schemaVersion === 1 ? 'schema1' : 'manifest',
      digest: digestOf(bytes),
      id: stringOf(objectOf(manifest.config).digest),
    };
  });
}

/**
 * Returns the ID that the image would have after a pull, or undefined if it is known only to differ from `current`.
 * It fetches the platform's manifest, which counts as a pull, only if this node has never seen that of `current`.
 */
export async function remoteImageId(
  services: RegistryServices,
  client: RegistryClient,
  { reference, current }: { readonly reference: ImageReference; readonly current: string | undefined },
  signal: AbortSignal,
): Promise<string | undefined> {
  const known = knownImages(services.paths);
  const head = await digestByHead(services, client, reference, signal);
  const image: KnownImage =
    (head &&
      (head.isIndex
        ? known.find(({ indexDigest }) => indexDigest === head.digest)
        : { digest: head.digest })) ??
    (await resolveImage(services, client, reference, signal));
  let id = image.id || known.find((other) => other.digest === image.digest && other.id)?.id;
  if (id === undefined && current !== undefined && !known.some((other) => other.id === current)) {
    const manifest = await resolveImage(services, client, { ...reference, digest: image.digest }, signal);
    id = await withImageName(formatImageReference(reference), async () => requireDigest(manifest.id));
  }
  await rememberImage(services.paths, { ...image, id });
  return id;
}

/**
 * Returns true if the client uses a login that is not shared, and the registry does not offer the image without it.
 * A login may also serve only to raise a rate limit. If the registry does not respond, the image counts as private.
 */
async function isPrivateImage(
  services: RegistryServices,
  { caller, reach }: RegistryClient,
  reference: ImageReference,
  signal: AbortSignal,
): Promise<boolean> {
  const anonymous = { reach, caller: { can: () => false } };
  const loginOf = (user: typeof caller) => connectionTo(services.store, reference.registry, user).login;
  if (!loginOf(caller) || loginOf(anonymous.caller)) return false;
  const offered =
    (await digestByHead(services, anonymous, reference, signal)) ??
    (await resolveImage(services, anonymous, reference, signal).catch(() => undefined));
  return offered === undefined;
}

export interface DownloadTarget {
  readonly storage: string;
  /** Returns the file name for a digest, which differs from the expected one if the tag has just moved. */
  readonly fileName: (digest: string) => string;
  /** See `ArchiveOptions`. */
  readonly decompresses: boolean;
}

/** Returns the ID of the new volume. */
export async function downloadImage(
  services: IncomingServices,
  client: RegistryClient,
  { reference, digest: expected, indexDigest, format }: RemoteImage,
  target: DownloadTarget,
  task: TaskContext,
): Promise<string> {
  const { storage, paths } = services;
  const name = formatImageReference(reference);
  const folder = await newStagingPath(storage, paths, { storage: target.storage, content: 'vztmpl' });
  task.undo(stagedFileUndo, { path: folder });
  const [blobs, archive] = [join(folder, 'blobs'), join(folder, 'image.tar')];
  await mkdir(blobs, { mode: 0o700, recursive: true });
  const space = new ScratchSpace(folder, storage.reservations);
  const takeSpace = (bytes: number) => space.take(bytes);
  try {
    const source = addressOf(format === 'index' ? { ...reference, digest: expected } : reference);
    await watchDownload({ folder: blobs, name, takeSpace }, task, (signal) =>
      runSkopeo(services, client, reference, {
        command: 'copy',
        // `dir:` stores the manifest and the layers as the registry sends them.
        args: ['--retry-times=2', ...(format === 'schema1' ? ['--format=oci'] : []), source, 'dir:/folder'],
        write: { '/folder': blobs },
        signal,
        onLine: (line, stream) => stream === 'stdout' && task.log(line.slice(0, 500)),
      }),
    );
    const options = {
      reference: name,
      isPrivate: await isPrivateImage(services, client, reference, task.signal),
      decompresses: target.decompresses,
      takeSpace,
      signal: task.signal,
      onProgress: (fraction: number) => task.progress(fraction, msg`[oci.storing] storing the image`),
    };
    const written = await withImageName(name, () => writeArchive(blobs, archive, options));
    const digest = format === 'schema1' ? expected : written;
    await rm(blobs, { recursive: true });
    const info = await readImageInfo(archive, { scratch: folder, signal: task.signal });
    await rememberImage(paths, { digest, indexDigest, id: info?.id });
    // The archive is charged again when it enters the storage.
    await space.release();
    const volid = await storage.adopt(target.storage, 'vztmpl', target.fileName(digest), archive, task);
    task.progress(1);
    task.log(msg`[storage.volumeCreated] created volume '${volid}'`);
    return volid;
  } catch (error) {
    throw asDiskFullError(error) ?? error;
  } finally {
    await rm(folder, { recursive: true, force: true });
    await space.release();
  }
}

export interface PullParams {
  readonly storage: string;
  readonly reference: string;
  readonly filename?: string;
}

/** For example, `app_1.0` for `registry.example.com/team/app:1.0`. */
export const shortName = ({ repository, tag, digest = '' }: ImageReference): string =>
  `${repository.split('/').at(-1)}_${tag ?? digest.slice('sha256:'.length, 19)}`;

function pulledName({ reference, filename }: PullParams): string {
  const name = filename ?? shortName(requireReference(reference));
  return uploadFileName('vztmpl', name.endsWith('.tar') ? name : `${name}.tar`);
}

export async function checkPull({ storage }: IncomingServices, params: PullParams): Promise<void> {
  storage.assertContentAllowed(params.storage, 'vztmpl');
  await assertVolumeAbsent(storage, formatVolumeId(params.storage, `vztmpl/${pulledName(params)}`));
}

/** Runs the pull task, which downloads the image for this node's architecture and stores it as a volume. */
export async function pullImage(
  services: IncomingServices,
  params: PullParams,
  client: RegistryClient,
  task: TaskContext,
): Promise<void> {
  task.log(msg`[templates.pulling] pulling ${params.reference}`);
  const image = await resolveImage(services, client, requireReference(params.reference), task.signal);
  const target = { storage: params.storage, fileName: () => pulledName(params), decompresses: false };
  await downloadImage(services, client, image, target, task);
}

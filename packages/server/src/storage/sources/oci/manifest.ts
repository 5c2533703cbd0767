/**
 * Chooses the image for this node from the JSON documents of an archive or registry. Sources: the OCI image
 * specification (index, manifest, config) and the Docker image specification (manifest.json).
 */

import { createHash } from 'node:crypto';
import { existsSync } from 'node:fs';
import { posix } from 'node:path';
import { msg } from '@ryokan/api/text.ts';
import { printable } from '../../../util/text/printable.ts';
import { damaged, ImageProblem } from './errors.ts';

export type Json = Readonly<Record<string, unknown>>;

export const objectOf = (value: unknown): Json =>
  typeof value === 'object' && value !== null ? (value as Json) : {};
export const listOf = (value: unknown): unknown[] => (Array.isArray(value) ? value : []);
export const stringOf = (value: unknown): string => (typeof value === 'string' ? value : '');

/** The limit that registries apply to manifests. */
export const maxDocumentBytes = 4 * 1024 ** 2;
/** Docker's limit is 127. */
const maxLayers = 500;
const maxDocuments = 200;

export const digestOf = (bytes: Buffer, algorithm = 'sha256'): string =>
  `${algorithm}:${createHash(algorithm).update(bytes).digest('hex')}`;

const digestFormat = /^(?:sha256:[0-9a-f]{64}|sha512:[0-9a-f]{128})$/;

export function requireDigest(value: unknown): string {
  if (!digestFormat.test(stringOf(value))) throw damaged('a digest is invalid');
  return stringOf(value);
}

export const blobPath = (digest: string): string => `blobs/${digest.replace(':', '/')}`;

export function parseJson(bytes: Buffer, what: string): unknown {
  try {
    return JSON.parse(bytes.toString());
  } catch {
    throw damaged(`${what} is not JSON`);
  }
}

/** The names that QEMU registers with binfmt_misc, by OCI architecture. */
const emulators = { amd64: 'x86_64', arm64: 'aarch64', arm: 'arm', riscv64: 'riscv64' };

/** Returns the OCI architectures that the node can run, best first. */
export function nodeArchitectures(): string[] {
  const native = process.arch === 'x64' ? ['amd64', '386'] : [process.arch];
  const emulated = Object.entries(emulators).flatMap(([architecture, name]) =>
    existsSync(`/proc/sys/fs/binfmt_misc/qemu-${name}`) ? [architecture] : [],
  );
  return [...native, ...emulated];
}

/** Lower is better, and Infinity cannot run. A variant such as amd64/v3 needs a newer CPU, so the baseline wins. */
function rankOf(platform: Json, architectures: readonly string[]): number {
  const architecture = stringOf(platform.architecture).replace('x86_64', 'amd64');
  const index = architecture === '' ? 0 : architectures.indexOf(architecture);
  if (index < 0 || !['', 'linux'].includes(stringOf(platform.os))) return Infinity;
  return index * 10 + Number(/^v(\d)/.exec(stringOf(platform.variant))?.[1] ?? 1);
}

function bestOf<T extends { readonly platform: Json }>(
  choices: readonly T[],
  architectures: readonly string[],
): [T, ...T[]] {
  const ranks = choices.map(({ platform }) => rankOf(platform, architectures));
  const lowest = ranks.reduce((a, b) => Math.min(a, b), Infinity);
  const [first, ...others] = choices.filter((_, index) => ranks[index] === lowest && lowest < Infinity);
  if (first) return [first, ...others];
  if (choices.length === 0) throw damaged('it lists no image');
  const names = choices.map(({ platform }) => `${stringOf(platform.os)}/${stringOf(platform.architecture)}`);
  const offered = printable([...new Set(names)].join(', '));
  throw new ImageProblem(
    msg`[oci.wrongPlatform] it is built for ${offered}, but this node needs linux/${architectures[0] ?? ''}. Use an image for that platform`,
  );
}

/** BuildKit lists provenance and SBOM documents in the index as if they were images. */
const isAttestation = ({ annotations, platform }: Json): boolean =>
  'vnd.docker.reference.type' in objectOf(annotations) || objectOf(platform).architecture === 'unknown';

const entriesOf = (index: Json): Json[] =>
  listOf(index.manifests)
    .map(objectOf)
    .filter((entry) => !isAttestation(entry));

/** Returns the digest of the manifest that a multi-platform index lists for this node. */
export function manifestFor(index: Json, architectures: readonly string[]): string {
  const entries = entriesOf(index).map(({ digest, platform }) => ({ digest, platform: objectOf(platform) }));
  return requireDigest(bestOf(entries, architectures)[0].digest);
}

const configType = /^(?:|application\/vnd\.(?:oci\.image\.config|docker\.container\.image)\.v1\+json)$/;
const layerType =
  /^(?:|application\/vnd\.(?:oci\.image\.layer|docker\.image\.rootfs)\.[\w.]+(?:\+(?:gzip|zstd))?)$/;

/** Returns why a manifest does not describe a container image. Registries also store charts, signatures and models. */
export function artifactProblem(manifest: Json): ImageProblem | undefined {
  const typeOf = (descriptor: unknown) => stringOf(objectOf(descriptor).mediaType);
  const foreign = configType.test(typeOf(manifest.config))
    ? listOf(manifest.layers)
        .map(typeOf)
        .find((type) => !layerType.test(type))
    : stringOf(manifest.artifactType) || typeOf(manifest.config);
  if (foreign === undefined) return undefined;
  if (foreign.includes('.helm.'))
    return new ImageProblem(
      msg`[oci.helmChart] it is a Helm chart, not a container image. Use the image that the chart refers to`,
    );
  if (foreign.endsWith('+encrypted'))
    return new ImageProblem(msg`[oci.encrypted] its layers are encrypted. Decrypt it with skopeo first`);
  return new ImageProblem(
    msg`[oci.artifact] it is an artifact of the type '${printable(foreign)}', not a container image`,
  );
}

export interface ImageManifest {
  /** Digest of the image's configuration, which Docker calls the image ID. */
  readonly id: string;
  /** The whole configuration document, whose top level has the fields of a platform. */
  readonly platform: Json;
  /** Paths of the layers in the archive, lowest first. */
  readonly layerPaths: readonly string[];
  /** Annotations of the entry in index.json. */
  readonly annotations: Json;
  /** The top-level entry that leads to the image. */
  readonly origin: Json;
}

export interface ArchiveFiles {
  has(path: string): boolean;
  /** Only called for paths that exist. */
  read(path: string): Promise<Buffer>;
}

/** Collects the images that an archive really contains. An index may list platforms that were never downloaded. */
class ImageSearch {
  readonly images: ImageManifest[] = [];
  artifact: ImageProblem | undefined;
  private documents = 0;

  constructor(private readonly files: ArchiveFiles) {}

  private async read(path: string): Promise<Buffer> {
    if (!this.files.has(path)) throw damaged(`${path} is missing`);
    if (++this.documents > maxDocuments) throw damaged('too many manifests');
    const bytes = await this.files.read(path);
    const [, algorithm = 'sha256', hex] =
      /^(?:blobs\/(sha256|sha512)\/)?([0-9a-f]{64,})(?:\.json)?$/.exec(path) ?? [];
    if (hex && digestOf(bytes, algorithm) !== `${algorithm}:${hex}`)
      throw damaged(`${path} has another digest`);
    return bytes;
  }

  private json = async (path: string): Promise<unknown> => parseJson(await this.read(path), path);

  private async add(configPath: string, layerPaths: string[], origin: Json): Promise<void> {
    const bytes = await this.read(configPath);
    const platform = objectOf(parseJson(bytes, configPath));
    this.images.push({
      id: digestOf(bytes),
      platform,
      layerPaths,
      origin,
      annotations: objectOf(origin.annotations),
    });
  }

  async searchLayout(): Promise<void> {
    for (const entry of entriesOf(objectOf(await this.json('index.json')))) await this.follow(entry, entry);
  }

  private async follow(descriptor: Json, origin: Json): Promise<void> {
    const pathOf = (value: unknown) => blobPath(requireDigest(objectOf(value).digest));
    if (!this.files.has(pathOf(descriptor))) return;
    const document = objectOf(await this.json(pathOf(descriptor)));
    if ('manifests' in document) {
      for (const entry of entriesOf(document)) await this.follow(entry, origin);
      return;
    }
    const problem = artifactProblem(document);
    if (problem) this.artifact ??= problem;
    else if (this.files.has(pathOf(document.config)))
      await this.add(pathOf(document.config), listOf(document.layers).map(pathOf), origin);
  }

  async searchDockerManifest(): Promise<void> {
    const pathOf = (value: unknown) => posix.normalize(stringOf(value));
    for (const entry of listOf(await this.json('manifest.json')).map(objectOf))
      await this.add(pathOf(entry.Config), listOf(entry.Layers).map(pathOf), entry);
  }
}

export interface ChosenImage extends ImageManifest {
  /** Digests of the uncompressed layers. */
  readonly diffIds: readonly string[];
}

/** Returns the one image of an archive that this node can run. Throws ImageProblem otherwise. */
export async function chooseImage(
  files: ArchiveFiles,
  architectures: readonly string[],
): Promise<ChosenImage> {
  const search = new ImageSearch(files);
  const hasLayout = files.has('index.json');
  // Docker 25.0 wrote OCI manifests without layers, or none at all, so its own manifest comes first.
  if (files.has('manifest.json') || !hasLayout) await search.searchDockerManifest();
  if (hasLayout) await search.searchLayout();
  const images = search.images.filter(({ platform }) => 'rootfs' in platform);
  if (images.length === 0 && search.artifact) throw search.artifact;
  const isWhole = ({ layerPaths }: ImageManifest) => layerPaths.every((path) => files.has(path));
  const [image, ...equals] = bestOf(images.some(isWhole) ? images.filter(isWhole) : images, architectures);
  // Within one index, the first match counts. Separate entries are separate images.
  const origins = new Set([image, ...equals].filter(({ id }) => id === image.id).map(({ origin }) => origin));
  if (equals.some(({ origin }) => !origins.has(origin)))
    throw new ImageProblem(
      msg`[oci.severalImages] it contains several images. Save each one to its own file`,
    );
  if (!isWhole(image)) throw damaged('a layer is missing');
  return { ...image, diffIds: diffIdsOf(image.platform, image.layerPaths.length) };
}

export function diffIdsOf(config: Json, layerCount: number): string[] {
  if (layerCount > maxLayers)
    throw new ImageProblem(msg`[oci.tooManyLayers] it has more than ${maxLayers} layers`);
  const diffIds = listOf(objectOf(config.rootfs).diff_ids).map(requireDigest);
  if (diffIds.length !== layerCount) throw damaged('its configuration lists other layers than its manifest');
  return diffIds;
}

/** Throws unless the node can run an image with this configuration. */
export function assertRunnable(config: Json, architectures: readonly string[]): void {
  bestOf([{ platform: config }], architectures);
}

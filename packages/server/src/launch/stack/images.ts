/** Pulls and builds the images of a project, while its services keep running. */
import { createReadStream } from 'node:fs';
import { RyokanError, textOf } from '@ryokan/api/errors.ts';
import { parseImageReference } from '@ryokan/api/schema/images/image-reference.ts';
import { msg } from '@ryokan/api/text.ts';
import { datacenterOption } from '../../config-store/documents/datacenter-options.ts';
import { errorSummary, forTransfers, runScript, type Stack, tryScript } from '../../guests/stack/commands.ts';
import { listContainerIds } from '../../guests/stack/layout.ts';
import { provideImage } from '../../storage/sources/oci/cache.ts';
import { withImage } from '../../storage/sources/oci/image.ts';
import { blobPath } from '../../storage/sources/oci/manifest.ts';
import { connectionTo, isLocalRegistry } from '../../storage/sources/oci/registries.ts';
import type { TaskContext } from '../../tasks/task.ts';
import { encodeTarHeader, tarPadding } from '../../util/tar.ts';
import { printable } from '../../util/text/printable.ts';
import type { LaunchClient } from '../types.ts';
import { hubMirrors, isMirrorForGuests, proxyForGuests } from './engine.ts';
import { ServiceFailure } from './failure.ts';
import { listed } from './findings.ts';
import type { Project, Service } from './model.ts';
import { type Staged, withStagedFiles } from './staging.ts';

export interface ImageWork {
  readonly stack: Stack;
  readonly client: LaunchClient;
  readonly project: Project;
  readonly staged: Staged;
  /** Also asks for newer images with the same tags. */
  readonly refresh: boolean;
  /** Leaves the existing tags where they are, until the snapshot exists. */
  readonly isChange: boolean;
  readonly task: TaskContext;
}

/** A tag that has a new image. */
export interface MovedTag {
  readonly name: string;
  readonly before: string;
  readonly after: string;
  /** The guest had the new image before this change, so the way back keeps it. */
  readonly wasPresent: boolean;
}

interface LocalImage {
  readonly id: string;
  readonly isPulled: boolean;
}

const imageOf = (project: Project, { name, image }: Service): string => image ?? `${project.name}-${name}`;

async function localImages(stack: Stack, names: readonly string[]): Promise<Map<string, LocalImage>> {
  const script = `for name; do echo "$(docker image inspect -f '{{.Id}} {{len .RepoDigests}}' -- "$name" 2>/dev/null)"; done`;
  const lines = (await runScript(stack, script, names)).split('\n');
  return new Map(
    names.flatMap((name, index) => {
      const [, id, digests] = /^(sha256:[0-9a-f]{64}) (\d+)$/.exec(lines[index] ?? '') ?? [];
      return id ? [[name, { id, isPulled: digests !== '0' }]] : [];
    }),
  );
}

export async function pointTags(
  stack: Stack,
  tags: readonly MovedTag[],
  to: 'before' | 'after',
): Promise<void> {
  const args = tags.flatMap((tag) => [tag[to], tag.name]);
  if (args.length > 0)
    await runScript(stack, 'while [ $# -gt 0 ]; do docker tag -- "$1" "$2"; shift 2; done', args);
}

/** Docker keeps an image that a container or another tag still uses. */
export async function removeReplacedImages(stack: Stack, tags: readonly MovedTag[]): Promise<void> {
  const script = `for id; do [ "$(docker image inspect -f '{{len .RepoTags}}' "$id")" != 0 ] || docker image rm "$id" || :; done`;
  if (tags.length > 0) await tryScript(stack, script, [...new Set(tags.map(({ before }) => before))]);
}

/** Returns the IDs of the containers' images, by the names that they were created with. */
async function imagesInUse(stack: Stack): Promise<Map<string, string>> {
  const script = `${listContainerIds} | xargs -r docker inspect -f '{{.Config.Image}} {{.Image}}'`;
  const lines = (await runScript(stack, script)).matchAll(/^(\S+) (sha256:[0-9a-f]{64})$/gm);
  return new Map(lines.map(([, name = '', id = '']) => [name, id]));
}

/**
 * Returns the tags whose image differs from the one that has run. A tag may already have moved, by hand or in an
 * interrupted pull. If this fails, it leaves the tags as they were.
 */
export async function provideImages(work: ImageWork): Promise<MovedTag[]> {
  const { stack, project } = work;
  const names = [...new Set(project.services.map((service) => imageOf(project, service)))];
  const present = await localImages(stack, names);
  const presentIds = new Map(present.entries().map(([name, { id }]) => [name, id]));
  const movedFrom = async (guest: Stack, ids: ReadonlyMap<string, string>) =>
    [...(await localImages(guest, names))].flatMap(([name, { id: after }]) => {
      const before = ids.get(name) ?? after;
      return before === after ? [] : { name, before, after, wasPresent: presentIds.get(name) === after };
    });
  const restoreTags = async () => {
    const cleanup = { ...stack, signal: undefined };
    await pointTags(cleanup, await movedFrom(cleanup, presentIds), 'before');
  };
  try {
    await pull(work, present);
    await build(work, names);
    if (!work.isChange) return [];
    const moved = await movedFrom(stack, new Map([...presentIds, ...(await imagesInUse(stack))]));
    await restoreTags();
    return moved;
  } catch (error) {
    await restoreTags().catch(() => {});
    throw error;
  }
}

async function pull(work: ImageWork, present: ReadonlyMap<string, LocalImage>): Promise<void> {
  const { stack, project, staged, refresh, task } = work;
  const wanted = project.services.filter(({ image, pull_policy: policy = '' }) => {
    if (image === undefined || ['never', 'build'].includes(policy)) return false;
    return !present.has(image) || refresh || policy === 'always';
  });
  // As in Compose, an image that a service can build may be missing from its registry.
  const buildable = new Set(
    project.services.flatMap((service) => (service.build ? imageOf(project, service) : [])),
  );
  const inGuest: Service[] = [];
  const loaded = new Set<string>();
  for (const service of wanted) {
    const image = imageOf(project, service);
    if (!loaded.has(image) && !buildable.has(image) && (await pullOnNode(work, image, present.get(image))))
      loaded.add(image);
    if (!loaded.has(image)) inGuest.push(service);
  }
  for (const isOptional of [false, true]) {
    const services = inGuest.filter((service) => buildable.has(imageOf(project, service)) === isOptional);
    if (services.length === 0) continue;
    task.log(
      msg`[templates.pulling] pulling ${listed(services.map((service) => imageOf(project, service)))}`,
    );
    const script = withStagedFiles(staged, 'docker compose --progress plain pull --policy always -- "$@"');
    const names = services.map(({ name }) => name);
    const options = { ...forTransfers, onOutput: pullProgress(task), maxOutputBytes: 16_384 };
    const { code, stderr } = await tryScript(stack, script, names, options);
    if (code !== 0 && !isOptional)
      throw new RyokanError(
        'failed',
        msg`[stack.pullFailed] an image could not be pulled: ${errorSummary(stderr.trimEnd().split('\n').at(-1) ?? '')}`,
      );
  }
}

/** Counts the layers, because their sizes are known only once their download has begun. */
function pullProgress(task: TaskContext): (bytes: Buffer) => void {
  const layers = new Map<string, boolean>();
  return (bytes) => {
    const lines = [...bytes.toString().matchAll(/^ ?([0-9a-f]{12}) ([A-Z][a-z ]+)(?:\[.*\])?(.*)$/gm)];
    for (const [, id = '', state = ''] of lines)
      if (layers.size < 10_000) layers.set(id, /^(?:Pull complete|Already exists)/.test(state));
    const [, id, state, size] = lines.at(-1) ?? [];
    const done = [...layers.values()].filter(Boolean).length;
    if (id) task.progress(done / layers.size, printable(`${id} ${state}${size}`, 80));
  };
}

/** Returns true if the pull needs a password that stays on the node, or an address that only the node reaches. */
function needsNode({ stack: { services }, client }: ImageWork, image: string): boolean {
  const { registry, digest } = parseImageReference(image) ?? {};
  // Docker knows a loaded image only by its tag.
  if (registry === undefined || digest !== undefined) return false;
  return (
    isLocalRegistry(registry) ||
    connectionTo(services.store, registry, client.caller).login !== undefined ||
    (Boolean(datacenterOption(services.store, 'http_proxy')) && !proxyForGuests(services)) ||
    (registry === 'docker.io' && !hubMirrors().every(isMirrorForGuests))
  );
}

/** Returns false if the guest must pull the image itself. It may have a login of its own. */
async function pullOnNode(work: ImageWork, image: string, present: LocalImage | undefined): Promise<boolean> {
  const { stack, client, task } = work;
  const { services } = stack;
  if (!needsNode(work, image)) return false;
  const pulled = await provideImage(services, { reference: image, refresh: true }, client, task).catch(
    (error: unknown) => {
      task.signal.throwIfAborted();
      task.log(msg`[stack.notPulledByNode] the node cannot pull ${image} for the guest: ${textOf(error)}`);
    },
  );
  if (!pulled) return false;
  task.keep();
  if (pulled.digest === present?.id) return true;
  const path = await services.storage.path(pulled.volid);
  const options = {
    scratch: services.paths.run,
    reservations: services.storage.reservations,
    signal: task.signal,
  };
  const name = /:[^/]+$/.test(image) ? image : `${image}:latest`;
  const entry = await withImage(path, options, async ({ info, layerPaths }) => ({
    Config: blobPath(info.id),
    RepoTags: [name],
    Layers: layerPaths,
  }));
  // Docker 26 loads an OCI archive only if it also has the index of its own format.
  const index = Buffer.from(JSON.stringify([entry]));
  async function* archive(): AsyncIterable<Buffer> {
    const header = encodeTarHeader({ name: 'manifest.json', type: '0', mode: 0o644, size: index.length });
    yield Buffer.concat([header, index, tarPadding(index.length)]);
    yield* createReadStream(path, { highWaterMark: 1024 ** 2 });
  }
  await runScript(stack, 'docker load --quiet', [], { input: archive(), ...forTransfers });
  return true;
}

async function build(
  { stack, project, staged, refresh, task }: ImageWork,
  names: readonly string[],
): Promise<void> {
  const candidates = project.services.filter((service) => service.build);
  if (candidates.length === 0) return;
  const present = await localImages(stack, names);
  const services = candidates
    .filter((service) => service.pull_policy === 'build' || !present.get(imageOf(project, service))?.isPulled)
    .map(({ name }) => name);
  if (services.length === 0) return;
  task.log(msg`[stack.building] building ${listed(services)}`);
  const proxy = proxyForGuests(stack.services);
  const options = [
    ...(refresh ? ['--pull'] : []),
    ...(proxy ? ['http_proxy', 'https_proxy'].map((name) => `--build-arg=${name}=${proxy}`) : []),
  ];
  const script = withStagedFiles(staged, 'docker compose --progress plain build "$@" 2>&1');
  const { code, stdout } = await tryScript(stack, script, [...options, '--', ...services], {
    ...forTransfers,
    maxOutputBytes: 4096,
  });
  if (code !== 0) throw new ServiceFailure(msg`[stack.buildFailed] an image could not be built`, stdout);
}

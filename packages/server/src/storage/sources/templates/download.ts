/** Downloads templates that the catalog offers. */
import { ParameterError } from '@ryokan/api/errors.ts';
import { formatVolumeId } from '@ryokan/api/schema/volume-id.ts';
import { msg } from '@ryokan/api/text.ts';
import { datacenterOption } from '../../../config-store/documents/datacenter-options.ts';
import type { TaskContext } from '../../../tasks/task.ts';
import { checkPull, pullImage } from '../oci/pull.ts';
import type { RegistryClient } from '../oci/skopeo.ts';
import { assertFileChecksum, type ExpectedChecksum } from '../uploads/checksum.ts';
import { fetchUrl, type IncomingServices, volumeIfPresent } from '../uploads/incoming.ts';
import { buildTemplate, checkBuild } from './build.ts';
import { type CatalogueServices, offeredTemplate } from './catalogue.ts';
import type { TemplateSource } from './defaults.ts';
import { currentImage, type ImageName } from './image-server.ts';
import { addressOf, checksumOf, type OfferedTemplate } from './index-format.ts';

type Services = IncomingServices & CatalogueServices;

export interface TemplateParams {
  readonly storage: string;
  readonly template: string;
}

export async function checkTemplate(services: Services, params: TemplateParams): Promise<void> {
  services.storage.assertContentAllowed(params.storage, 'vztmpl');
  const { offer, from } = await offeredTemplate(services, params.template);
  if (from === undefined) requireChecksum(offer);
  else if (await volumeIfPresent(services.storage, volidOf(params))) return;
  else if (from.kind === 'build') await checkBuild(services, buildParams(params, from));
  else if (from.kind === 'pull') await checkPull(services, pullParams(params, from));
}

const volidOf = ({ storage, template }: TemplateParams): string =>
  formatVolumeId(storage, `vztmpl/${template}`);

type SourceOf<K extends TemplateSource['kind']> = Extract<TemplateSource, { kind: K }>;

const buildParams = ({ storage, template }: TemplateParams, { distribution, suite }: SourceOf<'build'>) => ({
  storage,
  distribution,
  suite,
  filename: template,
});

const pullParams = ({ storage, template }: TemplateParams, { reference }: SourceOf<'pull'>) => ({
  storage,
  reference,
  filename: template,
});

function requireChecksum(offer: OfferedTemplate): ExpectedChecksum {
  const sum = checksumOf(offer);
  if (sum) return sum;
  throw new ParameterError({
    template: msg`[templates.noChecksum] '${offer.template}' cannot be downloaded, as the catalogue has no checksum for it`,
  });
}

/**
 * Runs the download task. It succeeds without downloading if the correct template already exists. Default
 * templates are built or pulled with the caller's `reach`, as in the dedicated build and pull operations.
 */
export async function downloadTemplate(
  services: Services,
  params: TemplateParams,
  client: RegistryClient,
  task: TaskContext,
): Promise<void> {
  const { offer, from } = await offeredTemplate(services, params.template);
  const volid = volidOf(params);
  if (from !== undefined) {
    if (await volumeIfPresent(services.storage, volid))
      task.log(msg`[templates.exists] '${volid}' already exists`);
    else if (from.kind === 'build')
      await buildTemplate(services, buildParams(params, from), client.reach, task);
    else if (from.kind === 'pull') await pullImage(services, pullParams(params, from), client, task);
    else await downloadImage(services, params, from, task);
    return;
  }
  const { algorithm, digest } = requireChecksum(offer);
  if (await volumeIfPresent(services.storage, volid)) {
    task.log(msg`[templates.existsComparing] '${volid}' already exists; verifying its checksum`);
    const path = await services.storage.path(volid);
    await assertFileChecksum(
      path,
      { algorithm, digest },
      { signal: task.signal, onProgress: (part) => task.progress(part) },
    );
    task.log(msg`[upload.checksumMatches] the checksum matches`);
    return;
  }
  const request = {
    storage: params.storage,
    content: 'vztmpl' as const,
    filename: offer.template,
    url: addressOf(offer),
    checksum: digest,
    'checksum-algorithm': algorithm,
  } as const;
  // The catalog's servers are not restricted, because the administrator chose them and the caller has no
  // influence on them.
  await fetchUrl(services, request, 'any', task);
}

/** Downloads the current build of an image. Its server is not restricted, because the caller has no influence on it. */
export async function downloadImage(
  services: Services,
  { storage, template }: TemplateParams,
  image: ImageName,
  task: TaskContext,
): Promise<void> {
  const proxy = datacenterOption(services.store, 'http_proxy');
  const { url, sha256 } = await currentImage(image, services.paths.run, task.signal, proxy);
  const file = { storage, content: 'vztmpl', filename: template } as const;
  await fetchUrl(services, { ...file, url, checksum: sha256, 'checksum-algorithm': 'sha256' }, 'any', task);
}

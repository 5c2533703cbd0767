/**
 * The container template catalog. Its index is downloaded from the URL in the datacenter option
 * `template-catalogue` and cached on the node after its signature is verified.
 */
import { readFile, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { ParameterError, RyokanError } from '@ryokan/api/errors.ts';
import { templateCatalogFields } from '@ryokan/api/schema/cluster-options.ts';
import { parsePropertyString } from '@ryokan/api/schema/property-string.ts';
import { Type } from '@ryokan/api/schema/types.ts';
import { msg } from '@ryokan/api/text.ts';
import { datacenterOption } from '../../../config-store/documents/datacenter-options.ts';
import type { ConfigStore } from '../../../config-store/store.ts';
import type { DataPaths } from '../../../host/paths.ts';
import { defineStateFile } from '../../../host/records/state-file.ts';
import { download, withoutPassword } from '../uploads/download.ts';
import { checkSignature } from '../uploads/signature.ts';
import { ownStagingPath } from '../uploads/staging.ts';
import { unpack } from '../uploads/unpack.ts';
import { defaultTemplates, type TemplateSource } from './defaults.ts';
import { type OfferedTemplate, parseIndex } from './index-format.ts';

export interface CatalogueServices {
  readonly store: ConfigStore;
  readonly paths: DataPaths;
}

/** Cached copy of the most recent index. */
interface CachedIndex {
  /** Value of the datacenter option when the index was fetched. */
  readonly option: string;
  /** Time of the download in ms since the epoch. */
  readonly fetched: number;
  readonly text: string;
}

/** Size limits for the index and its signature. */
const maxIndexBytes = 32 * 1024 ** 2;
const maxSignatureBytes = 64 * 1024;

/** An older index is fetched again on the next request. */
const indexTtlMs = 24 * 3600 * 1000;

/** The download fails if the server sends nothing for this long. */
const idleTimeoutMs = 15_000;

const option = ({ store }: CatalogueServices): string | undefined =>
  datacenterOption(store, 'template-catalogue');
const cachePath = ({ paths }: CatalogueServices): string => join(paths.root, 'template-catalogue.json');

/**
 * Returns the available templates, which are those of the datacenter's catalog, if any, plus the built-in
 * defaults.
 */
export async function offeredTemplates(services: CatalogueServices): Promise<OfferedTemplate[]> {
  const own = await catalogueTemplates(services);
  const names = new Set(own.map(({ template }) => template));
  return [...own, ...defaultTemplates().flatMap(({ offer }) => (names.has(offer.template) ? [] : [offer]))];
}

/**
 * Returns the templates of the catalog, or none if no catalog is configured. Fetches the index if it is
 * missing or stale.
 */
export async function catalogueTemplates(services: CatalogueServices): Promise<OfferedTemplate[]> {
  const wanted = option(services);
  if (wanted === undefined) return [];
  const cached = indexCache.read(services);
  if (cached?.option === wanted) {
    // Fall back to the stale index if the catalog is unreachable.
    const text =
      Date.now() - cached.fetched < indexTtlMs
        ? cached.text
        : await fetchIndex(services).catch(() => cached.text);
    return parseIndex(text, settingsOf(wanted).url);
  }
  return parseIndex(await fetchIndex(services), settingsOf(wanted).url);
}

/**
 * Returns an available template by name, with its source if it is a built-in default. Throws `ParameterError`
 * if there is no such template.
 */
export async function offeredTemplate(
  services: CatalogueServices,
  name: string,
): Promise<{ offer: OfferedTemplate; from?: TemplateSource }> {
  const own = (await catalogueTemplates(services)).find(({ template }) => template === name);
  const found = own ? { offer: own } : defaultTemplates().find(({ offer }) => offer.template === name);
  if (found) return found;
  throw new ParameterError({
    template: msg`[templates.unknown] no such template '${name}'; 'pveam available' lists all`,
  });
}

/** Returns true if the datacenter has a catalog configured. */
export const hasCatalogue = (services: CatalogueServices): boolean => option(services) !== undefined;

const indexCache = defineStateFile<CachedIndex, CatalogueServices>({
  path: cachePath,
  schema: Type.Object({}),
  onDamage: 'reset',
});

const settingsOf = (text: string) => parsePropertyString(templateCatalogFields, text);

const pendingFetches = new Map<string, Promise<string>>();

/** Fetches and caches the index, and returns its text. Concurrent callers share one download. */
export function fetchIndex(services: CatalogueServices, signal?: AbortSignal): Promise<string> {
  const wanted = option(services);
  if (wanted === undefined) return Promise.reject(new Error('the datacenter has no catalogue of templates'));
  const key = `${cachePath(services)} ${wanted}`;
  const running =
    pendingFetches.get(key) ?? fetchNow(services, wanted, signal).finally(() => pendingFetches.delete(key));
  pendingFetches.set(key, running);
  return running;
}

async function fetchNow(services: CatalogueServices, wanted: string, signal?: AbortSignal): Promise<string> {
  const { url, keyring } = settingsOf(wanted);
  if (keyring === undefined && !url.startsWith('https:')) {
    throw new RyokanError(
      'state',
      msg`[templates.unsignedIndex] an index downloaded over HTTP needs a signature. Set 'keyring' in the option template-catalogue`,
    );
  }
  // Avoid the spool directory, which belongs to the gateway user and is not accessible from a sandbox.
  const index = ownStagingPath(services.paths.run);
  const [compressed, signature] = [`${index}.gz`, `${index}.asc`];
  const proxy = datacenterOption(services.store, 'http_proxy');
  const limits = { idleTimeoutMs, proxy, ...(signal ? { signal } : {}) };
  try {
    const isCompressed = url.endsWith('.gz');
    await download(url, { target: isCompressed ? compressed : index, maxBytes: maxIndexBytes, ...limits });
    if (isCompressed)
      await unpack('gz', compressed, index, { maxBytes: maxIndexBytes, ...(signal ? { signal } : {}) });
    if (keyring !== undefined) {
      const address = `${url.replace(/\.gz$/, '')}.asc`;
      await download(address, { target: signature, maxBytes: maxSignatureBytes, ...limits });
      await verifySignature(index, signature, keyring, url);
    }
    const text = await readFile(index, 'utf8');
    const cached: CachedIndex = { option: wanted, fetched: Date.now(), text };
    await indexCache.write(services, cached);
    return text;
  } finally {
    for (const path of [index, compressed, signature]) await rm(path, { force: true });
  }
}

async function verifySignature(
  index: string,
  signature: string,
  keyring: string,
  url: string,
): Promise<void> {
  const missing = (cause: unknown) =>
    new RyokanError(
      'state',
      msg`[templates.keyring] the keyring '${keyring}' of the option template-catalogue cannot be read`,
      {
        cause,
      },
    );
  const { problem } = await checkSignature({ file: index, signature, keyring }).catch((cause: unknown) => {
    throw cause instanceof RyokanError ? cause : missing(cause);
  });
  if (problem === undefined) return;
  throw new RyokanError(
    'failed',
    msg`[templates.badSignature] the index ${withoutPassword(url)} is not signed by a key of '${keyring}': ${problem}`,
  );
}

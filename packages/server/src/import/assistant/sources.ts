/** Stores the settings of the sources, and connects to them. */
import { RyokanError } from '@ryokan/api/errors.ts';
import type { ImportSourceSettings } from '@ryokan/api/methods/migration/import-assistant.ts';
import { msg } from '@ryokan/api/text.ts';
import { catalog } from '../../config-store/catalog/catalog.ts';
import { skipInDryRun } from '../../config-store/dry-run.ts';
import type { GuestServices } from '../../guests/core/guest-services.ts';
import { listEntries } from './queue.ts';
import type { ImportSource, SourceContext, SourceType } from './source.ts';
import { sourceTypes } from './source-types.ts';

const document = catalog.importSource.as<ImportSourceSettings>();

const esxiStorages = ({ storage }: GuestServices) => storage.configs().filter(({ type }) => type === 'esxi');

export function requireSourceType(type: ImportSourceSettings['type']): SourceType {
  const found = sourceTypes[type];
  if (found) return found;
  throw new RyokanError(
    'unsupported',
    msg`[assistant.unknownType] this node does not support sources of the type '${type}'. Update the node`,
  );
}

/** Returns the sources without their credentials. */
export function listSources(services: GuestServices): (ImportSourceSettings & { source: string })[] {
  const saved = catalog.importSource.list(services.store).map(({ path }) => {
    const source = catalog.importSource.match(path)?.name ?? '';
    const { password: _password, 'ssh-key': _key, ...settings } = requireSettings(services, source);
    return { ...settings, source };
  });
  const storages = esxiStorages(services).map(({ storage, properties: { server, username } }) => ({
    source: storage,
    type: 'esxi' as const,
    server,
    username,
  }));
  return [...saved, ...storages];
}

const noSource = (id: string) =>
  new RyokanError('not-found', msg`[assistant.noSource] import source '${id}' does not exist`);

function requireSettings(services: GuestServices, id: string): ImportSourceSettings {
  const settings = document.read(services.store, id);
  if (settings) return settings;
  if (esxiStorages(services).some(({ storage }) => storage === id)) return { type: 'esxi' };
  throw noSource(id);
}

async function connect<T>(
  id: string,
  settings: ImportSourceSettings,
  context: SourceContext,
  work: (source: ImportSource) => Promise<T>,
): Promise<T> {
  const source = await requireSourceType(settings.type).open(id, settings, context);
  try {
    return await work(source);
  } finally {
    await source
      .close()
      .catch((err: unknown) => context.services.log.warn({ err, id }, 'the logout from a source failed'));
  }
}

export const withSource = async <T>(
  services: GuestServices,
  id: string,
  signal: AbortSignal,
  work: (source: ImportSource) => Promise<T>,
): Promise<T> => connect(id, requireSettings(services, id), { services, signal }, work);

function assertNoEsxiStorage(services: GuestServices, id: string): void {
  if (!esxiStorages(services).some(({ storage }) => storage === id)) return;
  throw new RyokanError(
    'exists',
    msg`[assistant.isStorage] the source '${id}' is a storage. Change or remove it in the storage settings`,
  );
}

/** Saves the settings only if they work. */
export async function saveSource(
  services: GuestServices,
  id: string,
  settings: ImportSourceSettings,
  { user, signal }: { readonly user: string; readonly signal: AbortSignal },
): Promise<void> {
  assertNoEsxiStorage(services, id);
  if (!skipInDryRun(`logs in to the source '${id}'`))
    await connect(id, settings, { services, signal }, (source) => source.list());
  await document.update(services.store, [id], () => settings, { author: user });
}

export async function removeSource(services: GuestServices, id: string, author: string): Promise<void> {
  const { store, paths } = services;
  if (!store.get(document.path(id))) {
    assertNoEsxiStorage(services, id);
    throw noSource(id);
  }
  const open = listEntries(paths).find(({ source, state }) => source === id && state !== 'done');
  if (open)
    throw new RyokanError(
      'state',
      msg`[assistant.sourceInUse] the import of '${open.name}' still needs this source. Finish it, or remove it from the queue`,
    );
  await store.commit([], [{ path: document.path(id), text: null }], { author });
}

/** The logins and TLS settings of registries. They are secrets of the datacenter, and only skopeo receives a password. */
import { X509Certificate } from 'node:crypto';
import { ParameterError, RyokanError } from '@ryokan/api/errors.ts';
import type { RegistrySettings } from '@ryokan/api/methods/storage/registries.ts';
import { normalizeRegistry } from '@ryokan/api/schema/images/image-reference.ts';
import { msg } from '@ryokan/api/text.ts';
import type { Caller } from '../../../access/caller.ts';
import { catalog } from '../../../config-store/catalog/catalog.ts';
import type { ConfigStore } from '../../../config-store/store.ts';

const documents = catalog.registry.as<RegistrySettings>();

export type RegistryUser = Pick<Caller, 'can'>;

export interface RegistryConnection {
  readonly login?: { readonly username: string; readonly password: string } | undefined;
  /** True if a login exists that the user may not use. */
  readonly isLoginWithheld: boolean;
  readonly ca: string | undefined;
  readonly insecure: boolean;
}

/** As in Docker, a registry on localhost needs no valid certificate. */
export const isLocalRegistry = (registry: string): boolean =>
  /^(?:localhost|127(?:\.\d+){3})(?::\d+)?$/.test(registry);

/** A login opens every private image of its account, so others than its administrators get it only if it is shared. */
export const mayUseLogin = (store: ConfigStore, registry: string, user: RegistryUser): boolean =>
  user.can('/', ['Sys.Modify']) || documents.read(store, registry)?.shared === true;

export function connectionTo(store: ConfigStore, registry: string, user: RegistryUser): RegistryConnection {
  const { username, password, ca, insecure } = documents.read(store, registry) ?? {};
  const login = username && password ? { username, password } : undefined;
  const mayUse = mayUseLogin(store, registry, user);
  return {
    login: mayUse ? login : undefined,
    isLoginWithheld: login !== undefined && !mayUse,
    ca,
    insecure: insecure ?? (isLocalRegistry(registry) && ca === undefined),
  };
}

export const basicCredentials = ({ username, password }: NonNullable<RegistryConnection['login']>): string =>
  Buffer.from(`${username}:${password}`).toString('base64');

/** Omits the passwords. */
export function listRegistries(store: ConfigStore) {
  return catalog.registry.list(store).map(({ path, text }) => {
    const registry = catalog.registry.match(path)?.registry ?? '';
    // A damaged entry is listed too, so that it can be removed.
    const { username, shared, ca, insecure } = documents.inspect(text).value ?? {};
    return { registry, username, shared, ca, insecure };
  });
}

export async function setRegistry(
  store: ConfigStore,
  registry: string,
  change: RegistrySettings,
  deleted: readonly string[],
  author: string,
): Promise<void> {
  if (change.ca !== undefined) assertCertificate(change.ca);
  const edit = (stored: RegistrySettings = {}): RegistrySettings => {
    const dropped = deleted.includes('username') ? [...deleted, 'password'] : deleted;
    const kept = Object.entries(stored).filter(([name]) => !dropped.includes(name));
    const settings: RegistrySettings = { ...Object.fromEntries(kept), ...change };
    if ((settings.username === undefined) !== (settings.password === undefined))
      throw new ParameterError({
        [settings.username ? 'password' : 'username']:
          msg`[oci.loginIncomplete] a login needs a user name and a password or access token`,
      });
    return settings;
  };
  await documents.update(store, [normalizeRegistry(registry)], edit, { author });
}

function assertCertificate(text: string): void {
  try {
    new X509Certificate(text);
    if (!text.includes('PRIVATE KEY')) return;
  } catch {
    // Reported by the throw below.
  }
  throw new ParameterError({
    ca: msg`[oci.badCertificate] specify the text of a certificate in PEM format, without its private key`,
  });
}

export async function removeRegistry(store: ConfigStore, registry: string, author: string): Promise<void> {
  const path = documents.path(normalizeRegistry(registry));
  if (!store.get(path))
    throw new RyokanError(
      'not-found',
      msg`[oci.noSuchRegistry] no settings are stored for the registry '${registry}'`,
    );
  await store.commit([], [{ path, text: null }], { author });
}

/** Stores ACME accounts as `priv/acme/NAME`, in the JSON format of Proxmox VE. */
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { catalog } from '../../config-store/catalog/catalog.ts';
import { type ConfigStore, update } from '../../config-store/store.ts';

export interface AcmeAccount {
  readonly directory: string;
  /** URL of the account at the certificate authority. */
  readonly location: string;
  /** Private key in PEM format. */
  readonly key: string;
  /** The account object of RFC 8555, as last received. */
  readonly account: Record<string, unknown>;
  /** URL of the accepted terms of service. */
  readonly tos?: string | undefined;
}

export const accountPath = (name: string): string => catalog.acmeAccount.path(name);

/** An account name has no dot, which tells accounts from `plugins.cfg`. */
export const accountNames = (store: Pick<ConfigStore, 'list'>): string[] =>
  catalog.acmeAccount.list(store).map(({ path }) => path.slice(catalog.acmeAccount.prefix.length));

export function assertAccountExists(store: Pick<ConfigStore, 'get'>, name: string): void {
  if (store.get(accountPath(name))) return;
  throw new RyokanError(
    'not-found',
    msg`[certificate.noAccount] ACME account '${name}' does not exist. Register it with 'pvenode acme account register'`,
  );
}

export function assertAccountIsNew(store: Pick<ConfigStore, 'get'>, name: string): void {
  if (store.get(accountPath(name)))
    throw new RyokanError('exists', msg`[certificate.accountExists] ACME account '${name}' already exists`);
}

export function requireAccount(store: Pick<ConfigStore, 'get'>, name: string): AcmeAccount {
  assertAccountExists(store, name);
  const { value } = catalog.acmeAccount.as<AcmeAccount>().inspect(store.get(accountPath(name))?.text ?? '');
  if (value) return value;
  throw new RyokanError(
    'state',
    msg`[certificate.accountDamaged] ACME account '${name}' is damaged. Remove it with the force option and register it again`,
  );
}

/** `assertState` runs inside the update, so a concurrent registration or removal is not overwritten. */
export async function writeAccount(
  store: ConfigStore,
  name: string,
  account: AcmeAccount | undefined,
  { author, assertState }: { readonly author: string; readonly assertState: typeof assertAccountExists },
): Promise<void> {
  const edit = () => {
    assertState(store, name);
    return account ? `${JSON.stringify(account)}\n` : null;
  };
  await update(store, accountPath(name), edit, { author });
}

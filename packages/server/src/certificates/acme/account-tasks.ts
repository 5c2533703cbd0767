/** Registers, updates and deactivates ACME accounts at their certificate authority. */
import { RyokanError, textOf } from '@ryokan/api/errors.ts';
import type { ParamsOf } from '@ryokan/api/method.ts';
import type {
  acmeAccountDeactivate,
  acmeAccountRegister,
  acmeAccountUpdate,
} from '@ryokan/api/methods/cluster/acme.ts';
import { defaultAcmeAccount } from '@ryokan/api/methods/node/acme-options.ts';
import { splitList } from '@ryokan/api/schema/formats.ts';
import { msg } from '@ryokan/api/text.ts';
import { createKey } from '../../cluster/pki/issuing.ts';
import type { ConfigStore } from '../../config-store/store.ts';
import type { TaskContext } from '../../tasks/task.ts';
import { assertAccountExists, assertAccountIsNew, requireAccount, writeAccount } from './accounts.ts';
import { withAcmeClient } from './client.ts';
import { directoryOrDefault, readDirectoryMeta } from './directory.ts';

const contactUrls = (list: string): string[] => splitList(list).map((address) => `mailto:${address}`);

export async function registerAccount(
  store: ConfigStore,
  params: ParamsOf<typeof acmeAccountRegister>,
  task: TaskContext,
): Promise<void> {
  const {
    name = defaultAcmeAccount,
    contact,
    tos_url: tos,
    'eab-kid': kid,
    'eab-hmac-key': hmacKey,
  } = params;
  const directory = directoryOrDefault(params.directory);
  const { termsOfService } = await readDirectoryMeta(store, directory, { reach: 'any', signal: task.signal });
  if (termsOfService !== undefined && !tos)
    throw new RyokanError(
      'parameter',
      msg`[certificate.termsRequired] the certificate authority has terms of service: ${termsOfService}. To accept them, pass that URL as tos_url`,
    );
  const key = createKey();
  const binding = kid === undefined || hmacKey === undefined ? undefined : { kid, hmacKey };
  const registered = await withAcmeClient(store, { directory, key, binding }, task.signal, async (client) => {
    const request = { contact: contactUrls(contact), ...(tos ? { termsOfServiceAgreed: true } : {}) };
    return { account: { ...(await client.createAccount(request)) }, location: client.getAccountUrl() };
  });
  const options = { author: task.user, assertState: assertAccountIsNew };
  await writeAccount(store, name, { ...registered, directory, key, tos }, options);
  task.log(msg`[certificate.registered] Registered ACME account '${name}': ${registered.location}`);
}

export async function updateAccount(
  store: ConfigStore,
  { name = defaultAcmeAccount, contact }: ParamsOf<typeof acmeAccountUpdate>,
  task: TaskContext,
): Promise<void> {
  const stored = requireAccount(store, name);
  const account = await withAcmeClient(store, stored, task.signal, (client) =>
    client.updateAccount(contact === undefined ? {} : { contact: contactUrls(contact) }),
  );
  const options = { author: task.user, assertState: assertAccountExists };
  await writeAccount(store, name, { ...stored, account: { ...account } }, options);
  task.log(msg`[certificate.accountUpdated] Updated ACME account '${name}'`);
}

export async function deactivateAccount(
  store: ConfigStore,
  { name = defaultAcmeAccount, force }: ParamsOf<typeof acmeAccountDeactivate>,
  task: TaskContext,
): Promise<void> {
  try {
    await withAcmeClient(store, requireAccount(store, name), task.signal, (client) =>
      client.updateAccount({ status: 'deactivated' }),
    );
  } catch (error) {
    if (!force || task.signal.aborted) throw error;
    task.warn(msg`[certificate.notDeactivated] The account was not deactivated: ${textOf(error)}`);
  }
  await writeAccount(store, name, undefined, { author: task.user, assertState: assertAccountExists });
  task.log(msg`[certificate.accountRemoved] Removed ACME account '${name}'`);
}

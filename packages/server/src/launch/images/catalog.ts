/** The catalog of cloud images: the built-in entries with the changes and additions of the administrator. */

import { ParameterError, RyokanError } from '@ryokan/api/errors.ts';
import type { ImageSettings } from '@ryokan/api/methods/guests/launch.ts';
import { stackImage } from '@ryokan/api/schema/images/stack.ts';
import { msg } from '@ryokan/api/text.ts';
import { catalog } from '../../config-store/catalog/catalog.ts';
import type { ConfigStore } from '../../config-store/store.ts';
import builtInEntries from './built-in.json' with { type: 'json' };
import signingKeys from './signing-keys.json' with { type: 'json' };

export interface CloudImage extends ImageSettings {
  readonly id: string;
  readonly url: string;
  readonly file: string;
}

const keys: Readonly<Record<string, string>> = signingKeys;
const builtIn = new Map<string, ImageSettings>(
  Object.entries(builtInEntries as Record<string, ImageSettings & { signer?: string }>).map(
    ([id, { signer = '', ...entry }]) => {
      const key = keys[signer];
      return [id, key ? { ...entry, 'signing-key': key } : entry];
    },
  ),
);

/** `tiny` is built from Debian's packages instead of downloaded, unless the administrator gives it a URL. */
export const tinyId = 'tiny';
/** Means the built-in image even if a template is named `tiny`. */
export const builtInTinyName = 'tiny@built-in';
const tiny = {
  description: 'tiny',
  url: 'built-in',
  file: 'tiny.qcow2',
  user: 'root',
  cpu: 'kvm64',
} as const;
builtIn.set(tinyId, tiny);
builtIn.set(stackImage, {
  description: 'Debian 13 with Docker',
  url: tiny.url,
  file: 'docker.qcow2',
  user: 'debian',
});
export const isBuiltIn = ({ url }: ImageSettings): boolean => url === tiny.url;

const documents = catalog.cloudImage.as<ImageSettings>();

const withBuiltIn = (id: string, own: ImageSettings | undefined): ImageSettings =>
  isBuiltIn(builtIn.get(id) ?? {}) && own?.url ? own : { ...builtIn.get(id), ...own };

export function cloudImageIds(store: ConfigStore): string[] {
  const own = catalog.cloudImage.list(store).flatMap(({ path }) => catalog.cloudImage.match(path)?.id ?? []);
  return [...new Set([...builtIn.keys(), ...own])];
}

/** Returns undefined for an unknown ID, and for changes to an entry that this release does not have. */
export function cloudImage(store: ConfigStore, id: string): CloudImage | undefined {
  const { url, file, ...rest } = withBuiltIn(id, documents.read(store, id));
  return url && file ? { ...rest, id, url, file } : undefined;
}

export const isSigned = ({ signature = 'none', ...image }: ImageSettings): boolean =>
  isBuiltIn(image) ||
  (signature !== 'none' && image['signing-key'] !== undefined && image.checksum === undefined);

/** Converts ASCII-armored keys (RFC 9580, section 6.2) or plain base64 to a keyring for gpgv. */
export function keyringOf(text: string): Buffer {
  const isData = (line: string) => /^[A-Za-z0-9+/]+={0,2}$/.test(line.trim());
  const blocks = text.split('-----END').map((block) => block.split('\n').filter(isData).join(''));
  return Buffer.concat(blocks.map((block) => Buffer.from(block, 'base64')));
}

export async function setCloudImage(
  store: ConfigStore,
  id: string,
  change: ImageSettings,
  deleted: readonly string[],
  author: string,
): Promise<void> {
  const key = change['signing-key'];
  if (key !== undefined && (!key.includes('BEGIN PGP PUBLIC KEY BLOCK') || key.includes('PRIVATE KEY')))
    throw new ParameterError({
      'signing-key': msg`[launch.badKey] specify the text of a public OpenPGP key, as 'gpg --export --armor' prints it`,
    });
  const edit = (stored: ImageSettings = {}): ImageSettings => {
    const kept = Object.entries(stored).filter(([name]) => !deleted.includes(name));
    const own: ImageSettings = { ...Object.fromEntries(kept), ...change };
    assertComplete(withBuiltIn(id, own), own);
    return own;
  };
  await documents.update(store, [id], edit, { author });
}

function assertComplete(entry: ImageSettings, own: ImageSettings): void {
  const required: (keyof ImageSettings)[] = ['url', 'file', 'user'];
  if (entry.checksum === undefined && !isBuiltIn(entry)) required.push('checksums');
  // Either one alone would look like protection and verify nothing.
  if (own['signing-key'] !== undefined) required.push('signature');
  if ((own.signature ?? 'none') !== 'none') required.push('signing-key');
  const missing = required.filter((name) => entry[name] === undefined);
  const text = msg`[launch.settingMissing] the catalog entry needs this setting`;
  if (missing.length > 0) throw new ParameterError(Object.fromEntries(missing.map((name) => [name, text])));
}

export async function removeCloudImage(store: ConfigStore, id: string, author: string): Promise<void> {
  const path = documents.path(id);
  if (!store.get(path))
    throw new RyokanError(
      'not-found',
      msg`[launch.noOwnEntry] the catalog has no custom settings for '${id}'. To hide a built-in image, set 'disable'`,
    );
  await store.commit([], [{ path, text: null }], { author });
}

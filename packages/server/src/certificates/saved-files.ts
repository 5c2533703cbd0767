/**
 * Installs a certificate that is saved as `pveproxy-ssl.pem` and `pveproxy-ssl.key` in /etc/pve, as in Proxmox VE.
 * Each save is installed once, so that a later upload or order stays in effect.
 */
import { join } from 'node:path';
import { ParameterError, RyokanError } from '@ryokan/api/errors.ts';
import { Type } from '@ryokan/api/schema/types.ts';
import { type AnyText, joinTexts, msg } from '@ryokan/api/text.ts';
import { confirmationOf } from '../config-store/documents/confirmed-files.ts';
import type { ConfigStore } from '../config-store/store.ts';
import { writeFileAtomic } from '../host/files.ts';
import { type Finding, finding } from '../host/health-check.ts';
import { defineStateFile } from '../host/records/state-file.ts';
import { assertBrowsersAccept } from './browser-support.ts';
import {
  parseWebCertificate,
  readUsableWebCertificate,
  replaceWebCertificate,
  type WebCertificate,
} from './web-certificate.ts';

interface Parts {
  readonly store: Pick<ConfigStore, 'get'>;
  readonly paths: { readonly pki: string };
  readonly settings: { readonly node: string };
}

/** The save that was installed last. */
const installed = defineStateFile<{ confirmation?: string | undefined; fingerprint?: string }, string>({
  path: (pki) => join(pki, 'saved-files.json'),
  schema: Type.Object({}),
  onDamage: 'reset',
});

interface SavedFiles {
  readonly certificate?: WebCertificate;
  readonly problem?: AnyText;
  readonly confirmation?: string | undefined;
}

/** Returns undefined if neither file exists. */
function readSavedFiles({ store, settings }: Parts): SavedFiles | undefined {
  const [cert, key] = ['pem', 'key'].map((type) => store.get(`nodes/${settings.node}/pveproxy-ssl.${type}`));
  if (!cert && !key) return undefined;
  try {
    const certificate = parseWebCertificate(cert?.text ?? '', (key ?? cert)?.text ?? '', 'upload');
    assertBrowsersAccept(certificate.leaf);
    return { certificate, confirmation: cert && confirmationOf(store, cert) };
  } catch (error) {
    if (!(error instanceof ParameterError)) throw error;
    return { problem: joinTexts(Object.values(error.texts), '; ') };
  }
}

/** An ACME certificate is replaced only on request, because a forgotten deploy hook would end its renewal. */
const isDue = (pki: string, { confirmation }: SavedFiles): boolean =>
  confirmation !== undefined &&
  confirmation !== installed.read(pki)?.confirmation &&
  readUsableWebCertificate(pki)?.source !== 'acme';

/** Installs newly saved files. After both were deleted, the node presents its own certificate again. */
export async function followSavedFiles(parts: Parts): Promise<void> {
  const { pki } = parts.paths;
  const saved = readSavedFiles(parts);
  if (saved) return isDue(pki, saved) ? installSavedFiles(parts) : undefined;
  const fingerprint = installed.read(pki)?.fingerprint;
  if (fingerprint === undefined) return;
  const current = readUsableWebCertificate(pki);
  if (current?.isAdopted && current.leaf.fingerprint256 === fingerprint) {
    await keepCopy(pki, 'removed.pem', current);
    await replaceWebCertificate(pki, undefined);
  }
  await installed.write(pki, {});
}

const keepCopy = (pki: string, name: string, { key, cert }: WebCertificate) =>
  writeFileAtomic(join(pki, name), `${key}${cert}`, { mode: 0o600 });

export function requireSavedFiles(parts: Parts): SavedFiles & { readonly certificate: WebCertificate } {
  const saved = readSavedFiles(parts);
  if (saved?.certificate) return { ...saved, certificate: saved.certificate };
  throw new RyokanError(
    'state',
    unusable(saved?.problem ?? msg`[certificate.noSavedFiles] the files do not exist`),
  );
}

const unusable = (problem: AnyText) =>
  msg`[certificate.savedUnusable] pveproxy-ssl.pem and pveproxy-ssl.key in /etc/pve/local cannot be used: ${problem}`;

export async function installSavedFiles(parts: Parts): Promise<void> {
  const { pki } = parts.paths;
  const { certificate, confirmation } = requireSavedFiles(parts);
  const current = readUsableWebCertificate(pki);
  const fingerprint = certificate.leaf.fingerprint256;
  if (current && ![fingerprint, installed.read(pki)?.fingerprint].includes(current.leaf.fingerprint256))
    await keepCopy(pki, 'replaced.pem', current);
  await replaceWebCertificate(pki, { ...certificate, isAdopted: true });
  await installed.write(pki, { confirmation, fingerprint });
}

/** Returns the saved files if the node neither presents them nor is about to. */
export function unusedSavedFiles(parts: Parts): SavedFiles | undefined {
  const { pki } = parts.paths;
  const saved = readSavedFiles(parts);
  if (!saved?.certificate) return saved;
  return isDue(pki, saved) || saved.certificate.cert === readUsableWebCertificate(pki)?.cert
    ? undefined
    : saved;
}

export function savedFileFindings(parts: Parts): Finding[] {
  const saved = unusedSavedFiles(parts);
  if (!saved) return [];
  const text = saved.problem
    ? unusable(saved.problem)
    : msg`[certificate.savedUnused] The certificate in /etc/pve/local/pveproxy-ssl.pem is not in use.`;
  const remedy = saved.problem
    ? msg`[certificate.savedUnusableRemedy] Correct or delete both files.`
    : msg`[certificate.savedUnusedRemedy] To use it, run 'pvenode cert confirm' on the node. Otherwise, delete it and its key.`;
  return [finding('certificate-saved-files', 'warning', text, { remedy })];
}

/**
 * Creates keys, CAs and certificates with openssl. All keys use the P-256 curve, and all values are in PEM
 * format. openssl reads its input from files. These files are written to a temporary directory inside
 * `folder`, so that keys never leave that protected directory.
 */
import { generateKeyPairSync, type X509Certificate } from 'node:crypto';
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { run } from '../../host/process/exec.ts';

export interface Authority {
  readonly cert: string;
  readonly key: string;
}

export interface AuthorityRequest {
  readonly commonName: string;
  readonly days: number;
  /** Maximum number of intermediate CAs below this one. Unlimited by default. */
  readonly pathLength?: number;
}

export interface CertificateRequest {
  readonly commonName: string;
  readonly days: number;
  /** The private key of the certificate's subject. */
  readonly key: string;
  /** subjectAltName entries, such as `DNS:pve1` or `IP:192.0.2.1`. */
  readonly altNames: readonly string[];
  readonly usages: readonly ('serverAuth' | 'clientAuth')[];
}

export function createKey(): string {
  const { privateKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' });
  return privateKey.export({ type: 'pkcs8', format: 'pem' }).toString();
}

/** Creates a self-signed CA with a new key. */
export async function createAuthority(folder: string, request: AuthorityRequest): Promise<Authority> {
  const { commonName, days, pathLength } = request;
  const key = createKey();
  const constraints = `critical,CA:TRUE${pathLength === undefined ? '' : `,pathlen:${pathLength}`}`;
  const cert = await openssl(folder, { key }, [
    ...['req', '-x509', '-key', 'key', '-days', String(days), '-subj', subject(commonName)],
    ...['-addext', `basicConstraints=${constraints}`, '-addext', 'keyUsage=critical,keyCertSign,cRLSign'],
  ]);
  return { cert, key };
}

/** Returns a TLS certificate signed by `authority`. */
export async function issueCertificate(
  folder: string,
  authority: Authority,
  { commonName, days, key, altNames, usages }: CertificateRequest,
): Promise<string> {
  const csr = await openssl(folder, { key }, ['req', '-new', '-key', 'key', '-subj', subject(commonName)]);
  const extensions = [
    `subjectAltName=${altNames.join(',')}`,
    'basicConstraints=CA:FALSE',
    `extendedKeyUsage=${usages.join(',')}`,
    'keyUsage=digitalSignature',
  ]
    .map((line) => `${line}\n`)
    .join('');
  return openssl(folder, { csr, extensions, ca: authority.cert, caKey: authority.key }, [
    ...['x509', '-req', '-in', 'csr', '-CA', 'ca', '-CAkey', 'caKey'],
    ...['-CAcreateserial', '-CAserial', 'serial', '-days', String(days), '-extfile', 'extensions'],
  ]);
}

export const expiresWithin = (cert: X509Certificate, durationMs: number): boolean =>
  Date.parse(cert.validTo) - Date.now() < durationMs;

/** A common name has at most 64 characters (RFC 5280, appendix A.1). */
const subject = (commonName: string): string => `/O=Ryokan/CN=${commonName.slice(0, 64)}`;

/** Runs openssl in a temporary directory that contains `files`, and returns its output. */
async function openssl(
  folder: string,
  files: Readonly<Record<string, string>>,
  args: readonly string[],
): Promise<string> {
  const cwd = await mkdtemp(join(folder, 'new-'));
  try {
    for (const [name, text] of Object.entries(files)) await writeFile(join(cwd, name), text, { mode: 0o600 });
    return (await run('openssl', args, { cwd })).stdout;
  } finally {
    await rm(cwd, { recursive: true, force: true });
  }
}

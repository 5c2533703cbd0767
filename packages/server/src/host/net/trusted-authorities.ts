/** The certificate authorities that outgoing TLS connections trust. */
import { createSecureContext, rootCertificates, type SecureContext } from 'node:tls';
import { readTextIfPresent } from '../files.ts';

/** Written by update-ca-certificates. The official builds of Node.js ignore it. */
const systemBundle = '/etc/ssl/certs/ca-certificates.crt';

/** Parsing the certificates takes tens of milliseconds, so the context is reused until a file changes. */
let cached: { readonly added: string; readonly context: SecureContext } | undefined;

const lastRead = new Map<string, string | undefined>();

/** The alert about a failed system disk needs a TLS connection too. */
function readBundle(path: string): string | undefined {
  try {
    lastRead.set(path, readTextIfPresent(path));
  } catch (error) {
    if (!lastRead.has(path)) throw error;
  }
  return lastRead.get(path);
}

/** An explicit list replaces the defaults of Node.js, so it repeats them. */
export function trustedAuthorities(): SecureContext {
  const files = [systemBundle, process.env.NODE_EXTRA_CA_CERTS, process.env.SSL_CERT_FILE];
  const texts = files.flatMap((path) => (path && readBundle(path)) || []);
  const added = texts.join('\n');
  if (cached?.added !== added)
    cached = { added, context: createSecureContext({ ca: [...rootCertificates, ...texts] }) };
  return cached.context;
}

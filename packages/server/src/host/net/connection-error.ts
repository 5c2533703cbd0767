/** Errors of outgoing connections. */
import type { TLSSocket } from 'node:tls';
import { RyokanError, textOf } from '@ryokan/api/errors.ts';
import { type AnyText, msg } from '@ryokan/api/text.ts';
import { errorCode } from '../files.ts';

/** The certificate is neither trusted nor has the configured fingerprint. Retrying does not help. */
export class CertificateError extends Error {
  constructor(
    message: string,
    readonly code: string,
  ) {
    super(message);
  }
}

/** OpenSSL does not verify a chain with a shorter RSA key, whichever authority has signed it. */
const minRsaBits = 2048;

/** Returns the code of the failed verification. Node.js has none for a short key, which it reports as UNSPECIFIED. */
export function verificationCode(socket: TLSSocket): string {
  const code = String(socket.authorizationError);
  if (code !== 'UNSPECIFIED') return code;
  const chain = new Set([socket.getPeerCertificate(true)]);
  // The iteration includes the issuers that it adds. A root is its own issuer.
  for (const { modulus, bits = minRsaBits, issuerCertificate } of chain) {
    if (modulus && bits < minRsaBits) return 'CERT_KEY_TOO_SMALL';
    if (issuerCertificate) chain.add(issuerCertificate);
  }
  return code;
}

export function explainConnectionError(error: unknown): AnyText {
  if (error instanceof RyokanError) return textOf(error);
  const code = errorCode(error);
  if (code === 'ECONNREFUSED') return msg`[network.requestRefused] the server refused the connection`;
  if (code === 'ECONNRESET' || code === 'EPIPE')
    return msg`[network.requestClosed] the server closed the connection`;
  if (code === 'ENOTFOUND' || code === 'EAI_AGAIN')
    return msg`[network.requestUnknownHost] the name of the server cannot be resolved`;
  if (error instanceof CertificateError || /CERT|SELF_SIGNED|UNABLE_TO_(GET|VERIFY)/.test(code))
    return msg`[network.requestUntrusted] the certificate of the server could not be verified (${code})`;
  return textOf(error) || code;
}

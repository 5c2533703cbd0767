/** Recognizes certificates that browsers reject without offering an exception, which locks users out of the Web UI. */
import type { X509Certificate } from 'node:crypto';
import { ParameterError } from '@ryokan/api/errors.ts';
import { msg, type Text } from '@ryokan/api/text.ts';

/** serverAuth and anyExtendedKeyUsage. */
const serverUsages = ['1.3.6.1.5.5.7.3.1', '2.5.29.37.0'];
/** Node.js does not expose the keyUsage extension. This matches its DER encoding up to the first byte of flags. */
const keyUsagePattern = /0603551d0f(?:0101ff)?040[45]030[23]0[0-7](..)/;
const digitalSignature = 0x80;

export function browserProblem(leaf: X509Certificate): Text | undefined {
  const { asymmetricKeyType: type, asymmetricKeyDetails: details } = leaf.publicKey;
  if (type !== 'rsa' && !['prime256v1', 'secp384r1'].includes(details?.namedCurve ?? ''))
    return msg`[certificate.browserKey] browsers such as Chrome cannot connect with this type of key. Use RSA, or ECDSA with the curve P-256 or P-384`;
  // Despite its name, this property holds the extended key usage.
  const isForServers = leaf.keyUsage?.some((usage) => serverUsages.includes(usage)) ?? true;
  const flags = keyUsagePattern.exec(leaf.raw.toString('hex'))?.[1] ?? 'ff';
  if (isForServers && Number.parseInt(flags, 16) & digitalSignature) return undefined;
  return msg`[certificate.browserUsage] browsers reject the certificate because of its key usage. Request one that allows digitalSignature and serverAuth`;
}

export function assertBrowsersAccept(leaf: X509Certificate): void {
  const problem = browserProblem(leaf);
  if (problem) throw new ParameterError({ certificates: problem });
}

/** Translates LDAP and network errors into messages that suggest a fix. */
import { textOf } from '@ryokan/api/errors.ts';
import { msg, type Text } from '@ryokan/api/text.ts';
import { ResultCodeError } from 'ldapts';
import { errorCode } from '../../../host/files.ts';

/** OpenSSL error codes for certificate chains that do not lead to a trusted CA. */
const untrusted = new Set([
  'SELF_SIGNED_CERT_IN_CHAIN',
  'DEPTH_ZERO_SELF_SIGNED_CERT',
  'UNABLE_TO_GET_ISSUER_CERT',
  'UNABLE_TO_GET_ISSUER_CERT_LOCALLY',
  'UNABLE_TO_VERIFY_LEAF_SIGNATURE',
  'CERT_UNTRUSTED',
]);

const networkTexts: Readonly<Record<string, Text>> = {
  ECONNREFUSED: msg`[access.directoryRefuses] refuses connections. Check that the directory is running and that the port is correct`,
  ENOTFOUND: msg`[access.directoryUnknownHost] cannot be resolved. Check the name and the DNS servers of the node`,
  EAI_AGAIN: msg`[access.directoryDns] cannot be resolved at the moment. Check the DNS servers of the node`,
  EHOSTUNREACH: msg`[access.directoryNoRoute] cannot be reached. Check the address and the routes of the node`,
  ENETUNREACH: msg`[access.directoryNoRoute] cannot be reached. Check the address and the routes of the node`,
  ETIMEDOUT: msg`[access.directoryTimeout] does not respond. Check the address, the port and the firewalls in between`,
  ECONNRESET: msg`[access.directoryReset] closed the connection. Check whether mode is correct for this port`,
  EPROTO: msg`[access.directoryNoTls] does not use TLS on this port. Check whether mode is correct for this port`,
  CERT_HAS_EXPIRED: msg`[access.directoryCertificateExpired] has an expired certificate. Renew it`,
  CERT_KEY_TOO_SMALL: msg`[access.directoryShortKey] has a certificate chain with an RSA key of less than 2048 bits. Renew it with a longer key`,
};

/** Messages for LDAP result codes (RFC 4511, appendix A). */
const resultTexts: Readonly<Record<number, Text>> = {
  1: msg`[access.directoryNeedsLogin] requires a login. Set bind_dn and password`,
  4: msg`[access.directorySizeLimit] returned only some of the entries. Raise its size limit for bind_dn, or restrict base_dn and filter`,
  8: msg`[access.directoryNeedsTls] requires an encrypted connection. Set mode to ldaps or ldap+starttls`,
  11: msg`[access.directorySizeLimit] returned only some of the entries. Raise its size limit for bind_dn, or restrict base_dn and filter`,
  13: msg`[access.directoryNeedsTls] requires an encrypted connection. Set mode to ldaps or ldap+starttls`,
  32: msg`[access.directoryNoObject] does not have this object. Check base_dn and group_dn`,
  34: msg`[access.directoryInvalidDn] reports an invalid DN. Check base_dn, group_dn and bind_dn`,
  48: msg`[access.directoryWrongMethod] does not allow this user to log in this way. Check bind_dn`,
  49: msg`[access.directoryWrongPassword] does not accept this user and password. Check bind_dn and password`,
  50: msg`[access.directoryNoRights] does not allow bind_dn to search. Grant it the permission, or use another bind_dn`,
  51: msg`[access.directoryBusy] is busy. Try again later`,
  52: msg`[access.directoryUnavailable] is not available at the moment. Try again later`,
  53: msg`[access.directoryUnwilling] refused the request. Check bind_dn and password`,
};

const serverProblem = (url: string, problem: Text): Text => msg`[access.directoryProblem] ${url} ${problem}`;

/** A server that was reached, but must not receive a password. */
export class DirectoryProblem extends Error {
  constructor(readonly describe: (url: string) => Text) {
    super(String(describe('the directory')));
  }
}

export const noStartTls = (url: string): Text =>
  msg`[access.directoryNoStartTls] ${url} does not offer StartTLS. Enable TLS on the server, or set mode to ldaps. With mode ldap, passwords are sent unencrypted`;

/** `code` is the OpenSSL or Node.js error code of the verification. */
export function untrustedCertificate(url: string, code: string, fingerprint: string): Text {
  return msg`[access.directoryPin] ${certificateProblem(url, code)}. If this certificate is the right one, you can instead set fingerprint to ${fingerprint}`;
}

function certificateProblem(url: string, code: string): Text {
  if (untrusted.has(code))
    return msg`[access.directoryUntrusted] ${url} has a certificate from an unknown authority. Set capath to the CA certificate`;
  if (code === 'ERR_TLS_CERT_ALTNAME_INVALID')
    return msg`[access.directoryOtherName] ${url} has a certificate for other names. Set server1 to a name in the certificate`;
  const known = networkTexts[code];
  return known ? serverProblem(url, known) : msg`[access.directoryOther] ${url}: ${code}`;
}

/** Returns a message such as `<url> refuses connections. …` for the error. */
export function describeDirectoryError(url: string, error: unknown): Text {
  if (error instanceof DirectoryProblem) return error.describe(url);
  if (error instanceof ResultCodeError) {
    const known = resultTexts[error.code];
    return known
      ? serverProblem(url, known)
      : msg`[access.directoryError] ${url} returned an error: ${textOf(error)}`;
  }
  const known = networkTexts[errorCode(error)];
  if (known) return serverProblem(url, known);
  return msg`[access.directoryOther] ${url}: ${textOf(error)}`;
}

/** Reasons for a rejected Active Directory login, keyed by the `data` code in the error message. */
const activeDirectoryReasons: Readonly<Record<string, string>> = {
  '525': 'unknown user',
  '52e': 'wrong password',
  '530': 'not allowed at this time',
  '531': 'not allowed from here',
  '532': 'password expired',
  '533': 'account disabled in the directory',
  '701': 'account expired in the directory',
  '773': 'password must be changed first',
  '775': 'account locked in the directory',
};

/** Returns the reason why a login was rejected, for logging. */
export function refusalReason(error: Error): string {
  const code = /\bdata ([0-9a-f]{3}),/i.exec(error.message)?.[1]?.toLowerCase();
  return (code && activeDirectoryReasons[code]) || 'wrong password';
}

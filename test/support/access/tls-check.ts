/**
 * Grades a server's TLS configuration from the outside, like a scanner. Tries each protocol version and
 * cipher known to the local OpenSSL and inspects the certificate.
 */
import { connect, getCiphers, type PeerCertificate, type SecureVersion, type TLSSocket } from 'node:tls';

export interface TlsReport {
  /** Protocol versions that the server accepts, newest first. */
  readonly protocols: readonly string[];
  /** TLS 1.2 ciphers that the server accepts, by their OpenSSL names. */
  readonly ciphers: readonly string[];
  /** Whether the server allows client-initiated renegotiation, with or without RFC 5746. */
  readonly renegotiates: boolean;
  readonly certificate: {
    /** Size of the elliptic curve or RSA key in bits. */
    readonly keyBits: number;
    readonly isRsa: boolean;
    /** Validity period in days. */
    readonly days: number;
    /** Subject alternative names, in the form `DNS:…` or `IP Address:…`. */
    readonly names: readonly string[];
  };
  /** Weaknesses that a scanner would report. Empty for the top grade. */
  readonly findings: readonly string[];
}

interface Offer {
  readonly minVersion?: SecureVersion;
  readonly maxVersion?: SecureVersion;
  readonly ciphers?: string;
}

const versions: readonly SecureVersion[] = ['TLSv1.3', 'TLSv1.2', 'TLSv1.1', 'TLSv1'];

export async function checkTls(port: number, host = '127.0.0.1'): Promise<TlsReport> {
  const offer = (values: Offer) => handshake(port, host, values);
  const accepted: string[] = [];
  for (const version of versions) {
    if (await offer({ minVersion: version, maxVersion: version })) accepted.push(version);
  }
  const ciphers: string[] = [];
  // Skip the TLS 1.3 ciphers, whose names start with tls_. All of them are secure.
  for (const name of getCiphers().filter((candidate) => !candidate.startsWith('tls_'))) {
    const cipher = name.toUpperCase();
    if (await offer({ maxVersion: 'TLSv1.2', ciphers: cipher })) ciphers.push(cipher);
  }
  const best = await offer({});
  const report = {
    protocols: accepted,
    ciphers,
    renegotiates: await renegotiates(port, host),
    certificate: certificateOf(best?.certificate),
  };
  return { ...report, findings: findingsOf(report) };
}

/**
 * Attempts a handshake and returns undefined if it fails. SECLEVEL=0 allows the client to offer obsolete
 * protocols and ciphers.
 */
function handshake(port: number, host: string, offer: Offer): Promise<Handshake | undefined> {
  return new Promise((resolve) => {
    const options = { ...offer, ciphers: `${offer.ciphers ?? 'ALL'}:@SECLEVEL=0` };
    let socket: TLSSocket;
    try {
      socket = connect({ port, host, rejectUnauthorized: false, ...options });
    } catch {
      // The local OpenSSL lists this cipher but cannot use it.
      return resolve(undefined);
    }
    socket.on('secureConnect', () => {
      resolve({ certificate: socket.getPeerCertificate() });
      socket.destroy();
    });
    socket.on('error', () => resolve(undefined));
  });
}

interface Handshake {
  readonly certificate: PeerCertificate;
}

function renegotiates(port: number, host: string): Promise<boolean> {
  return new Promise((resolve) => {
    const options = { port, host, rejectUnauthorized: false, maxVersion: 'TLSv1.2' } as const;
    const socket = connect(options, () =>
      socket.renegotiate({ rejectUnauthorized: false }, (error) => resolve(error === null)),
    );
    socket.on('error', () => resolve(false));
    socket.on('close', () => resolve(false));
  });
}

function certificateOf(certificate: PeerCertificate | undefined): TlsReport['certificate'] {
  if (!certificate) throw new Error('no TLS at this port');
  const { bits = 0, valid_from: from, valid_to: to, subjectaltname: names = '', modulus } = certificate;
  return {
    keyBits: bits,
    isRsa: modulus !== undefined,
    days: (Date.parse(to) - Date.parse(from)) / 86_400_000,
    names: names.split(', '),
  };
}

function findingsOf(report: Omit<TlsReport, 'findings'>): string[] {
  const { protocols, ciphers, renegotiates, certificate } = report;
  const old = protocols.filter((protocol) => protocol !== 'TLSv1.3' && protocol !== 'TLSv1.2');
  const weak = ciphers.filter((cipher) => !/^(EC)?DHE-.*(GCM|CHACHA20|CCM)/.test(cipher));
  const { keyBits, isRsa, days, names } = certificate;
  return [
    ...old.map((protocol) => `accepts ${protocol}`),
    ...(protocols.includes('TLSv1.3') ? [] : ['does not speak TLSv1.3']),
    ...weak.map((cipher) => `accepts ${cipher}: no forward secrecy, or no authenticated encryption`),
    ...(renegotiates ? ['lets clients renegotiate'] : []),
    ...(keyBits < (isRsa ? 2048 : 256) ? [`has a key of ${keyBits} bits`] : []),
    // Browsers reject certificates with a longer validity period.
    ...(days > 825 ? [`has a certificate for ${Math.round(days)} days`] : []),
    ...(names.some((name) => /^(DNS|IP Address):./.test(name)) ? [] : ['has a certificate without names']),
  ];
}

import { once } from 'node:events';
import { connect } from 'node:tls';

/** Returns the fingerprint of the certificate that a TLS server presents on a new connection. */
export async function presentedFingerprint(host: string, port: number, servername?: string): Promise<string> {
  const socket = connect({ host, port, rejectUnauthorized: false, ...(servername ? { servername } : {}) });
  try {
    await once(socket, 'secureConnect');
    return socket.getPeerCertificate().fingerprint256;
  } finally {
    socket.destroy();
  }
}

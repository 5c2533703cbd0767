/**
 * Interactive prompts of `pvecm add`: the root password of the existing node, and confirmation of its
 * certificate fingerprint.
 */

import { nodeServerName, splitHostPort } from '@ryokan/api/host-port.ts';
import type { ParamValues } from '../arguments.ts';
import { LocalError } from '../errors.ts';
import { printable } from '../output/width.ts';
import type { HostCertificate, System } from '../system.ts';

/** Timeout for connecting and completing the TLS handshake. */
const handshakeTimeoutMs = 5000;

/**
 * Fetches the API certificate of a host. Returns undefined if the host is unreachable, and leaves it to the
 * join request to report the error. Unless its custom certificate is trusted, the result is the node's identity, whose
 * fingerprint `pvecm token` prints.
 */
export async function hostCertificate(hostname: string): Promise<HostCertificate | undefined> {
  const presented = await fetchCertificate(hostname);
  if (!presented || presented.isTrusted) return presented;
  const identity = await fetchCertificate(hostname, nodeServerName);
  return { fingerprint: (identity ?? presented).fingerprint, isTrusted: false };
}

async function fetchCertificate(hostname: string, servername?: string): Promise<HostCertificate | undefined> {
  const { connect, getCACertificates } = await import('node:tls');
  const { address, port } = splitHostPort(hostname);
  return new Promise((resolve) => {
    // Skipping verification is safe here because this connection only reads the certificate and sends no
    // data.
    const socket = connect({
      host: address,
      port,
      ...(servername ? { servername } : {}),
      rejectUnauthorized: false,
      // By default, Node.js ignores the authorities that were added to the system.
      ca: [...getCACertificates(), ...getCACertificates('system')],
    });
    const end = (found?: HostCertificate) => {
      clearTimeout(timer);
      socket.destroy();
      resolve(found);
    };
    const timer = setTimeout(end, handshakeTimeoutMs);
    socket.once('error', () => end());
    socket.once('secureConnect', () => {
      end({ fingerprint: socket.getPeerCertificate().fingerprint256, isTrusted: socket.authorized });
    });
  });
}

/**
 * Shows the same prompts as Proxmox VE. A join token skips the password prompt, and `--fingerprint` skips the
 * certificate confirmation.
 */
export async function promptForJoin(system: System, params: ParamValues): Promise<ParamValues> {
  const host = String(params.hostname);
  const answers: ParamValues = {};
  if (params.password === undefined && params['join-token'] === undefined)
    answers.password = await system.askSecret(`Please enter superuser (root) password for '${host}': `);
  if (params.fingerprint !== undefined || !system.askLine) return answers;
  const certificate = await system.hostCertificate(host);
  if (!certificate || certificate.isTrusted) return answers;
  const answer = await system.askLine(
    `The authenticity of host '${printable(host)}' can't be established.\nX509 SHA256 key fingerprint is ${certificate.fingerprint}.\nAre you sure you want to continue connecting (yes/no)? `,
  );
  if (answer.trim().toLowerCase() !== 'yes')
    throw new LocalError(
      "nothing was changed. 'pvecm token' on the other node prints the fingerprint that it should have",
    );
  return { ...answers, fingerprint: certificate.fingerprint };
}

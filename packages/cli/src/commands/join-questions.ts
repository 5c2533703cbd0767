/** What `pvecm add` asks before it joins a cluster: the password of the other node, and whether that is the right one. */
import { splitHostPort } from '@ryokan/api/host-port.ts';
import type { ParamValues } from '../arguments.ts';
import { LocalError } from '../errors.ts';
import { printable } from '../output/width.ts';
import type { System } from '../system.ts';

export interface HostCertificate {
  /** SHA-256, as `AB:CD:…`. */
  readonly fingerprint: string;
  /** An authority that this machine knows vouches for it. */
  readonly isTrusted: boolean;
}

/** Milliseconds until the host must have shown it. */
const patience = 5000;

/** The certificate of the API there; undefined when nothing answers, of which the join itself gives the reason. */
export async function hostCertificate(hostname: string): Promise<HostCertificate | undefined> {
  const { connect } = await import('node:tls');
  const { address, port } = splitHostPort(hostname);
  return new Promise((resolve) => {
    // Nothing is sent before a person or an authority knows it.
    const socket = connect({ host: address, port, rejectUnauthorized: false });
    const end = (found?: HostCertificate) => {
      clearTimeout(timer);
      socket.destroy();
      resolve(found);
    };
    const timer = setTimeout(end, patience);
    socket.once('error', () => end());
    socket.once('secureConnect', () => {
      end({ fingerprint: socket.getPeerCertificate().fingerprint256, isTrusted: socket.authorized });
    });
  });
}

/** As people know it from Proxmox VE. A join token replaces the password, and --fingerprint the second question. */
export async function askForJoin(system: System, params: ParamValues): Promise<ParamValues> {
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
      "Nothing was changed. 'pvecm token' on the other node prints the fingerprint that it should have",
    );
  return { ...answers, fingerprint: certificate.fingerprint };
}

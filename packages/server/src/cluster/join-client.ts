/**
 * Client side of a cluster join. Authenticates to a cluster member with a password or join token and requests
 * admission.
 */

import { X509Certificate } from 'node:crypto';
import { isIP } from 'node:net';
import { connect } from 'node:tls';
import { type ErrorBody, textsOfBody } from '@ryokan/api/error-body.ts';
import { RyokanError } from '@ryokan/api/errors.ts';
import { splitHostPort } from '@ryokan/api/host-port.ts';
import type { ResultOf } from '@ryokan/api/method.ts';
import type { clusterPreview } from '@ryokan/api/methods/cluster/cluster-join.ts';
import { msg } from '@ryokan/api/text.ts';
import { type NodeAddress, unreachableText } from '../host/net/peer-https-agent.ts';
import { trustedAuthorities } from '../host/net/trusted-authorities.ts';
import type { Admission, Applicant } from './admission.ts';
import { nodeConnectTimeoutMs, requestNode } from './rpc/node-request.ts';
import { applicantApiVersion } from './supported-release.ts';

export interface JoinTarget {
  /** Host name or address, with `:PORT` unless the port is 8006. */
  readonly hostname: string;
  readonly fingerprint?: string | undefined;
  readonly password?: string | undefined;
  /** Second factor for root@pam on the cluster member. */
  readonly otp?: string | undefined;
  readonly token?: string | undefined;
}

export type Preview = ResultOf<typeof clusterPreview>;

/** Stays below the 30 s gateway timeout. */
const timeout = 29_000;

/** Client for the cluster member that admits this node. */
export class JoinClient {
  private constructor(
    readonly member: NodeAddress,
    /** The join token. It can be reused for another join within one hour. */
    readonly token: string,
  ) {}

  static async open(target: JoinTarget): Promise<JoinClient> {
    const member = await addressOf(target);
    return new JoinClient(member, target.token ?? (await tokenFor(member, target)));
  }

  preview(addresses: readonly string[], port: number): Promise<Preview> {
    return this.post('preview', { addresses: addresses.join(','), port: String(port) });
  }

  admit(applicant: Applicant, force = false): Promise<Admission> {
    return this.post('admission', {
      node: applicant.name,
      apiversion: String(applicantApiVersion),
      new_node_ip: applicant.address,
      port: String(applicant.port),
      ...(applicant.address1 === undefined ? {} : { 'second-ip': applicant.address1 }),
      ...(applicant.fingerprint === '' ? {} : { fingerprint: applicant.fingerprint }),
      authority: applicant.authority,
      'public-key': applicant.publicKey,
      ...(applicant.isWitness ? { witness: '1' } : {}),
      ...(force ? { force: '1' } : {}),
    });
  }

  private post<Answer>(endpoint: string, fields: Readonly<Record<string, string>>): Promise<Answer> {
    return post(this.member, `/cluster/config/${endpoint}`, { ...fields, 'join-token': this.token });
  }
}

interface Login {
  readonly ticket?: string;
  readonly CSRFPreventionToken?: string;
  readonly NeedTFA?: number;
}

/** Logs in as root@pam and creates a join token. */
async function tokenFor(member: NodeAddress, { password = '', otp }: JoinTarget): Promise<string> {
  const username = 'root@pam';
  let login = await post<Login>(member, '/access/ticket', { username, password });
  if (login.NeedTFA) {
    if (otp === undefined)
      throw new RyokanError(
        'unsupported',
        msg`[cluster.joinNeedsToken] root@pam on that node has two-factor authentication. Add a one-time code with --otp, or run 'pvecm token' there and join with the token`,
      );
    const code = /^\d{6,8}$/.test(otp) ? `totp:${otp}` : `recovery:${otp}`;
    const challenge = { 'tfa-challenge': login.ticket ?? '', password: code };
    login = await post<Login>(member, '/access/ticket', { username, ...challenge });
  }
  const headers = {
    Cookie: `PVEAuthCookie=${login.ticket}`,
    CSRFPreventionToken: login.CSRFPreventionToken ?? '',
  };
  return (await post<{ token: string }>(member, '/cluster/config/join-token', {}, headers)).token;
}

async function addressOf({ hostname, fingerprint }: JoinTarget): Promise<NodeAddress> {
  const { address, port } = splitHostPort(hostname);
  return { address, port, fingerprint: fingerprint ?? (await fetchTrustedFingerprint(address, port)) };
}

/**
 * Returns the server's fingerprint if this host's CA store trusts its certificate. Used when the user gave no
 * fingerprint.
 */
export function fetchTrustedFingerprint(host: string, port: number): Promise<string> {
  return new Promise((resolve, reject) => {
    const socket = connect({
      host,
      port,
      servername: isIP(host) ? '' : host,
      secureContext: trustedAuthorities(),
    });
    let isConnected = false;
    socket.setTimeout(nodeConnectTimeoutMs, () =>
      socket.destroy(new Error(`no answer within ${nodeConnectTimeoutMs / 1000} s`)),
    );
    socket.once('connect', () => {
      isConnected = true;
    });
    socket.once('secureConnect', () => {
      const { raw } = socket.getPeerCertificate();
      socket.destroy();
      resolve(new X509Certificate(raw).fingerprint256);
    });
    socket.once('error', (cause) =>
      reject(
        isConnected
          ? new RyokanError(
              'parameter',
              msg`[cluster.fingerprintNeeded] cannot verify the certificate of ${host}: ${cause.message}. Specify its fingerprint; 'pvecm token' on that node prints it`,
              { cause },
            )
          : new RyokanError('unavailable', unreachableText({ address: host, port }, cause), { cause }),
      ),
    );
  });
}

async function post<Answer>(
  node: NodeAddress,
  path: string,
  fields: Readonly<Record<string, string>>,
  headers: Readonly<Record<string, string>> = {},
): Promise<Answer> {
  const response = await requestNode(node, {
    method: 'POST',
    url: `/api2/json${path}`,
    headers: { ...headers, 'Content-Type': 'application/x-www-form-urlencoded' },
    body: Buffer.from(new URLSearchParams(fields).toString()),
    timeout,
  });
  const text = response.body.toString('utf8');
  const body: { data?: Answer } & Partial<ErrorBody> =
    text === '' ? {} : (JSON.parse(text) as { data?: Answer } & Partial<ErrorBody>);
  if (response.status === 200 && body.data) return body.data;
  const reason = textsOfBody(body).message ?? response.reason;
  throw new RyokanError('failed', msg`[cluster.joinRefused] the cluster refused this node: ${reason}`);
}

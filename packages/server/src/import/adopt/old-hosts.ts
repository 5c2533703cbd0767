/** Lists the members of the old cluster, and checks whether they are still running. */
import { X509Certificate } from 'node:crypto';
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { presentedFingerprint } from '../../host/net/connector.ts';
import type { ConfigDb } from './config-db.ts';

export interface OldMember {
  readonly name: string;
  readonly addresses: readonly string[];
}

const apiPort = 8006;
const responseTimeoutMs = 5000;
/** Corosync has at most 8 links per node. */
const maxAddresses = 8;

export function clusterMembers({ files }: ConfigDb): OldMember[] {
  const nodes = (files.get('corosync.conf') ?? '').match(/^[ \t]*node[ \t]*\{[^{}]*/gm) ?? [];
  return nodes.flatMap((node) => {
    const addresses = Array.from(
      node.matchAll(/^[ \t]*ring\d_addr:[ \t]*(\S+)/gm),
      ([, address = '']) => address,
    ).slice(0, maxAddresses);
    const name = /^[ \t]*name:[ \t]*(\S+)/m.exec(node)?.[1] ?? addresses[0];
    return name === undefined ? [] : { name, addresses };
  });
}

/** Returns undefined if nothing responds. */
const fingerprintAt = (host: string, port: number): Promise<string | undefined> =>
  presentedFingerprint(host, port, { timeoutMs: responseTimeoutMs }).catch(() => undefined);

/** The cluster has issued this certificate to one installation. An uploaded one may also be used on other hosts. */
function nodeFingerprint({ files }: ConfigDb, name: string): string | undefined {
  try {
    return new X509Certificate(files.get(`nodes/${name}/pve-ssl.pem`) ?? '').fingerprint256;
  } catch {
    return undefined;
  }
}

/**
 * Throws if one of `hosts` still presents its own certificate. A host that was reinstalled has another one. Silence
 * proves nothing, so the user must confirm as well.
 */
export async function assertHostsSilent(
  db: ConfigDb,
  hosts: readonly string[],
  port = apiPort,
): Promise<void> {
  const check = async ({ name, addresses }: OldMember) => {
    const expected = nodeFingerprint(db, name);
    if (expected === undefined) return;
    const presented = await Promise.all(addresses.map((address) => fingerprintAt(address, port)));
    const address = addresses[presented.indexOf(expected)];
    if (address !== undefined)
      throw new RyokanError(
        'state',
        msg`[adopt.hostRunning] the old host '${name}' is still running at ${address} and could start these guests. Turn it off, or import the guests from it instead`,
      );
  };
  const members = clusterMembers(db);
  await Promise.all(hosts.flatMap((host) => members.find(({ name }) => name === host) ?? []).map(check));
}

/**
 * Runs a real Active Directory for tests: a Samba domain controller on 127.0.0.1 with only LDAP enabled (no
 * Kerberos, SMB or DNS). Its ports are fixed at 389 and 636. Provisioning the domain takes about 30 seconds.
 */
import { type ChildProcess, spawn } from 'node:child_process';
import { existsSync } from 'node:fs';
import { mkdir, mkdtemp, rm, writeFile } from 'node:fs/promises';
import { connect } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { loadCertificate } from '../../../packages/server/src/cluster/pki/node-certificate.ts';
import { run } from '../../../packages/server/src/host/process/exec.ts';
import { waitFor } from '../node/wait.ts';

/**
 * Reason to skip these tests, or '' if Samba is installed. The Samba packages are not part of the standard
 * test setup. Under systemd, they would start a file server that is reachable from the network.
 */
export const activeDirectorySkipReason =
  existsSync('/usr/sbin/samba') && existsSync('/usr/share/samba/setup/ad-schema')
    ? ''
    : "needs Debian's packages samba-ad-dc, samba-ad-provision and python3-markdown";

export const domain = 'corp.ryokan.test';
export const base = 'DC=corp,DC=ryokan,DC=test';

export interface ActiveDirectory {
  /** Path of the CA certificate that signed the server certificate. */
  readonly ca: string;
  /** Runs samba-tool on the database of this directory, as in `tool('user', 'create', …)`. */
  tool(...args: readonly string[]): Promise<void>;
  stop(): Promise<void>;
}

export async function startActiveDirectory(): Promise<ActiveDirectory> {
  const folder = await mkdtemp(join(tmpdir(), 'ryn-ad-'));
  if (await isLdapListening())
    throw new Error('port 389 of 127.0.0.1 is taken: end the directory service there');
  await run(
    '/usr/bin/samba-tool',
    [
      ...['domain', 'provision', `--realm=${domain.toUpperCase()}`, '--domain=CORP', '--server-role=dc'],
      ...['--dns-backend=NONE', '--host-name=dc1', '--host-ip=127.0.0.1', `--targetdir=${folder}`],
      '--adminpass=Admin-1234!',
    ],
    { timeout: 600_000 },
  );
  const conf = join(folder, 'smb.conf');
  const ca = await writeSambaConfig(folder, conf);
  const child = spawn('/usr/sbin/samba', ['-i', '-M', 'single', `--configfile=${conf}`], {
    stdio: ['ignore', 'ignore', 'pipe'],
  });
  const errors = captureStderr(child);
  await waitFor(isLdapListening, { timeout: 120, what: () => `samba: ${errors()}` });
  const data = ['-H', join(folder, 'private/sam.ldb'), `--configfile=${conf}`];
  return {
    ca,
    tool: async (...args) =>
      void (await run('/usr/bin/samba-tool', [...args, ...data], { timeout: 120_000 })),
    async stop() {
      const ended = new Promise((resolve) => child.once('exit', resolve));
      if (child.exitCode === null && child.kill('SIGTERM')) await ended;
      await rm(folder, { recursive: true, force: true });
    },
  };
}

/**
 * Writes a Samba config that enables only LDAP and replaces Samba's self-generated certificate with one for
 * 127.0.0.1. Returns the path of the CA certificate.
 */
async function writeSambaConfig(folder: string, conf: string): Promise<string> {
  const pki = join(folder, 'pki');
  await loadCertificate(pki, 'dc1');
  for (const name of ['run', 'cache']) await mkdir(join(folder, name), { recursive: true });
  const settings = {
    'netbios name': 'DC1',
    workgroup: 'CORP',
    realm: domain.toUpperCase(),
    'server role': 'active directory domain controller',
    'server services': 'ldap',
    interfaces: 'lo',
    'bind interfaces only': 'yes',
    'log file': join(folder, 'log'),
    'private dir': join(folder, 'private'),
    'state directory': join(folder, 'state'),
    'lock directory': folder,
    'cache directory': join(folder, 'cache'),
    'pid directory': join(folder, 'run'),
    'ncalrpc dir': join(folder, 'run/ncalrpc'),
    'tls keyfile': join(pki, 'node.key'),
    'tls certfile': join(pki, 'node.pem'),
    'tls cafile': join(pki, 'ca.pem'),
  };
  const lines = Object.entries(settings).map(([key, value]) => `\t${key} = ${value}`);
  const shares = ['sysvol', 'netlogon'].map((name) => `[${name}]\n\tpath = ${join(folder, 'state/sysvol')}`);
  await writeFile(conf, `[global]\n${lines.join('\n')}\n${shares.join('\n')}\n`);
  return join(pki, 'ca.pem');
}

function isLdapListening(): Promise<boolean> {
  return new Promise((resolve) => {
    const socket = connect(389, '127.0.0.1');
    socket.once('connect', () => {
      socket.destroy();
      resolve(true);
    });
    socket.once('error', () => resolve(false));
  });
}

function captureStderr(child: ChildProcess): () => string {
  let text = '';
  child.stderr?.on('data', (chunk: Buffer) => {
    text += chunk.toString();
  });
  return () => text;
}

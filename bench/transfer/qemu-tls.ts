/** The credentials for QEMU's own TLS, which is a baseline of the tunnel. */
import { chownSync, mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { guestAccount } from '@ryokan/server/guests/qemu/guest-account.ts';
import type { DataPaths } from '@ryokan/server/host/paths.ts';
import { cpuInfo } from '@ryokan/server/host/process/procfs.ts';

/**
 * QEMU object IDs of the TLS credentials. The first is for the memory stream. The second is for disks and is
 * used only on the source node.
 */
export const credentials = 'migration-tls';
const diskCredentials = 'migration-disk-tls';
const keyUser = 'migration';

/** Purpose for which a QEMU program uses the key. */
export type KeyUse = 'server' | 'memory' | 'disks';

export const credentialsFor = (use: KeyUse): string => (use === 'disks' ? diskCredentials : credentials);

/** GnuTLS renews AES keys after 2^24 records, which can crash QEMU 7.2 to 10.0, so the memory uses ChaCha20. */
function priority(use: KeyUse): string {
  const chosen = use === 'disks' && cpuInfo().flags.includes('aes') ? ['AES-128-GCM'] : [];
  const accepted = use === 'server' ? ['AES-128-GCM'] : [];
  const ciphers = [...chosen, 'CHACHA20-POLY1305', ...accepted];
  return ['NORMAL', '-CIPHER-ALL', ...ciphers.map((name) => `+${name}`)].join(':');
}

/**
 * Standard Diffie-Hellman parameters that every GnuTLS server has (ffdhe2048, RFC 7919). Without this file,
 * QEMU generates its own prime, which can take seconds.
 */
const dhParameters = `-----BEGIN DH PARAMETERS-----
MIIBCAKCAQEA//////////+t+FRYortKmq/cViAnPTzx2LnFg84tNpWp4TZBFGQz
+8yTnc4kmz75fS/jY2MMddj2gbICrsRhetPfHtXV/WVhJDP1H18GbtCFY2VVPe0a
87VXE15/V8k1mE8McODmi3fipona8+/och3xWKE2rec1MKzKT0g6eXq8CrGCsyT7
YdEIqUuyyOP7uWrat2DX9GgdT0Kj3jlN9K5W7edjcrsZCwenyO4KbXCeAvzhzffi
7MA0BM0oNC9hkXL+nOmFg/+OTxIy7vKBg8P+OxtMb61zO7X8vC7CIAXFjvGDfRaD
ssbzSibBsu/6iGtCOGEoXJf//////////wIBAg==
-----END DH PARAMETERS-----
`;

const keyFolder = (paths: DataPaths, vmid: number): string => join(paths.qemuRun, `${vmid}.tls`);

/**
 * Writes the TLS-PSK key files to the directory from which QEMU and its tools read them. The source and the
 * target both pass that directory in their options.
 */
export function writeKey(paths: DataPaths, vmid: number, key: string): void {
  const folder = keyFolder(paths, vmid);
  const { uid, gid } = guestAccount();
  rmSync(folder, { recursive: true, force: true });
  mkdirSync(folder, { mode: 0o700 });
  const files = { 'keys.psk': `${keyUser}:${key}\n`, 'dh-params.pem': dhParameters };
  for (const [name, text] of Object.entries(files)) {
    writeFileSync(join(folder, name), text, { mode: 0o400 });
    chownSync(join(folder, name), uid, gid);
  }
  chownSync(folder, uid, gid);
}

const credentialsOf = (paths: DataPaths, vmid: number, use: KeyUse) => ({
  'qom-type': 'tls-creds-psk',
  id: credentialsFor(use),
  dir: keyFolder(paths, vmid),
  endpoint: use === 'server' ? 'server' : 'client',
  priority: priority(use),
  ...(use === 'server' ? {} : { username: keyUser }),
});

/** Returns the `--object` argument for QEMU's programs. */
export const credentialsOption = (paths: DataPaths, vmid: number, use: KeyUse): string =>
  JSON.stringify(credentialsOf(paths, vmid, use));

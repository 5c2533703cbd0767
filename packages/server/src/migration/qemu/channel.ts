/**
 * The encrypted connections between the two QEMU of a moving guest. Each migration has a key of its own (TLS-PSK), which the
 * receiving node makes and hands over through the API: no certificate of a node comes near a guest's process.
 */
import { randomBytes } from 'node:crypto';
import { chownSync, mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:net';
import { join } from 'node:path';
import { guestAccount } from '../../guests/qemu/guest-account.ts';
import type { QmpClient } from '../../guests/qemu/qmp/client.ts';
import type { DataPaths } from '../../host/paths.ts';
import { cpuInfo } from '../../host/process/procfs.ts';

/** Ids of the objects in QEMU: for its memory, and on the side that sends for its disks. */
export const credentials = 'migration-tls';
const diskCredentials = 'migration-disk-tls';
const keyUser = 'migration';

/** What a program of QEMU uses the key for. */
export type KeyUse = 'server' | 'memory' | 'disks';

/**
 * GnuTLS encrypts ten times as much with AES, where the processor has instructions for it, as with ChaCha20. But it renews AES keys after
 * 2^24 records, and QEMU 7.2 to 10.0 can crash then. So a guest's memory, which is sent in small records, and large disks stay with ChaCha20.
 */
export const keyUseFor = (diskSize: number): KeyUse => (diskSize <= 2 ** 37 ? 'disks' : 'memory');

export const credentialsFor = (use: KeyUse): string => (use === 'disks' ? diskCredentials : credentials);

function priority(use: KeyUse): string {
  const chosen = use === 'disks' && cpuInfo().flags.includes('aes') ? ['AES-128-GCM'] : [];
  const accepted = use === 'server' ? ['AES-128-GCM'] : [];
  const ciphers = [...chosen, 'CHACHA20-POLY1305', ...accepted];
  return ['NORMAL', '-CIPHER-ALL', ...ciphers.map((name) => `+${name}`)].join(':');
}

/** Parameters that every server of GnuTLS has (ffdhe2048, RFC 7919). Without this file QEMU looks for a prime of its own, for up to seconds. */
const dhParameters = `-----BEGIN DH PARAMETERS-----
MIIBCAKCAQEA//////////+t+FRYortKmq/cViAnPTzx2LnFg84tNpWp4TZBFGQz
+8yTnc4kmz75fS/jY2MMddj2gbICrsRhetPfHtXV/WVhJDP1H18GbtCFY2VVPe0a
87VXE15/V8k1mE8McODmi3fipona8+/och3xWKE2rec1MKzKT0g6eXq8CrGCsyT7
YdEIqUuyyOP7uWrat2DX9GgdT0Kj3jlN9K5W7edjcrsZCwenyO4KbXCeAvzhzffi
7MA0BM0oNC9hkXL+nOmFg/+OTxIy7vKBg8P+OxtMb61zO7X8vC7CIAXFjvGDfRaD
ssbzSibBsu/6iGtCOGEoXJf//////////wIBAg==
-----END DH PARAMETERS-----
`;
/** Ports of migrations, as in Proxmox VE: the firewall lets other nodes reach them. */
const ports = { first: 60000, last: 60050 };

export const newKey = (): string => randomBytes(32).toString('hex');

const keyFolder = (paths: DataPaths, vmid: number): string => join(paths.qemuRun, `${vmid}.tls`);

/** Where QEMU's programs read the key; both sides name it in their options. */
export function writeKey(paths: DataPaths, vmid: number, key: string): void {
  const folder = keyFolder(paths, vmid);
  const { uid, gid } = guestAccount();
  forgetKey(paths, vmid);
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

/** For `--object` of QEMU's programs. */
export const credentialsOption = (paths: DataPaths, vmid: number, use: KeyUse): string =>
  JSON.stringify(credentialsOf(paths, vmid, use));

/** Gives a running QEMU the key of a migration that `writeKey` has written. */
export async function addCredentials(
  qmp: QmpClient,
  paths: DataPaths,
  vmid: number,
  uses: readonly KeyUse[],
): Promise<void> {
  // QEMU carries commands out in their order: no need to wait for each answer.
  const removed = removeCredentials(qmp);
  await Promise.all(uses.map((use) => qmp.execute('object-add', credentialsOf(paths, vmid, use))));
  await removed;
}

/** Of an earlier migration, too. */
export async function removeCredentials(qmp: QmpClient): Promise<void> {
  const ids = [credentials, diskCredentials];
  await Promise.all(ids.map((id) => qmp.execute('object-del', { id }).catch(() => {})));
}

export function forgetKey(paths: DataPaths, vmid: number): void {
  rmSync(keyFolder(paths, vmid), { recursive: true, force: true });
}

/** A port of `host` that nobody listens on. */
export async function freePort(host: string, taken: readonly number[] = []): Promise<number> {
  const count = ports.last - ports.first + 1;
  // Several guests may arrive at the same moment: they begin to look in different places.
  const start = Math.floor(Math.random() * count);
  for (let tried = 0; tried < count; tried++) {
    const port = ports.first + ((start + tried) % count);
    if (!taken.includes(port) && (await isFree(host, port))) return port;
  }
  throw new Error(`all ports from ${ports.first} to ${ports.last} are in use`);
}

function isFree(host: string, port: number): Promise<boolean> {
  return new Promise((resolve) => {
    const server = createServer();
    server.once('error', () => resolve(false));
    server.listen(port, host, () => server.close(() => resolve(true)));
  });
}

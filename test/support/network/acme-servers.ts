/**
 * Runs Pebble, the test server of Let's Encrypt, and its DNS server on the loopback interface of a network
 * namespace, which has no route to the outside.
 */
import { type ChildProcess, spawn } from 'node:child_process';
import { createHash } from 'node:crypto';
import { readFile, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { run } from '../../../packages/server/src/host/process/exec.ts';
import { cachedAsset, testCacheDir } from '../images/asset-cache.ts';
import { debianMirror } from '../images/debian-packages.ts';
import { waitFor } from '../node/wait.ts';
import { packageFiles } from './network-machine.ts';
import type { NetworkNamespace } from './network-namespace.ts';

export interface AcmePrograms {
  /** The folder with `pebble` and `pebble-challtestsrv`. */
  readonly pebble: string;
  /** The folder with `acme.sh` and `dnsapi/`. */
  readonly acmeSh: string;
}

/** Returns the programs, or the reason why they are not available. */
export async function findAcmePrograms(): Promise<AcmePrograms | string> {
  try {
    const pebble = join(await packageFiles(['pebble']), 'usr/bin');
    const recipe = { name: 'acme-sh', inputs: { revision: 1 }, build: unpackAcmeSh };
    return { pebble, acmeSh: join(await cachedAsset(testCacheDir(), recipe), 'usr/share/acme.sh') };
  } catch (error) {
    return `pebble or acme.sh cannot be fetched from Debian: ${String(error)}`;
  }
}

/** Takes the package of Debian 13, because Debian 12 has none. It consists of shell scripts. */
async function unpackAcmeSh(directory: string): Promise<void> {
  const mirror = (await debianMirror()) ?? 'http://deb.debian.org/debian/';
  const download = async (path: string, name: string) => {
    await run('curl', ['-fsSL', '-o', join(directory, name), `${mirror}${path}`], { timeout: 120_000 });
    return join(directory, name);
  };
  await run('xz', ['-d', await download('dists/trixie/main/binary-all/Packages.xz', 'Packages.xz')]);
  const index = await readFile(join(directory, 'Packages'), 'utf8');
  await rm(join(directory, 'Packages'));
  const entry = index.split('\n\n').find((block) => block.startsWith('Package: acme.sh\n')) ?? '';
  const file = await download(/^Filename: (.*)$/m.exec(entry)?.[1] ?? '', 'acme.deb');
  const digest = createHash('sha256')
    .update(await readFile(file))
    .digest('hex');
  if (!entry.includes(`SHA256: ${digest}`)) throw new Error('the checksum of acme.sh does not match');
  await run('dpkg-deb', ['--extract', file, directory]);
}

/**
 * The API of the DNS provider `acmeproxy`, in front of Pebble's DNS server. It appends each request to a file, with
 * the arguments of the curl processes in its namespace. Errors repeat the password, as careless providers do.
 */
const dnsApiProgram = `
const fs = require('node:fs');
const [log, password] = process.argv.slice(1);
const commandOf = (pid) => {
  try {
    const isLocal = fs.readlinkSync('/proc/' + pid + '/ns/net') === fs.readlinkSync('/proc/self/ns/net');
    return isLocal ? fs.readFileSync('/proc/' + pid + '/cmdline', 'utf8') : '';
  } catch { return ''; }
};
require('node:http').createServer(async (request, response) => {
  if (request.method !== 'POST') return response.end();
  const { fqdn, value } = await require('node:stream/consumers').json(request);
  const given = atob((request.headers.authorization ?? '').slice(6)).split(':')[1];
  if (given !== password) return response.writeHead(401).end('wrong password ' + given);
  const curl = fs.readdirSync('/proc').map(commandOf).filter((line) => line.startsWith('curl')).join();
  const action = request.url === '/present' ? 'set-txt' : 'clear-txt';
  await fetch('http://127.0.0.1:8055/' + action, { method: 'POST', body: JSON.stringify({ host: fqdn, value }) });
  fs.appendFileSync(log, JSON.stringify({ action, fqdn, curl }) + '\\n');
  response.end(JSON.stringify({ fqdn, value }));
}).listen(8056, '127.0.0.1');
`;

export const dnsApi = { url: 'http://127.0.0.1:8056', password: 'dns-"secret"-1234' };
export const externalAccount = { kid: 'kid-1', key: Buffer.alloc(32, 251).toString('base64url') };

export class AcmeServers {
  private readonly children: ChildProcess[] = [];

  /** `folder` contains `server.pem` and `server.key` for 127.0.0.1, and `ca.pem`, which has issued them. */
  constructor(
    private readonly programs: AcmePrograms,
    private readonly namespace: NetworkNamespace,
    private readonly folder: string,
  ) {}

  /** Starts the DNS server, which resolves every name to 127.0.0.1, and the provider's API. */
  async startDns(): Promise<void> {
    await writeFile(join(this.folder, 'dns.log'), '');
    this.spawn(join(this.programs.pebble, 'pebble-challtestsrv'), [
      ...['-dns01=127.0.0.1:8053', '-management=127.0.0.1:8055', '-defaultIPv6='],
      ...['-http01=', '-https01=', '-tlsalpn01='],
    ]);
    this.spawn(process.execPath, ['-e', dnsApiProgram, join(this.folder, 'dns.log'), dnsApi.password]);
    for (const url of ['http://127.0.0.1:8055/', dnsApi.url]) await this.waitForServer(url);
  }

  /** Returns the URL of the directory. `config` is added to Pebble's configuration. */
  async startPebble(port: number, config: Readonly<Record<string, unknown>> = {}): Promise<string> {
    const file = join(this.folder, `pebble-${port}.json`);
    const pebble = {
      listenAddress: `127.0.0.1:${port}`,
      certificate: join(this.folder, 'server.pem'),
      privateKey: join(this.folder, 'server.key'),
      httpPort: 80,
      ...config,
    };
    await writeFile(file, JSON.stringify({ pebble }));
    this.spawn(join(this.programs.pebble, 'pebble'), ['-config', file, '-dnsserver', '127.0.0.1:8053']);
    const directory = `https://127.0.0.1:${port}/dir`;
    await this.waitForServer(directory);
    return directory;
  }

  /** Returns the requests that the DNS provider has accepted since the last call. */
  async takeDnsRequests(): Promise<{ action: string; fqdn: string; curl: string }[]> {
    const lines = (await readFile(join(this.folder, 'dns.log'), 'utf8')).split('\n').filter(Boolean);
    await writeFile(join(this.folder, 'dns.log'), '');
    return lines.map((line) => JSON.parse(line));
  }

  curl(...args: string[]): Promise<string> {
    return this.namespace.run(
      'curl',
      '-sS',
      '--noproxy',
      '*',
      '--cacert',
      join(this.folder, 'ca.pem'),
      ...args,
    );
  }

  stop(): void {
    for (const child of this.children) child.kill('SIGKILL');
  }

  private spawn(program: string, args: readonly string[]): void {
    const [first = '', ...rest] = [...this.namespace.prefix, program, ...args];
    // Pebble's random reuse of authorizations would skip challenges. It still rejects 5 % of the nonces.
    const env = { PATH: process.env.PATH, PEBBLE_VA_NOSLEEP: '1', PEBBLE_AUTHZREUSE: '0' };
    this.children.push(spawn(first, rest, { stdio: 'ignore', env }));
  }

  private async waitForServer(url: string): Promise<void> {
    const responds = () =>
      this.curl(url).then(
        () => true,
        () => undefined,
      );
    await waitFor(responds, { timeout: 30, what: url });
  }
}

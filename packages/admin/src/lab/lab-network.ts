/**
 * Makes the network of lab nodes editable. Each node sees its own copy of /etc, so that changes to its network,
 * DNS and hosts file never reach the host, and runs ifupdown2 without the host having to install it.
 */
import {
  chmodSync,
  cpSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import { readTextIfPresent } from '@ryokan/server/host/files.ts';
import { run } from '@ryokan/server/host/process/exec.ts';
import { hasProgram } from '@ryokan/server/host/process/tools.ts';
import { Problem } from '../terminal.ts';
import type { Machine } from './lab-machine.ts';

/** Unconfigured interfaces for a second bridge or a bond. Each has its own switch, which connects all nodes. */
export const spareInterfaces = ['eno1', 'eno2'] as const;

/** Holds the unpacked package for later labs. Installing it would replace the host's ifupdown. */
export const packageCache = '/var/cache/ryokan-lab';
const downloadTimeoutMs = 15_000;

const initialInterfaces = (address: string) => `auto lo
iface lo inet loopback

iface eth0 inet manual

${spareInterfaces.map((name) => `iface ${name} inet manual\n`).join('\n')}
auto vmbr0
iface vmbr0 inet static
	address ${address}/24
	bridge-ports eth0
	bridge-stp off
	bridge-fd 0
`;

/** Also hides the state of the host's network managers, which refers to interfaces by their index. */
const mountScript = `
mount --bind "$1" /etc
mkdir -p /run/network
for folder in /run/network /run/NetworkManager/devices /run/systemd/netif; do
  if [ -d "$folder" ]; then mount -t tmpfs -o mode=755 tmpfs "$folder"; fi
done`;

export class NodeNetwork {
  private readonly etc: string;

  /** `folder` is the lab's directory. */
  constructor(
    private readonly folder: string,
    private readonly machine: Machine,
    private readonly address: string,
  ) {
    this.etc = join(folder, `${machine.name}.etc`);
  }

  /** Whether the user has changed the configuration, so that only ifupdown2 can bring it up. */
  get isChanged(): boolean {
    const text = readTextIfPresent(join(this.etc, 'network/interfaces'));
    return text !== undefined && text !== initialInterfaces(this.address);
  }

  async create(): Promise<void> {
    // Without --one-file-system, this would copy the /etc/pve of a node that runs on the host.
    await run('cp', ['--archive', '--one-file-system', '/etc', this.etc]);
    for (const name of ['network', 'netplan']) rmSync(join(this.etc, name), { recursive: true, force: true });
    mkdirSync(join(this.etc, 'network'));
    writeFileSync(join(this.etc, 'network/interfaces'), initialInterfaces(this.address));
  }

  /** Does nothing without `create`, which a caller omits if it provides its own /etc. */
  async mount(): Promise<void> {
    if (existsSync(this.etc)) await this.machine.run('sh', ['-ec', mountScript, 'sh', this.etc]);
  }

  /** Copies the settings of the ifupdown2 that is unpacked or installed under `root`. */
  configureIfupdown2(root: string): void {
    const target = join(this.etc, 'network/ifupdown2');
    cpSync(join(root, 'etc/network/ifupdown2'), target, { recursive: true, dereference: true });
    const file = join(target, 'ifupdown2.conf');
    const others = (readTextIfPresent(file) ?? '').replace(/^(state_dir|use_daemon)\s*=.*\n?/gm, '');
    writeFileSync(file, `${others}\nuse_daemon=no\nstate_dir=/run/network/\n`);
  }

  /** Runs a program on the node, with ifupdown2 in its PATH. */
  run(program: string, args: readonly string[], timeout: number): Promise<string> {
    const path = `PATH=${join(this.folder, 'bin')}:${process.env.PATH}`;
    return this.machine.run('env', [path, program, ...args], timeout);
  }
}

/** Gives the nodes the host's ifupdown2, or else a downloaded one. The nodes may already be running. */
export async function provideIfupdown2(folder: string, networks: readonly NodeNetwork[]): Promise<void> {
  const root = hasProgram('ifreload') ? '/' : await unpackIfupdown2();
  for (const network of networks) network.configureIfupdown2(root);
  if (root === '/') return;
  mkdirSync(join(folder, 'bin'));
  for (const name of ['ifup', 'ifdown', 'ifquery', 'ifreload'])
    symlinkSync(join(root, 'usr/share/ifupdown2/__main__.py'), join(folder, 'bin', name));
}

/** Returns the folder in which labs cache the files of the package. */
function ifupdown2Folder(): string {
  // A version that is older than the host's Python may not run.
  const release = /^VERSION_CODENAME="?(\w+)/m.exec(readTextIfPresent('/etc/os-release') ?? '')?.[1];
  return join(packageCache, `ifupdown2-${release ?? 'unknown'}-2`);
}

/** Ties the package in `root` to Debian's Python. It fails on newer versions, which may come first in the PATH. */
export function makeIfupdown2Runnable(root: string): void {
  const script = join(root, 'usr/share/ifupdown2/__main__.py');
  writeFileSync(script, readFileSync(script, 'utf8').replace(/^#!.*/, '#!/usr/bin/python3'));
  chmodSync(script, 0o755);
}

export async function unpackIfupdown2(): Promise<string> {
  if (!hasProgram('python3')) throw new Problem('ifupdown2 needs the package python3');
  const root = ifupdown2Folder();
  if (existsSync(root)) return root;
  mkdirSync(packageCache, { recursive: true });
  const work = mkdtempSync(join(packageCache, 'download-'));
  try {
    const request = ['-o', 'Acquire::Retries=0', 'download', 'ifupdown2'];
    await run('apt-get', request, { cwd: work, timeout: downloadTimeoutMs });
    const [archive = ''] = readdirSync(work);
    const files = join(work, 'files');
    await run('dpkg-deb', ['--extract', join(work, archive), files]);
    makeIfupdown2Runnable(files);
    // Another lab may have been faster.
    if (!existsSync(root)) renameSync(files, root);
    return root;
  } finally {
    rmSync(work, { recursive: true, force: true });
  }
}

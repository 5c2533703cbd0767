/**
 * Manages this node's etcd member. Like a guest, it runs as a separate process that outlives the daemon, so
 * restarting or upgrading the daemon does not cost the cluster a vote.
 */

import { createHash, randomBytes } from 'node:crypto';
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { ensureDir, readTextIfPresent } from '../../host/files.ts';
import { clusterFiles, type DataPaths } from '../../host/paths.ts';
import { run } from '../../host/process/exec.ts';
import { launch } from '../../host/process/launch.ts';
import { readPidFile, removePidFile } from '../../host/process/pidfile.ts';
import { uptime, uptimeOf } from '../../host/process/procfs.ts';
import { signalProcess, waitForExit } from '../../host/process/terminate.ts';
import { proxyEnvironment } from '../links/renumbering.ts';
import { addressesOf, clientUrls, type Member, peerUrls } from '../members-document.ts';
import { isOwnAddress } from '../pki/cluster-certificates.ts';

export type Links = Pick<Member, 'address' | 'address1'>;

export interface EtcdStart {
  readonly node: string;
  readonly member: Links;
  /** `name=peerURL,…` for all members, including this one. */
  readonly initialCluster: string;
  readonly isNew: boolean;
}

/**
 * Returns true for versions that can lose or corrupt data according to the etcd changelog: before 3.4.21, and
 * 3.5.0 to 3.5.5.
 */
export function damagesData(version: string): boolean {
  const [major = 0, minor = 0, patch = 0] = version.split('.').map(Number);
  return major === 3 && ((minor === 4 && patch < 21) || (minor === 5 && patch <= 5) || minor < 4);
}

export class EtcdProcess {
  private readonly folder: string;
  private readonly pidFile: string;
  /** Records the settings that the running process was started with. */
  private readonly settingsFile: string;

  constructor(private readonly paths: DataPaths) {
    this.folder = join(paths.root, 'etcd');
    this.pidFile = join(paths.run, 'etcd.pid');
    this.settingsFile = join(paths.run, 'etcd.settings');
  }

  get isRunning(): boolean {
    return readPidFile(this.pidFile) !== undefined;
  }

  /** True if etcd was started and has exited unexpectedly. */
  get hasEnded(): boolean {
    return !this.isRunning && existsSync(this.pidFile);
  }

  /** Uptime in seconds, or 0 if etcd is not running. */
  get age(): number {
    const process = readPidFile(this.pidFile);
    return process ? uptimeOf(process, uptime()) : 0;
  }

  get hasData(): boolean {
    return existsSync(join(this.folder, 'member'));
  }

  /** Returns whether the running etcd listens on these addresses and uses the current set of trusted CAs. */
  isUpToDate(member: Links): boolean {
    const text = readTextIfPresent(this.settingsFile);
    if (text === undefined) return false;
    const [urls, trusted, missing = []] = JSON.parse(text) as [string[], string, string[]?];
    return JSON.stringify([urls, trusted]) === this.settingsOf(member) && !missing.some(isOwnAddress);
  }

  /**
   * Starts etcd with its existing data, or bootstraps it from `initialCluster` if it has none. Does nothing
   * if it is already running.
   */
  async start({ node, member, initialCluster, isNew }: EtcdStart): Promise<void> {
    if (this.isRunning) return;
    await etcdVersion();
    await ensureDir(this.folder, { mode: 0o700 });
    const { ca, cert, key } = clusterFiles(this.paths);
    const [clients, peers] = [clientUrls(member).join(','), peerUrls(member).join(',')];
    const available = availableLinks(member);
    const missing = addressesOf(member).filter((address) => !addressesOf(available).includes(address));
    const settings = this.settingsOf(member, missing);
    const args = [
      ...['--name', node, '--data-dir', this.folder, '--log-level', 'warn', '--logger', 'zap'],
      ...['--listen-client-urls', clientUrls(available).join(','), '--advertise-client-urls', clients],
      ...['--listen-peer-urls', peerUrls(available).join(','), '--initial-advertise-peer-urls', peers],
      ...['--initial-cluster', initialCluster, '--initial-cluster-state', isNew ? 'new' : 'existing'],
      // etcd derives the cluster and member IDs from this token. With a random token, members of an earlier
      // cluster at the same addresses cannot mistake the new cluster for their own.
      ...(isNew ? ['--initial-cluster-token', randomBytes(12).toString('hex')] : []),
      ...['--cert-file', cert, '--key-file', key, '--trusted-ca-file', ca, '--client-cert-auth'],
      ...[
        '--peer-cert-file',
        cert,
        '--peer-key-file',
        key,
        '--peer-trusted-ca-file',
        ca,
        '--peer-client-cert-auth',
      ],
      ...['--auto-compaction-mode', 'periodic', '--auto-compaction-retention', '1h'],
      // Pre-vote keeps a rejoining node from disrupting the leader. It is only the default since etcd 3.5.
      '--pre-vote',
    ];
    launch('etcd', args, {
      log: join(this.paths.log, 'etcd.log'),
      pidFile: this.pidFile,
      env: { PATH: '/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin', ...proxyEnvironment(this.paths) },
    });
    writeFileSync(this.settingsFile, settings);
  }

  /**
   * Starts etcd as a member of an existing cluster. Does nothing if it has no data and `initialCluster` is
   * not given.
   */
  async resume(node: string, member: Links, initialCluster?: string): Promise<void> {
    if (this.isRunning || (!this.hasData && initialCluster === undefined)) return;
    await this.start({
      node,
      member,
      initialCluster:
        initialCluster ??
        peerUrls(member)
          .map((url) => `${node}=${url}`)
          .join(','),
      isNew: false,
    });
  }

  /**
   * Restarts etcd immediately. Uses SIGKILL because a graceful shutdown waits seconds for watchers.
   * Acknowledged writes are already on disk.
   */
  async restart(node: string, member: Links): Promise<void> {
    await this.kill();
    await this.resume(node, member);
  }

  private async kill(): Promise<void> {
    const process = readPidFile(this.pidFile);
    if (process) {
      signalProcess(process, 'SIGKILL');
      await waitForExit(process, 10_000);
    }
    removePidFile(this.pidFile);
  }

  /**
   * `missing` lists the configured addresses that the host did not have when etcd started. etcd does not
   * listen on them.
   */
  private settingsOf(member: Links, missing: readonly string[] = []): string {
    const trusted = createHash('sha256')
      .update(readFileSync(clusterFiles(this.paths).ca))
      .update(Object.values(proxyEnvironment(this.paths)).join())
      .digest('hex');
    return JSON.stringify([clientUrls(member), trusted, ...(missing.length > 0 ? [missing] : [])]);
  }

  /**
   * Kills etcd and deletes its data, which a removed member cannot reuse. A graceful shutdown could outlast
   * the guard's deadline while the node switches to a restored cluster.
   */
  async discard(): Promise<void> {
    if (!this.isRunning && !existsSync(this.folder)) return;
    await this.kill();
    await rm(this.folder, { recursive: true, force: true });
  }
}

/**
 * Returns only the addresses that the host currently has. etcd refuses to start if any listen address is
 * missing, even if the other network works.
 */
function availableLinks(member: Links): Links {
  const [address, address1] = addressesOf(member).filter(isOwnAddress);
  if (address === undefined) return member;
  return { address, ...(address1 === undefined ? {} : { address1 }) };
}

/**
 * Returns the installed etcd version. Rejects with 'unsupported' if etcd is missing or the version can lose
 * data.
 */
export async function etcdVersion(): Promise<string> {
  const found = await run('etcd', ['--version']).catch((cause: unknown) => {
    throw new RyokanError(
      'unsupported',
      msg`[cluster.etcdMissing] a cluster needs etcd, which is not installed: apt-get install etcd-server`,
      { cause },
    );
  });
  const version = /etcd Version: (\S+)/.exec(found.stdout)?.[1] ?? '';
  if (damagesData(version))
    throw new RyokanError(
      'unsupported',
      msg`[cluster.etcdDamages] etcd ${version} can lose data. Install 3.4.21, 3.5.6 or a later version`,
    );
  return version;
}

/** Runs `ceph`, `rbd` and `rados` with the monitors and keyring of a storage, and translates their errors. */

import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import { RyokanError } from '@ryokan/api/errors.ts';
import { splitList } from '@ryokan/api/schema/formats.ts';
import { msg } from '@ryokan/api/text.ts';
import { ensureDir, readTextIfPresent, writeFileAtomic } from '../../host/files.ts';
import { ExecError, ExecTimeoutError, type RunOptions, type RunResult } from '../../host/process/exec.ts';
import { runTool } from '../../host/process/tools.ts';
import { findUser, guestUser } from '../../host/process/users.ts';
import { deadline } from '../../util/deadline.ts';
import type { DriverHost, StorageConfig } from '../core/driver.ts';
import { imageInUseError } from '../core/errors.ts';
import { managedConfHeader, shareMonitor } from './managed-ceph.ts';

/** Timeout for Ceph commands. Without it, rbd waits forever if the monitors are down. */
const commandTimeout = deadline(20_000, 'cpu');
/** Shorter than a command's timeout, so that HA detects an outage before it retries a failed start. */
const probeTimeout = deadline(10_000, 'fixed');

/** A change writes to the OSDs, which are slow while they recover. */
const changeTimeout = deadline(120_000, 'load+progress');

function limitFor(args: readonly string[]): RunOptions {
  const command = args.join(' ');
  // Removals and changes of snapshots can take as long as the image is large.
  if (/^(?:rm|snap(?! ls )|trash rm) /.test(command)) return {};
  return /^(?:create|clone|resize|rename|(?:device )?(?:un)?map) /.test(command)
    ? { timeout: changeTimeout }
    : { timeout: commandTimeout };
}

/** A Ceph key starts with its type, as a 16-bit little-endian number. Type 1 is `aes`, which all clients support. */
const aesKeyType = 1;

function keyTypeOf(keyring: string): number | undefined {
  const key = Buffer.from(/^[ \t]*key[ \t]*=[ \t]*"?([\w+/=]+)/m.exec(keyring)?.[1] ?? '', 'base64');
  return key.length >= 12 ? key.readUInt16LE(0) : undefined;
}

const authenticationFailure =
  /handle_auth_bad_method|RADOS permission (?:denied|error)|couldn't connect to the cluster.*\((?:1|13)\)|error parsing file|failed to load .*keyring/s;

type CephProgram = 'ceph' | 'rbd' | 'rados';

export class CephClient {
  private readonly properties: StorageConfig['properties'];
  private readonly storage: string;
  private readonly folder: string;
  private readonly keyring: string | undefined;
  /** QEMU opens RBD images itself, but reads CephFS through the mount. */
  private readonly isUsedByGuests: boolean;

  constructor({ storage, type, properties }: StorageConfig, host: DriverHost) {
    this.properties = properties;
    this.storage = storage;
    this.folder = host.runFolder;
    this.isUsedByGuests = type !== 'cephfs';
    const secret = host.secret('keyring');
    const isBareKey = secret !== undefined && /^[\w+/]+=*$/.test(secret.trim());
    this.keyring = isBareKey ? `[client.${this.user}]\n\tkey = ${secret.trim()}\n` : secret;
  }

  get user(): string {
    return this.properties.username ?? 'admin';
  }

  get configurationPath(): string {
    return join(this.folder, 'ceph.conf');
  }

  /** True if the configuration tells librbd or the kernel client to encrypt its traffic. */
  get encryptsTraffic(): boolean {
    const setting = /^[^#;\n]*\bms[_ -](?:client[_ -])?mode[ \t]*=[ \t"]*(?:prefer-)?secure/m;
    return setting.test(readTextIfPresent(this.configurationPath) ?? '');
  }

  /**
   * Writes the monitor addresses and keyring with which rbd and QEMU connect to Ceph. Only root and, for RBD,
   * the guest user can read the files.
   */
  async writeConfiguration(): Promise<void> {
    const { monhost } = this.properties;
    const keyring = this.keyring ?? (await this.keyringOfHost());
    const cluster =
      monhost === undefined
        ? readTextIfPresent('/etc/ceph/ceph.conf')
        : `[global]\nmon_host = ${splitList(monhost).join(',')}\n${keyring === undefined ? 'auth_client_required = none\n' : ''}`;
    if (cluster === undefined) {
      throw new RyokanError(
        'state',
        msg`[storage.noCeph] storage '${this.storage}': this node has no /etc/ceph/ceph.conf. For the cluster's own Ceph, run 'pveceph install' on this node. For an external one, specify 'monhost'`,
      );
    }
    const path = join(this.folder, 'keyring');
    await ensureDir(this.folder, { mode: 0o711 });
    if (keyring !== undefined) await this.writeIfChanged(path, keyring);
    else await rm(path, { force: true });
    await this.writeIfChanged(
      this.configurationPath,
      `${cluster}\n[client.${this.user}]\nkeyring = ${path}\n`,
    );
  }

  /** The managed cluster's admin key is useless for an external cluster, and QEMU could read the copy. */
  private async keyringOfHost(): Promise<string | undefined> {
    const { monhost } = this.properties;
    if (monhost !== undefined && this.user === 'admin') {
      const conf = readTextIfPresent('/etc/ceph/ceph.conf') ?? '';
      const monitors = /^[ \t]*mon[_ -]host[ \t]*=(.*)$/m.exec(conf)?.[1] ?? '';
      if (conf.startsWith(managedConfHeader) && !(await shareMonitor(monhost, monitors))) return undefined;
    }
    return readTextIfPresent(`/etc/ceph/ceph.client.${this.user}.keyring`);
  }

  private async writeIfChanged(path: string, text: string): Promise<void> {
    if (readTextIfPresent(path) === text) return;
    const owner = this.isUsedByGuests && process.getuid?.() === 0 ? findUser(guestUser) : undefined;
    await writeFileAtomic(path, text, { mode: 0o400, ...(owner ? { owner } : {}) });
  }

  async run(program: CephProgram, args: readonly string[]): Promise<string> {
    return (await this.execute(program, args, [0])).stdout;
  }

  /**
   * Runs a long listing of `rbd` and returns its rows. rbd skips an image that it cannot open, and its exit code
   * reflects only the last image. An image that is being removed fails with ENOENT (2), and is rightly skipped.
   */
  async listImages<Row>(args: readonly string[]): Promise<Row[]> {
    const { code, stdout, stderr } = await this.execute('rbd', args, [0, 2]);
    const unreadable = /^rbd: error (?:opening|processing image) +(?:vm|base)-\S+: (?!\(2\)).*/m.exec(stderr);
    if (unreadable || (code !== 0 && !stdout.startsWith('[')))
      throw new ExecError('rbd', code, unreadable?.[0] ?? stderr, 'could not list the images');
    return JSON.parse(stdout) as Row[];
  }

  /** Returns false if `rbd` times out or is killed. Any exit code counts as a response. */
  respondsTo(args: readonly string[]): Promise<boolean> {
    return runTool('rbd', [...this.access, ...args], { timeout: probeTimeout }).then(
      () => true,
      (error: unknown) => !(error instanceof ExecError && error.code === -1),
    );
  }

  private get access(): string[] {
    return ['--conf', this.configurationPath, '--id', this.user];
  }

  private async execute(
    program: CephProgram,
    args: readonly string[],
    okCodes: number[],
  ): Promise<RunResult> {
    try {
      return await runTool(program, [...this.access, ...args], { ...limitFor(args), okCodes });
    } catch (error) {
      throw error instanceof ExecError ? await this.translateError(error) : error;
    }
  }

  private async translateError(error: ExecError): Promise<unknown> {
    if (error instanceof ExecTimeoutError) {
      return new RyokanError(
        'state',
        msg`[storage.cephSilent] storage '${this.storage}' is offline: the Ceph cluster does not respond`,
        { cause: error },
      );
    }
    if (authenticationFailure.test(error.stderr)) return this.authenticationError();
    if (/has watchers|image still has|is busy|resource busy/i.test(error.stderr)) {
      return imageInUseError(undefined, error);
    }
    return error;
  }

  /** Has no cause, because Ceph quotes a key that it cannot parse. */
  private authenticationError(): RyokanError {
    const { storage, user } = this;
    const keyType = keyTypeOf(readTextIfPresent(join(this.folder, 'keyring')) ?? '') ?? aesKeyType;
    return new RyokanError(
      'state',
      keyType === aesKeyType
        ? msg`[storage.cephKeyRejected] storage '${storage}' is offline: Ceph does not accept the key of the user '${user}'. Check 'username' and 'keyring'. A cluster with Ceph 19.2.6, 20.2.4 or newer must also allow the cipher 'aes'`
        : msg`[storage.cephKeyType] storage '${storage}' is offline: the key of the user '${user}' was not accepted, and it is not of the type 'aes'. Keys of the type 'aes256k' need Ceph 19.2.6 or 20.2.4 on this node, and Linux 7.0 for the kernel client. Otherwise, allow the cipher 'aes' in the cluster and issue a key of that type`,
    );
  }
}

/** Runs `ceph` and `rbd` with the monitors and keyring of a storage, and translates their errors. */
import { join } from 'node:path';
import { RyokanError } from '@ryokan/api/errors.ts';
import { splitList } from '@ryokan/api/schema/formats.ts';
import { msg } from '@ryokan/api/text.ts';
import { ensureDir, readTextIfPresent, writeFileAtomic } from '../../host/files.ts';
import { ExecError, type RunResult } from '../../host/process/exec.ts';
import { runTool } from '../../host/process/tools.ts';
import { findUser, guestUser } from '../../host/process/users.ts';
import type { DriverHost, StorageConfig } from '../driver.ts';
import { imageInUseError } from '../errors.ts';

/** Timeout for Ceph commands, in ms. Without it, rbd waits forever if the monitors are down. */
const commandTimeoutMs = 20_000;

export class CephClient {
  private readonly properties: StorageConfig['properties'];
  private readonly storage: string;
  private readonly folder: string;
  private readonly keyring: string | undefined;

  constructor({ storage, properties }: StorageConfig, host: DriverHost) {
    this.properties = properties;
    this.storage = storage;
    this.folder = host.runFolder;
    this.keyring = host.secret('keyring');
  }

  get user(): string {
    return this.properties.username ?? 'admin';
  }

  get configurationPath(): string {
    return join(this.folder, 'ceph.conf');
  }

  /**
   * Writes the monitor addresses and keyring with which rbd and QEMU connect to Ceph. Only root and the guest
   * user can read the files.
   */
  async writeConfiguration(): Promise<void> {
    const { monhost } = this.properties;
    const keyring = this.keyring ?? readTextIfPresent(`/etc/ceph/ceph.client.${this.user}.keyring`);
    const cluster =
      monhost === undefined
        ? readTextIfPresent('/etc/ceph/ceph.conf')
        : `[global]\nmon_host = ${splitList(monhost).join(',')}\n${keyring === undefined ? 'auth_client_required = none\n' : ''}`;
    if (cluster === undefined) {
      throw new RyokanError(
        'state',
        msg(
          'storage.noCeph',
        )`storage '${this.storage}': this node has no /etc/ceph/ceph.conf. Specify 'monhost'.`,
      );
    }
    const path = join(this.folder, 'keyring');
    await ensureDir(this.folder, { mode: 0o711 });
    if (keyring !== undefined) await this.writeIfChanged(path, keyring);
    await this.writeIfChanged(
      this.configurationPath,
      `${cluster}\n[client.${this.user}]\nkeyring = ${path}\n`,
    );
  }

  private async writeIfChanged(path: string, text: string): Promise<void> {
    if (readTextIfPresent(path) === text) return;
    const owner = process.getuid?.() === 0 ? findUser(guestUser) : undefined;
    await writeFileAtomic(path, text, { mode: 0o400, ...(owner ? { owner } : {}) });
  }

  async run(program: 'ceph' | 'rbd', args: readonly string[]): Promise<string> {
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

  private async execute(
    program: 'ceph' | 'rbd',
    args: readonly string[],
    okCodes: number[],
  ): Promise<RunResult> {
    const access = ['--conf', this.configurationPath, '--id', this.user];
    const limit = /^(?:rm|snap|trash rm) /.test(args.join(' ')) ? {} : { timeout: commandTimeoutMs };
    try {
      return await runTool(program, [...access, ...args], { ...limit, okCodes });
    } catch (error) {
      throw error instanceof ExecError ? this.translateError(error) : error;
    }
  }

  private translateError(error: ExecError): unknown {
    if (/ended by SIGKILL/.test(error.message)) {
      return new RyokanError(
        'state',
        msg('storage.cephSilent')`storage '${this.storage}' is offline: the Ceph cluster does not respond`,
        { cause: error },
      );
    }
    if (/has watchers|image still has|is busy|resource busy/i.test(error.stderr)) {
      return imageInUseError(error);
    }
    return error;
  }
}

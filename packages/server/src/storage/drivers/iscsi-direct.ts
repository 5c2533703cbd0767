/**
 * Driver for the `iscsidirect` storage type, in which QEMU connects directly to the LUNs of an iSCSI target.
 * The host needs no kernel driver and does not see the disks.
 */
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { readTextIfPresent } from '../../host/files.ts';
import { ExecError } from '../../host/process/exec.ts';
import { runTool } from '../../host/process/tools.ts';
import type { QemuBlockSource } from '../core/block-layers.ts';
import type { StorageConfig, StorageDriver } from '../core/driver.ts';
import { withPort } from '../hardware/san/portals.ts';
import { imageSizeOf } from '../images/qemu-img.ts';
import { createLunDriver, type Lun, type LunBackend } from './luns.ts';

export const createIscsiDirectDriver = (config: StorageConfig): StorageDriver =>
  createLunDriver(config, new DirectTarget(config));

const responseTimeoutMs = 10_000;
/** How long LUN sizes are cached, in ms. Each size requires a separate query. */
const sizeCacheMs = 60_000;
const initiatorNameFile = '/etc/iscsi/initiatorname.iscsi';

class DirectTarget implements LunBackend {
  private readonly storage: string;
  private readonly portal: string;
  private readonly target: string;
  private cached: { readonly at: number; readonly luns: Promise<Lun[]> } | undefined;

  constructor({ storage, properties }: StorageConfig) {
    this.storage = storage;
    this.portal = withPort(properties.portal ?? '');
    this.target = properties.target ?? '';
  }

  async activate(): Promise<void> {
    await this.numbers();
  }

  async deactivate(): Promise<void> {}

  list(): Promise<Lun[]> {
    if (!this.cached || Date.now() - this.cached.at > sizeCacheMs) {
      const luns = this.read();
      this.cached = { at: Date.now(), luns };
      luns.catch(() => {
        this.cached = undefined;
      });
    }
    return this.cached.luns;
  }

  source(name: string): QemuBlockSource {
    const initiator = initiatorName();
    return {
      driver: 'iscsi',
      transport: 'tcp',
      portal: this.portal,
      target: this.target,
      lun: Number(name.slice('lun'.length)),
      ...(initiator === undefined ? {} : { 'initiator-name': initiator }),
    };
  }

  private async read(): Promise<Lun[]> {
    const names = (await this.numbers()).map((number) => `lun${number}`);
    return Promise.all(
      names.map(async (name) => {
        const image = { source: this.source(name), format: 'raw' } as const;
        return { name, size: await imageSizeOf(image, { timeout: responseTimeoutMs }) };
      }),
    );
  }

  /**
   * Returns the LUN numbers that the target exposes to this node. Rejects with 'state' if the server does not
   * respond.
   */
  private async numbers(): Promise<number[]> {
    const initiator = initiatorName();
    const name = initiator === undefined ? [] : [`--initiator-name=${initiator}`];
    try {
      const args = ['--show-luns', ...name, `iscsi://${this.portal}`];
      const { stdout } = await runTool('iscsi-ls', args, { timeout: responseTimeoutMs });
      const luns = lunsOf(stdout, this.target);
      if (luns) return luns;
    } catch (cause) {
      if (!(cause instanceof ExecError)) throw cause;
      const reason = cause.stderr.trim().split('\n').at(-1) || cause.message;
      throw new RyokanError(
        'state',
        msg`[storage.portalSilent] storage '${this.storage}' is offline: the iSCSI portal ${this.portal} does not respond (${reason})`,
        { cause },
      );
    }
    throw new RyokanError(
      'state',
      msg`[storage.noTarget] storage '${this.storage}' is offline: the portal ${this.portal} offers no target '${this.target}' to this node`,
    );
  }
}

/**
 * Parses the disk LUNs of one target from the output of `iscsi-ls --show-luns`. Returns undefined if the
 * target is not listed.
 */
export function lunsOf(output: string, target: string): number[] | undefined {
  let luns: number[] | undefined;
  let inTarget = false;
  for (const line of output.split('\n')) {
    const name = /^Target:(\S+)/.exec(line)?.[1];
    if (name !== undefined) inTarget = name === target;
    if (!inTarget) continue;
    luns ??= [];
    const lun = /^\s*Lun:\s*(\d+)\s+Type:DIRECT_ACCESS/.exec(line)?.[1];
    if (lun !== undefined) luns.push(Number(lun));
  }
  return luns;
}

/** Returns the iSCSI initiator name of this node, if one is configured. */
const initiatorName = (): string | undefined =>
  /^InitiatorName=(\S+)/m.exec(readTextIfPresent(initiatorNameFile) ?? '')?.[1];

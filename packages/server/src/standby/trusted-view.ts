/** Opens a recovery point with a filtered and mapped config, so that the ordinary restores can use it. */

import { isDeepStrictEqual } from 'node:util';
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { revealMeta } from '../backup/container/portable-config.ts';
import { noConfig, withStoredBackup } from '../backup/core/source.ts';
import type { SiteFacts } from '../backup/core/standby-blobs.ts';
import type { ConfigProperties } from '../guests/core/config/config-file.ts';
import type { Attachment, StandbyMark } from '../guests/core/config/standby-mark.ts';
import type { GuestServices } from '../guests/core/guest-services.ts';
import { type GuestType, guestOwner, salvageGuest } from '../guests/core/guest-store.ts';
import { withUidOf } from '../guests/core/identity.ts';
import { allowedOptions } from '../import/conversion/options.ts';
import { attachmentOf, excludedDrives, ownOptions, receivedConfig } from '../import/received-config.ts';
import { selfContainedBlob } from '../network/firewall/self-contained.ts';
import type { StoredBackup } from '../storage/datastore/datastore.ts';
import { rulesForStandby } from './firewall.ts';
import type { StandbyJobConfig } from './job.ts';
import type { FollowedGuest } from './records.ts';
import { siteFactsIn } from './site-facts.ts';

const configBlobs: Readonly<Record<GuestType, string>> = { qemu: 'qemu-server.conf', lxc: 'pct.conf' };
const firewallBlob = 'fw.conf';
const maxDocumentBytes = 256 * 1024;

export interface TrustedView {
  /** Keys of the volumes whose data is in the backup. */
  readonly backedUp: readonly string[];
  readonly omitted: readonly string[];
  readonly isProtected: boolean;
  readonly networks: StandbyMark['networks'];
  readFacts(): Promise<SiteFacts>;
  /** Adds the options that were set at this site. They are not in the backup, so that no restore acts on them. */
  withOwnOptions(restored: ConfigProperties): ConfigProperties;
}

/** Returns a config file of a backup. Throws if it could not be stored as a document. */
async function documentIn(backup: StoredBackup, name: string): Promise<string | undefined> {
  const data = await backup.blob(name);
  if (!data || (data.length <= maxDocumentBytes && !data.includes(0))) return data?.toString('utf8');
  throw new RyokanError(
    'unsupported',
    msg`[standby.invalidDocument] the file '${name}' in the backup is too large or is not a text file`,
  );
}

export async function configTextIn(backup: StoredBackup, type: GuestType): Promise<string> {
  const text = await documentIn(backup, configBlobs[type]);
  if (text === undefined) throw noConfig();
  return type === 'lxc' ? revealMeta(text) : text;
}

/** Like `backup`, with some of its methods replaced. */
export const backupWith = (backup: StoredBackup, overrides: Partial<StoredBackup>): StoredBackup =>
  new Proxy(backup, {
    get(target, name) {
      const value: unknown = Reflect.get(name in overrides ? overrides : target, name);
      return typeof value === 'function' ? value.bind(target) : value;
    },
  });

export function withTrustedView<T>(
  services: Pick<GuestServices, 'store' | 'storage'>,
  job: StandbyJobConfig,
  { type, vmid, state, mark }: Pick<FollowedGuest, 'type' | 'vmid' | 'state' | 'mark'>,
  volid: string,
  work: (backup: StoredBackup, view: TrustedView) => Promise<T>,
): Promise<T> {
  const { store } = services;
  return withStoredBackup(services.storage, volid, async (backup) => {
    const node = state === 'pending' ? undefined : guestOwner(store, vmid)?.node;
    const present = node === undefined ? {} : salvageGuest(store, type, node, vmid).file.properties;
    const networks = { ...mark?.networks };
    // The other site may have mapped the networks, and a failback must not leave the guest on those.
    const networkFor = (source: Attachment, key: string) => {
      const device = present[key];
      if (state === 'original' && device !== undefined) networks[key] = [source, attachmentOf(device)];
      const [known, own] = networks[key] ?? [];
      return job.networkFor(source) ?? (isDeepStrictEqual(known, source) ? own : undefined) ?? source;
    };
    // Likewise, an original's new volumes belong on its former storages, as far as these still exist.
    const storageFor = (source: string, key: string) => {
      const own = mark?.storages?.[key];
      const exists = own !== undefined && services.storage.configs().some(({ storage }) => storage === own);
      return job.storageFor(source) ?? (exists ? own : source);
    };
    const site = { vmid, storageFor, networkFor };
    const received = receivedConfig(type, await configTextIn(backup, type), site);
    const { protection, template: _template, ...allowed } = received.properties;
    assertPrivilegesAllowed(job, type, allowed);
    const { lxc, ...own } = ownOptions(type, present);
    const properties = {
      ...(present.meta === undefined ? allowed : withUidOf(present, allowed)),
      // The raw lines may contain the ID mapping, which decides who owns the restored files.
      ...(lxc === undefined ? {} : { lxc }),
    };
    // If large IP sets make this file too long, the job reports the firewall as incomplete.
    const selfContained = () =>
      documentIn(backup, selfContainedBlob).catch((error: unknown) => {
        if (error instanceof RyokanError && error.code === 'unsupported') return undefined;
        throw error;
      });
    const rules = await rulesForStandby(store, vmid, await documentIn(backup, firewallBlob), selfContained);
    const documents = new Map([
      [configBlobs[type], received.format(properties)],
      [firewallBlob, rules],
    ]);
    const blob = async (name: string) => {
      const text = documents.get(name);
      return text === undefined ? undefined : Buffer.from(text);
    };
    // The other site has never received the excluded drives, so its config must not detach them here.
    const kept = [...Object.entries(own), ...excludedDrives(present)].filter(
      ([key]) => !received.backedUp.includes(key),
    );
    return work(backupWith(backup, { blob }), {
      backedUp: received.backedUp,
      omitted: received.omitted.filter((key) => !(key in own)),
      networks,
      readFacts: () => siteFactsIn(backup),
      isProtected: protection === '1',
      withOwnOptions: (restored) => ({ ...restored, ...Object.fromEntries(kept) }),
    });
  });
}

export function assertPrivilegesAllowed(
  { id, allowsPrivileged }: StandbyJobConfig,
  type: GuestType,
  properties: ConfigProperties,
): void {
  if (type === 'qemu' || allowsPrivileged || allowedOptions(type, properties).unprivileged === '1') return;
  throw new RyokanError(
    'forbidden',
    msg`[standby.privileged] the container is privileged, so the main site could take over this node through it. If you trust that site, run 'ryokan standby set ${id} --allow-privileged 1'`,
  );
}

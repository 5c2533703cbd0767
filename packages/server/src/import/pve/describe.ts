/** Describes a guest of Proxmox VE for the plan. */

import { RyokanError, textOf } from '@ryokan/api/errors.ts';
import { Type } from '@ryokan/api/schema/types.ts';
import { type AnyText, asSentence, msg } from '@ryokan/api/text.ts';
import type { ConfigProperties, GuestConfigFile } from '../../guests/core/config/config-file.ts';
import { parseSize } from '../../guests/core/config/disk-size.ts';
import { isUnprivileged } from '../../guests/lxc/ids.ts';
import type { NameService } from '../../host/net/resolv-conf.ts';
import { printable } from '../../util/text/printable.ts';
import type { GuestDescription, SourceNote, SourceVolume } from '../assistant/source.ts';
import { readCloudInitInstance } from './cloud-init.ts';
import { type ConfigVolume, missingError, readConfig, splitOptions, volumesOf } from './config.ts';
import { standaloneFirewall } from './firewall.ts';
import { currentPower, type PveGuest } from './guests.ts';
import type { ClusterReader, VolumeFacts } from './reader.ts';
import { canReadLive, noLiveViewText, type PveCluster } from './view.ts';

const gib = 1024 ** 3;
const fileSystemOverhead = 1.25;
const minFileSystemOverhead = 1.15;

const isUnusedKey = (key: string): boolean => /^unused\d+$/.test(key);

export async function describeGuest(
  { api, reader }: PveCluster,
  guest: PveGuest,
  hostKeys: readonly string[] = [],
): Promise<GuestDescription> {
  const power = await currentPower(api, guest);
  const file = await readConfig(reader, guest);
  const config = portableConfig(file.properties, hostKeys);
  const notes = configNotes(file, guest.id);

  const found = volumesOf(config, hostKeys);
  const facts = await reader.inspect(
    guest.host,
    found.map(({ volid }) => volid),
  );
  const volumes = found.map((volume, index) => describeVolume(volume, facts[index], notes));
  if (power === 'on' && !(await canReadLive(api, guest, config, facts)))
    notes.push({ level: 'info', message: noLiveViewText });

  const snippets = await readSnippets(reader, guest.host, config, notes);
  const sources = { vmid: Number(guest.id), snippets, hostDns: () => hostDns(api, guest.host) };
  const cloudInit = await readCloudInitInstance(reader, guest.host, file, sources, notes);

  const rules = await reader.clusterFile(`firewall/${guest.id}.fw`);
  const firewall = rules
    ? standaloneFirewall(rules, (await reader.clusterFile('firewall/cluster.fw')) ?? '')
    : undefined;
  notes.push(...(firewall?.notes ?? []));

  const nics = Object.entries(config).flatMap(([key, text]) => {
    const network = /^net\d+$/.test(key) ? splitOptions(text).get('bridge') : undefined;
    return network === undefined ? [] : [{ key, network }];
  });
  const size = volumes.reduce((sum, volume) => sum + volume.size, 0);
  const name = config.name ?? config.hostname ?? guest.name;
  const content = { config, volumes, nics, snippets, cloudInit, firewall: firewall?.text };
  return { ...guest, name, power, size, ...content, notes };
}

const optionalText = Type.Optional(Type.String());
const dnsSchema = Type.Object({
  search: optionalText,
  dns1: optionalText,
  dns2: optionalText,
  dns3: optionalText,
});

async function hostDns(api: PveCluster['api'], host: string): Promise<NameService> {
  const { search = '', dns1, dns2, dns3 } = await api.get(dnsSchema, `/nodes/${host}/dns`);
  return {
    servers: [dns1, dns2, dns3].flatMap((server) => server || []),
    search: search.split(/\s+/).filter(Boolean),
  };
}

export function describeVolume(
  { key, volid, options }: ConfigVolume,
  facts: VolumeFacts | undefined,
  notes: SourceNote[],
): SourceVolume {
  const isHostPath = volid.startsWith('/');
  const storage = isHostPath ? volid : volid.slice(0, volid.indexOf(':'));
  if (isHostPath)
    notes.push({
      level: 'warning',
      key,
      message: msg`[pveSource.hostPathCopied] The data of '${printable(volid)}' is copied to a volume of this guest. Make sure that neither the host nor another guest writes to it during the import.`,
    });
  const size = facts?.size || (parseSize(options.get('size') ?? '') ?? 0);
  const used = facts?.used ?? 0;
  // The quota of a ZFS subvolume counts compressed bytes, so its files may not fit on another volume of that size.
  const isSubvolume = facts?.type === 'zfspool' && /^(?:rootfs|mp)/.test(key);
  if (!isSubvolume || size === 0 || used * fileSystemOverhead <= size)
    return { key, storage, size, used: Math.min(used, size || Infinity) || undefined };
  const sizeGib = Math.ceil((used * fileSystemOverhead) / gib);
  const message = msg`[pveSource.enlarged] The volume gets ${sizeGib} GiB here, so that its files fit without compression.`;
  notes.push({ level: 'info', key, message });
  return { key, storage, size: sizeGib * gib, used, minSize: Math.max(size, used * minFileSystemOverhead) };
}

/** Skips an unreadable snippet with a note. The assistant decides whether the guest can do without it. */
async function readSnippets(
  reader: ClusterReader,
  node: string,
  { cicustom = '', hookscript }: ConfigProperties,
  notes: SourceNote[],
) {
  const custom = splitOptions(cicustom);
  const volids = ['user', 'network', 'meta', 'vendor'].flatMap((part) => custom.get(part) ?? []);
  const snippets: { volid: string; content: Buffer }[] = [];
  for (const volid of new Set(volids.concat(hookscript ?? []))) {
    try {
      const content = await reader.file(node, { volid });
      if (!content) throw missingError(volid);
      snippets.push({ volid, content });
    } catch (error) {
      if (!(error instanceof RyokanError) || error.code === 'unavailable') throw error;
      notes.push({
        level: 'warning',
        key: volid === hookscript ? 'hookscript' : 'cicustom',
        message: textOf(error),
      });
    }
  }
  return snippets;
}

export function portableConfig(
  properties: ConfigProperties,
  hostKeys: readonly string[] = [],
): ConfigProperties {
  const config = Object.fromEntries(
    Object.entries(properties).filter(([key]) => key !== 'parent' && key !== 'lock' && !isUnusedKey(key)),
  );
  // Files are copied with the owners that the container sees, so the copy needs no translation.
  for (const { key } of volumesOf(properties, hostKeys))
    config[key] = (properties[key] ?? '')
      .split(',')
      .filter((part) => !/^(?:idmap|shared)=/.test(part))
      .join(',');
  // Losing its raw lxc.idmap lines must not make a container privileged.
  return isUnprivileged(properties) ? { ...config, unprivileged: '1' } : config;
}

export function configNotes({ properties, pending, snapshots }: GuestConfigFile, id: string): SourceNote[] {
  const notes: SourceNote[] = [];
  const add = (level: SourceNote['level'], key: string | undefined, message: AnyText) =>
    notes.push({ level, key, message });
  const { lock, vmstate } = properties;
  if (vmstate !== undefined)
    add(
      'blocker',
      'vmstate',
      msg`[pveSource.hibernated] The VM is hibernated, and its memory cannot be imported. Resume it at the source first.`,
    );
  else if (lock !== undefined)
    add(
      'blocker',
      'lock',
      asSentence(
        msg`[pveSource.locked] the guest is locked at the source (${lock}). Wait for the task to finish, or unlock the guest there`,
      ),
    );
  const names = Object.keys(snapshots)
    .filter((name) => !/^ryokan[0-9a-f]{8}$/.test(name))
    .join(', ');
  if (names) add('omitted', undefined, msg`[pveSource.snapshots] Snapshots stay at the source: ${names}`);
  const changes = Object.keys({ ...pending.properties, ...pending.delete }).join(', ');
  if (changes)
    add(
      'warning',
      undefined,
      msg`[pveSource.pending] The shutdown may apply pending changes that the plan does not show: ${changes}`,
    );
  for (const [key, text] of Object.entries(properties)) {
    if (isUnusedKey(key))
      add(
        'omitted',
        key,
        msg`[pveSource.unused] The unused volume '${text}' stays at the source. To import it, attach it there first.`,
      );
  }
  for (const { key, volid } of volumesOf(properties)) {
    const owner = /[:/](?:vm|subvol)-(\d+)-[^/]*$/.exec(volid)?.[1] ?? id;
    if (owner !== id)
      add(
        'warning',
        key,
        msg`[pveSource.otherOwner] The volume belongs to guest ${owner}. Make sure that no other guest writes to it during the import.`,
      );
  }
  return notes;
}

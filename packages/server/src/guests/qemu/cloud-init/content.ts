/** Generates the files of a cloud-init image for each data source type. This module does no I/O. */

import { createHash } from 'node:crypto';
import { RyokanError } from '@ryokan/api/errors.ts';
import { mask } from '@ryokan/api/secrets/secrets.ts';
import { msg } from '@ryokan/api/text.ts';
import { networkData } from './network-data.ts';
import { networkInterfaces } from './network-interfaces.ts';
import { networkV1 } from './network-v1.ts';
import { contextScript } from './open-nebula.ts';
import type { CloudInitSettings } from './settings.ts';
import { userData } from './user-data.ts';
import { yamlScalar } from './yaml.ts';

export interface CloudInitContent {
  /** File system label that the guest uses to find the image. */
  readonly label: 'cidata' | 'config-2' | 'CONTEXT';
  /** File contents, keyed by path. */
  readonly files: Readonly<Record<string, FileContent>>;
}

/** A Buffer holds a binary snippet, such as a compressed file. */
export type FileContent = string | Buffer;

/** User-supplied files that replace the generated ones (config key `cicustom`). */
export interface CustomFiles {
  readonly user?: FileContent;
  readonly network?: FileContent;
  readonly meta?: FileContent;
  readonly vendor?: FileContent;
}

/** Maximum total size of all files. They must fit into the 4 MiB image. */
const maxTotalBytes = 3 * 1024 * 1024;

/** Returns the label and files of the image. Throws 'parameter' if the files are too large to fit. */
export function cloudInitContent(settings: CloudInitSettings, custom: CustomFiles = {}): CloudInitContent {
  const content = contentOf(settings, custom);
  const bytes = Object.values(content.files).reduce((sum, file) => sum + Buffer.byteLength(file), 0);
  if (bytes > maxTotalBytes) {
    throw new RyokanError(
      'parameter',
      msg`[qemu.cloudInitTooLarge] the cloud-init files are too large: ${bytes} bytes in total, at most 3 MiB. Make the snippets of cicustom smaller`,
    );
  }
  return content;
}

function contentOf(settings: CloudInitSettings, custom: CustomFiles): CloudInitContent {
  if (settings.type === 'opennebula') {
    return { label: 'CONTEXT', files: { 'context.sh': contextScript(settings) } };
  }
  const user = custom.user ?? userData(settings);
  const network = custom.network ?? networkConfig(settings);
  const meta = custom.meta ?? metaData(settings, instanceId(settings, custom), custom.user === undefined);
  const vendor = custom.vendor ?? '';
  if (settings.type === 'nocloud') {
    const files = { 'user-data': user, 'network-config': network, 'meta-data': meta, 'vendor-data': vendor };
    return { label: 'cidata', files };
  }
  return {
    label: 'config-2',
    files: {
      'openstack/latest/user_data': user,
      'openstack/content/0000': network,
      'openstack/latest/meta_data.json': meta,
      ...(settings.windows || custom.network !== undefined
        ? {}
        : { 'openstack/latest/network_data.json': networkData(settings) }),
      ...(vendor === '' ? {} : { 'openstack/latest/vendor_data.json': asJson(vendor) }),
    },
  };
}

/**
 * Encodes text as a JSON string unless it is already valid JSON. cloud-init ignores the whole drive if this
 * file is not JSON. If the file is a JSON string, cloud-init uses that string as the content.
 */
function asJson(file: FileContent): FileContent {
  if (typeof file !== 'string') return file;
  try {
    JSON.parse(file);
    return file;
  } catch {
    return JSON.stringify(file);
  }
}

function networkConfig(settings: CloudInitSettings): string {
  return settings.type === 'nocloud' ? networkV1(settings, true) : networkInterfaces(settings, true);
}

/**
 * Returns the network config text that is hashed into the instance ID. It matches the output of Proxmox VE so
 * that imported guests keep their instance ID.
 */
function networkConfigForInstanceId(settings: CloudInitSettings): string {
  const hashed = { ...settings, dns: settings.instanceDns };
  return settings.type === 'nocloud' ? networkV1(hashed) : networkInterfaces(hashed);
}

/**
 * Derives the instance ID from the user data and network config. When the ID changes, cloud-init treats the
 * guest as a new machine and applies all settings again.
 */
export function computedInstanceId(settings: CloudInitSettings, custom: CustomFiles): string {
  return createHash('sha1')
    .update(custom.user ?? userData(settings))
    .update(custom.network ?? networkConfigForInstanceId(settings))
    .digest('hex');
}

/** An imported guest keeps the ID from its old host until its settings change. */
function instanceId(settings: CloudInitSettings, custom: CustomFiles): string {
  const computed = computedInstanceId(settings, custom);
  return settings.keptInstance?.replaces === computed ? settings.keptInstance.id : computed;
}

/**
 * Before the network starts, cloud-init takes the host name only from this file. Without it, the first DHCP request has the
 * name of the image. `withName` is false if a snippet replaces the user data, and so decides about the name.
 */
function metaData(settings: CloudInitSettings, id: string, withName: boolean): string {
  const { type, windows, fqdn } = settings;
  if (type === 'nocloud')
    return `instance-id: ${id}\n${withName ? `local-hostname: ${yamlScalar(fqdn)}\n` : ''}`;
  if (windows) return windowsMetaData(settings, id);
  const name = withName ? `     "hostname": ${JSON.stringify(fqdn)},\n` : '';
  return `{\n     "uuid": "${id}",\n${name}     "network_config": { "content_path": "/content/0000" }\n}\n`;
}

/** cloudbase-init reads the password and SSH keys from the metadata. */
function windowsMetaData({ password, sshKeys }: CloudInitSettings, id: string): string {
  const keys = sshKeys.map((key, index) => [`key-${index}`, key]);
  return JSON.stringify({
    uuid: id,
    network_config: { content_path: '/content/0000' },
    ...(password === undefined ? {} : { admin_pass: password }),
    ...(keys.length > 0 ? { public_keys: Object.fromEntries(keys) } : {}),
  });
}

export type DumpType = 'user' | 'network' | 'meta';

/**
 * Returns one generated file for display. OpenNebula has only one file, so `type` is ignored for it. The
 * password is masked unless `secrets` is true.
 */
export function dumpCloudInit(settings: CloudInitSettings, type: DumpType, secrets: boolean): string {
  const shown = secrets || settings.password === undefined ? settings : { ...settings, password: mask };
  if (settings.type === 'opennebula') return contextScript(shown);
  if (type === 'user') return userData(shown);
  if (type === 'network') return networkConfig(settings);
  // The instance ID is a hash of the user data, against which a reader could test guesses of the password.
  return metaData(shown, instanceId(shown, {}), true);
}

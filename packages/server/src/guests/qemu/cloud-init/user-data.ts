/** Generates the user data in cloud-config format. See https://docs.cloud-init.io/. */
import { mask } from '@ryokan/api/secrets/secrets.ts';
import type { CloudInitSettings } from './settings.ts';
import { yamlScalar } from './yaml.ts';

/**
 * Renders the user data exactly as Proxmox VE does. The instance ID is a hash of this text, so any difference
 * would make cloud-init treat an imported guest as a new instance.
 */
export function userData(settings: CloudInitSettings): string {
  const { user, password, sshKeys } = settings;
  const lines = [
    '#cloud-config',
    `hostname: ${yamlScalar(settings.hostname)}`,
    'manage_etc_hosts: true',
    `fqdn: ${yamlScalar(settings.fqdn)}`,
  ];
  if (user !== undefined) lines.push(`user: ${yamlScalar(user)}`);
  if (user === 'root') lines.push('disable_root: False');
  if (password !== undefined) {
    lines.push(`password: ${password === mask ? mask : yamlScalar(password)}`);
  }
  if (settings.allowsSshPassword) lines.push('ssh_pwauth: true');
  if (sshKeys.length > 0) {
    lines.push('ssh_authorized_keys:', ...sshKeys.map((key) => `  - ${yamlScalar(key)}`));
  }
  lines.push('chpasswd:', '  expire: False');
  if (user !== 'root') lines.push('users:', '  - default');
  if (settings.upgrade) lines.push('package_upgrade: true');
  return `${lines.join('\n')}\n`;
}

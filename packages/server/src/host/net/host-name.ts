/** Finds the fully qualified name of this host without DNS, which may be the part that has failed. */
import { hostname } from 'node:os';
import { readTextIfPresent } from '../files.ts';
import { systemFile } from '../system-files.ts';
import { parseResolvConf } from './resolv-conf.ts';

/** The domain comes from /etc/hosts, or else from the first search domain. Without one, returns the short name. */
export function fullHostName(host = hostname()): string {
  if (host.includes('.')) return host;
  const listed = readOrEmpty('hosts')
    .replace(/#.*/g, '')
    .split(/\s+/)
    .filter((name) => name.toLowerCase().startsWith(`${host.toLowerCase()}.`))
    .map((name) => name.slice(host.length + 1));
  const domain = [...listed, ...parseResolvConf(readOrEmpty('resolv.conf')).search]
    .map((name) => name.replace(/\.$/, ''))
    .find((name) => name !== 'localdomain' && name.split('.').every((label) => /^[a-z\d-]+$/i.test(label)));
  return domain === undefined ? host : `${host}.${domain}`;
}

/** The alert about a failed system disk must still be sent. */
function readOrEmpty(name: string): string {
  try {
    return readTextIfPresent(systemFile(name)) ?? '';
  } catch {
    return '';
  }
}

/** What all callers of apt and dpkg share: the environment, the control format and the permission to change packages. */
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg, type Text } from '@ryokan/api/text.ts';
import { datacenterOption } from '../../config-store/documents/datacenter-options.ts';
import { assertOwnsMachine } from '../../node/power.ts';
import type { Services } from '../../node/services.ts';

export type AptServices = Pick<Services, 'paths' | 'settings' | 'store' | 'locks'>;
export type Stanza = Readonly<Record<string, string | undefined>>;

/** Returns why the node may not change the machine's packages, or undefined if it may. */
export function readOnlyReason(services: Pick<Services, 'paths' | 'settings'>): Text | undefined {
  try {
    assertOwnsMachine(services);
    return undefined;
  } catch {
    return msg`[updates.sharesMachine] node '${services.settings.node}' shares its machine with others (its data is not in the usual folder), so it does not manage packages. Use apt on the machine`;
  }
}

export function assertManagesPackages(services: Pick<Services, 'paths' | 'settings'>): void {
  const reason = readOnlyReason(services);
  if (reason) throw new RyokanError('unsupported', reason);
}

/** Maintainer scripts inherit this environment, so it has none of the daemon's variables except proxies. */
export function aptEnvironment({ store }: Pick<Services, 'store'>): NodeJS.ProcessEnv {
  // The proxy may contain a password, which must not appear in the process list.
  const proxy = datacenterOption(store, 'http_proxy');
  return {
    ...Object.fromEntries(Object.entries(process.env).filter(([name]) => /^\w+_proxy$/.test(name))),
    ...(proxy ? { http_proxy: proxy, https_proxy: proxy } : {}),
    PATH: '/usr/sbin:/usr/bin:/sbin:/bin',
    HOME: '/root',
    LC_ALL: 'C.UTF-8',
    DEBIAN_FRONTEND: 'noninteractive',
    APT_LISTCHANGES_FRONTEND: 'none',
    // needrestart would restart services that running guests depend on, such as lxcfs.
    NEEDRESTART_SUSPEND: '1',
  };
}

/** The daemon's umask would hide package lists and generated files from other users. */
export const aptUmask = 0o022;

/** Runs `work` while no other task of this node refreshes or installs packages. */
export const withAptLock = <T>({ locks }: AptServices, signal: AbortSignal, work: () => Promise<T>) =>
  locks.with('apt', work, { timeout: 600_000, signal });

/** Parses the control format of deb822(5), in which an indented line continues a field. */
export const parseStanzas = (text: string): Stanza[] =>
  text
    .split('\n\n')
    .map((stanza) =>
      Object.fromEntries(
        stanza
          .split(/\n(?! )/)
          .map((field) => [field.split(':', 1)[0], field.slice(field.indexOf(':') + 1).trim()]),
      ),
    );

/** Splits terminal output into lines. Of a line that a progress meter has rewritten, only the last state is kept. */
export const terminalLines = (text: string): string[] =>
  text.split(/\r*\n/).map((line) => line.slice(line.lastIndexOf('\r') + 1));

/** Parses the settings of ldap and ad realms and applies the defaults. */
import { RyokanError } from '@ryokan/api/errors.ts';
import { urlHost } from '@ryokan/api/host-port.ts';
import { splitList } from '@ryokan/api/schema/formats.ts';
import { msg } from '@ryokan/api/text.ts';
import type { ConfigStore } from '../../../config-store/store.ts';
import type { EgressPolicy } from '../../../host/net/egress-policy.ts';
import { type RealmConfig, realmReach, realmSecret, recordVerifiedServer } from '../realm-config.ts';
import { isTlsRequired } from '../required-tls.ts';

export interface DirectorySettings {
  readonly realm: string;
  /** Addresses that the node may connect to for this realm. */
  readonly reach: EgressPolicy;
  readonly type: 'ldap' | 'ad';
  /** One or two servers, in failover order. */
  readonly servers: readonly string[];
  readonly port: number;
  readonly mode: 'ldap' | 'ldaps' | 'ldap+starttls';
  readonly verify: boolean;
  /** Uppercase SHA-256 fingerprints of certificates that are accepted besides the trusted ones. */
  readonly fingerprints: readonly string[];
  /** Servers that may still be used with less than verified TLS, and the least that is accepted. See required-tls.ts. */
  readonly fallbacks: ReadonlyMap<string, 'plain' | 'unverified'>;
  /** Called when a server in `fallbacks` has been verified. */
  readonly onVerified?: (server: string) => Promise<void>;
  /** CA certificate file or directory on the node. */
  readonly capath: string;
  readonly cert: string | undefined;
  readonly certkey: string | undefined;
  readonly sslversion: string | undefined;
  /** May be empty for Active Directory, which reports its own base DN. */
  readonly baseDn: string;
  readonly userAttr: string;
  readonly domain: string | undefined;
  readonly bindDn: string | undefined;
  /** Password for `bindDn`. */
  readonly password: string | undefined;
  readonly caseSensitive: boolean;
  readonly filter: string | undefined;
  readonly userClasses: readonly string[];
  /** Maps user properties to LDAP attributes. */
  readonly attributes: ReadonlyMap<SyncedProperty, string>;
  readonly groupDn: string | undefined;
  readonly groupNameAttr: string | undefined;
  readonly groupFilter: string | undefined;
  readonly groupClasses: readonly string[];
}

/** User properties that sync_attributes can set. */
export const syncedProperties = [
  ...(['enable', 'expire', 'firstname', 'lastname', 'email', 'comment', 'keys'] as const),
] as const;
export type SyncedProperty = (typeof syncedProperties)[number];

const defaultPorts = { ldap: 389, 'ldap+starttls': 389, ldaps: 636 } as const;

/**
 * Throws RyokanError 'unsupported' if the realm is not of type ldap or ad, or 'failed' if its settings are
 * invalid.
 */
export function directorySettings(config: RealmConfig, password: string | undefined): DirectorySettings {
  const { realm, type, options } = config;
  if (type !== 'ldap' && type !== 'ad') {
    throw new RyokanError(
      'unsupported',
      msg`[access.notDirectory] realm '${realm}' is not a directory; only realms of type ldap and ad are`,
    );
  }
  const mode = modeOf(options);
  const servers = ['server1', 'server2'].flatMap((key) => options.get(key) ?? []);
  if (servers.length === 0)
    throw new RyokanError('failed', msg`[access.noServer] realm '${realm}' has no server; set server1`);
  const list = (key: string, defaultValue: string) => splitList(options.get(key) ?? defaultValue);
  const fingerprints = splitList(options.get('fingerprint')?.toUpperCase() ?? '');
  const isUndecided = mode !== 'ldap' && fingerprints.length === 0;
  const fallback = fallbackOf(options);
  return {
    realm,
    reach: realmReach(config),
    type,
    servers,
    port: Number(options.get('port') ?? defaultPorts[mode]),
    mode,
    verify: options.get('verify') !== '0' || fingerprints.length > 0,
    fingerprints,
    fallbacks: new Map(
      servers.flatMap((server) =>
        isUndecided && fallback && !isTlsRequired(options, server) ? [[server, fallback] as const] : [],
      ),
    ),
    capath: options.get('capath') ?? '/etc/ssl/certs',
    cert: options.get('cert'),
    certkey: options.get('certkey'),
    sslversion: options.get('sslversion'),
    baseDn: options.get('base_dn') ?? '',
    userAttr: options.get('user_attr') ?? (type === 'ad' ? 'sAMAccountName' : 'uid'),
    domain: options.get('domain'),
    bindDn: options.get('bind_dn'),
    password,
    caseSensitive: options.get('case-sensitive') !== '0',
    filter: options.get('filter'),
    userClasses: list('user_classes', 'inetorgperson, posixaccount, person, user'),
    attributes: readAttributes(realm, options.get('sync_attributes')),
    groupDn: options.get('group_dn'),
    groupNameAttr: options.get('group_name_attr'),
    groupFilter: options.get('group_filter'),
    groupClasses: list('group_classes', 'groupOfNames, group, univentionGroup, ipausergroup'),
  };
}

/** Returns the settings of a stored realm, including its bind password. Throws like `directorySettings`. */
export function storedSettings(store: ConfigStore, config: RealmConfig): DirectorySettings {
  return {
    ...directorySettings(config, realmSecret(store, config.realm, 'password')),
    onVerified: (server) => recordVerifiedServer(store, config.realm, server),
  };
}

/** The second one is the global catalog of Active Directory. */
const ldapsPorts: readonly string[] = ['636', '3269'];

function modeOf(options: ReadonlyMap<string, string>): DirectorySettings['mode'] {
  const mode = options.get('mode');
  if (mode === 'ldap' || mode === 'ldaps' || mode === 'ldap+starttls') return mode;
  const isLdaps = options.get('secure') === '1' || ldapsPorts.includes(options.get('port') ?? '');
  return isLdaps ? 'ldaps' : 'ldap+starttls';
}

/** Returns what the options mean in Proxmox VE, if that is less than they mean here. */
function fallbackOf(options: ReadonlyMap<string, string>): 'plain' | 'unverified' | undefined {
  if (!options.has('mode') && options.get('secure') !== '1') return 'plain';
  return options.has('verify') ? undefined : 'unverified';
}

/** Parses a sync_attributes value such as `email=mail,firstname=givenName`. */
export function readAttributes(realm: string, text = ''): ReadonlyMap<SyncedProperty, string> {
  const pairs = text
    .split(',')
    .filter((part) => part.trim() !== '')
    .map((part) => part.split('=').map((field) => field.trim()));
  const found = new Map<SyncedProperty, string>();
  for (const [property = '', attribute = ''] of pairs) {
    const known = syncedProperties.find((candidate) => candidate === property);
    if (!known || attribute === '') {
      throw new RyokanError(
        'failed',
        msg`[access.syncAttribute] realm '${realm}': sync_attributes cannot set '${property}', only ${syncedProperties.join(', ')}`,
      );
    }
    found.set(known, attribute);
  }
  return found;
}

/** Returns a server URL such as `ldaps://ldap.example:636`. */
export function serverUrl({ mode, port }: DirectorySettings, server: string): string {
  const host = urlHost(server);
  return `${mode === 'ldaps' ? 'ldaps' : 'ldap'}://${host}:${port}`;
}

/** Schemas of the datacenter options that consist of several values. */
import { allowLaterMembers } from '../later-members.ts';
import { PropertyString, propertyStringFields } from './property-string.ts';
import { Enum, Format, Type } from './types.ts';

const Optional = Type.Optional;
const tag = '[A-Za-z0-9_][A-Za-z0-9_\\-+.]*';
const color = '[0-9a-fA-F]{6}';
const limit = (description: string) =>
  Optional(Type.Number({ minimum: 0, description: `${description} (KiB/s; 0 for no limit).` }));

export const tagAccessFields = Type.Object({
  'user-allow': Optional(
    Enum(['none', 'list', 'existing', 'free'], {
      default: 'free',
      description: 'Tags that users may set on guests: none, those in the list, also existing tags, or any.',
    }),
  ),
  'user-allow-list': Optional(
    Type.String({
      pattern: `${tag}(?:;${tag})*`,
      description: 'Tags that users may set with `list` and `existing`.',
    }),
  ),
});

/** Datacenter options that apply to guests. */
export const guestOptionFields = {
  bwlimit: Optional(
    PropertyString(
      Type.Object({
        clone: limit('Copying disks for clones'),
        default: limit('Operations without a separate limit'),
        migration: limit('Migrating guests'),
        move: limit('Moving disks to another storage'),
        restore: limit('Restoring backups'),
      }),
      { description: 'Bandwidth limits.' },
    ),
  ),
  max_workers: Optional(
    Type.Integer({
      minimum: 1,
      description: 'Number of guests to shut down at the same time. Default: all.',
    }),
  ),
  'registered-tags': Optional(
    Type.String({
      pattern: `(?:${tag};)*${tag}`,
      description: 'Tags that only administrators of the datacenter (Sys.Modify on /) can set or remove.',
    }),
  ),
  'tag-style': Optional(
    PropertyString(
      Type.Object({
        'case-sensitive': Optional(Type.Boolean({ default: false, description: 'Tags are case-sensitive.' })),
        'color-map': Optional(
          Type.String({
            pattern: `${tag}:${color}(?::${color})?(?:;${tag}:${color}(?::${color})?)*`,
            description: 'Colors by tag: tag:background:text, hexadecimal.',
          }),
        ),
        ordering: Optional(
          Enum(['config', 'alphabetical'], { default: 'alphabetical', description: 'Order of tags.' }),
        ),
        shape: Optional(
          Enum(['full', 'circle', 'dense', 'none'], {
            default: 'circle',
            description: 'Display of tags in the tree.',
          }),
        ),
      }),
      { description: 'Display of tags.' },
    ),
  ),
  'url-reach': Optional(
    Enum(['any', 'network', 'public'], {
      default: 'network',
      description:
        'Addresses from which users without Sys.Modify on the node can let it download: any, all except the node itself and link-local addresses, or only public ones.',
    }),
  ),
  'user-tag-access': Optional(
    PropertyString(tagAccessFields, { description: 'Privileges for setting tags.' }),
  ),
};

const rule = (description: string) => Optional(Type.Boolean({ default: false, description }));

/** Rules for creating and changing API tokens. Existing tokens stay valid. */
export const tokenPolicyFields = Type.Object({
  'max-lifetime': Optional(
    Type.Integer({ minimum: 1, description: 'Maximum lifetime in seconds. Implies require-expiry.' }),
  ),
  'default-to-max-lifetime': rule('Give a new token without an expiration date the maximum lifetime.'),
  'require-expiry': rule('Require an expiration date.'),
  'disallow-expiry-extension': rule('Forbid postponing or removing the expiration date.'),
  'allow-extension-on-regenerate': rule('Allow a later expiration date together with a new secret.'),
  'require-privilege-separation': rule('Require privilege separation.'),
});

/** Settings of security keys (WebAuthn). */
export const webauthnFields = Type.Object({
  rp: Optional(Type.String({ description: 'Name of this installation, as keys and browsers show it.' })),
  id: Optional(
    Type.String({
      pattern: '[A-Za-z0-9](?:[A-Za-z0-9.\\-]*[A-Za-z0-9])?',
      description:
        'Domain that keys are bound to; default: the host name in the address of the Web UI. Keys must be added again when it changes.',
    }),
  ),
  origin: Optional(
    Type.String({
      pattern: 'https://[^\\s/,]+',
      description: 'Address of the Web UI, https://host:port; default: as it was called.',
    }),
  ),
  'allow-subdomains': Optional(
    Type.Boolean({ default: true, description: 'Also allow subdomains of the origin.' }),
  ),
});

/**
 * Location of the container template catalog. This is a Ryokan extension, because Proxmox VE has a built-in
 * catalog.
 */
export const templateCatalogFields = Type.Object({
  url: Type.String({
    defaultKey: true,
    pattern: 'https?://[^\\s,]+',
    maxLength: 2048,
    description: "Address of the index in the format of Proxmox VE's aplinfo.dat, plain or as .gz.",
  }),
  keyring: Optional(
    Type.String({
      pattern: '/[^\\s,]+',
      maxLength: 1024,
      description:
        'File on each node with the OpenPGP keys that sign the index (<url without .gz>.asc). Without it the index must come over https.',
    }),
  ),
});

const network = Optional(Format('CIDR', { description: 'Network whose address of the other node is used.' }));
const channel = Enum(['secure', 'insecure'], {
  default: 'secure',
  defaultKey: true,
  description: 'secure: encrypted; insecure: unencrypted, for private networks only.',
});
/** Ryokan extension. */
const maxAge = Optional(
  Type.Integer({
    minimum: 0,
    default: 60,
    description:
      'Maximum age in minutes of a copy from which high availability starts a guest after a node failure; 0 for no limit.',
  }),
);
export const replicationFields = Type.Object({ type: channel, network, 'max-age': maxAge });
const migrationFields = Type.Object({ type: channel, network });
const notifyPolicy = Optional(Enum(['always', 'never'], { description: 'When to send a notification.' }));
const percent = (preset: number) => Optional(Type.Number({ minimum: 0, maximum: 100, default: preset }));
const requiresAutoRebalance = { requires: 'ha-auto-rebalance' };

/**
 * Datacenter options for clustering, login and the UI. Options of features that are not implemented yet are
 * stored for later use.
 */
export const clusterOptionFields = {
  'consent-text': Optional(
    Type.String({ maxLength: 65536, description: 'Stored for other API clients; has no effect.' }),
  ),
  crs: Optional(
    PropertyString(
      Type.Object({
        ha: Optional(Enum(['basic', 'static', 'dynamic'], { default: 'basic' })),
        'ha-rebalance-on-start': Optional(Type.Boolean({ default: false })),
        'ha-auto-rebalance': Optional(Type.Boolean({ default: false })),
        'ha-auto-rebalance-hold-duration': Optional(
          Type.Number({ minimum: 0, default: 3, ...requiresAutoRebalance }),
        ),
        'ha-auto-rebalance-margin': { ...percent(10), ...requiresAutoRebalance },
        'ha-auto-rebalance-method': Optional(
          Enum(['bruteforce', 'topsis'], { default: 'bruteforce', ...requiresAutoRebalance }),
        ),
        'ha-auto-rebalance-threshold': { ...percent(30), ...requiresAutoRebalance },
      }),
      { description: 'Scheduling of HA guests on the nodes.' },
    ),
  ),
  fencing: Optional(Enum(['watchdog', 'hardware', 'both'], { default: 'watchdog' })),
  ha: Optional(
    PropertyString(
      Type.Object({
        shutdown_policy: Optional(
          Enum(['freeze', 'failover', 'conditional', 'migrate'], { default: 'conditional' }),
        ),
        'reset-deadline': Optional(
          Type.Integer({
            minimum: 9,
            maximum: 600,
            default: 60,
            description:
              'Seconds without contact with the cluster after which a node resets itself, if it cannot hold back the writes of an HA guest. A failover from that node waits as long.',
          }),
        ),
        'replica-wait': Optional(
          Type.Integer({
            minimum: 0,
            maximum: 86_400,
            default: 60,
            description:
              'Seconds for which a replicated guest waits for its failed node. A start from the replica loses the writes since the last replication.',
          }),
        ),
        'cold-start-wait': Optional(
          Type.Integer({
            minimum: 120,
            maximum: 86_400,
            default: 300,
            description:
              'Seconds for which a replicated guest waits for its node after an outage of the cluster.',
          }),
        ),
      }),
      { description: 'Handling of HA guests when their node is shut down.' },
    ),
  ),
  location: Optional(
    PropertyString(
      Type.Object({
        latitude: Type.Number({ minimum: -90, maximum: 90 }),
        longitude: Type.Number({ minimum: -180, maximum: 180 }),
        name: Optional(Type.String({ maxLength: 128 })),
      }),
      { description: 'Location of the datacenter.' },
    ),
  ),
  migration: Optional(
    PropertyString(migrationFields, {
      description: 'Migration settings.',
    }),
  ),
  migration_unsecure: Optional(Type.Boolean({ description: 'Has no effect; use migration.' })),
  notify: Optional(
    PropertyString(
      Type.Object({
        fencing: notifyPolicy,
        'package-updates': Optional(Enum(['auto', 'always', 'never'], { default: 'auto' })),
        replication: notifyPolicy,
        'target-fencing': Optional(Type.String()),
        'target-package-updates': Optional(Type.String()),
        'target-replication': Optional(Type.String()),
      }),
      { description: 'Notification settings.' },
    ),
  ),
  replication: Optional(
    PropertyString(replicationFields, {
      description: 'Replication settings.',
    }),
  ),
  'template-catalogue': Optional(
    PropertyString(templateCatalogFields, { description: 'Catalog of container templates.' }),
  ),
  'token-policy': Optional(PropertyString(tokenPolicyFields, { description: 'Rules for API tokens.' })),
  u2f: Optional(
    PropertyString(Type.Object({ appid: Optional(Type.String()), origin: Optional(Type.String()) }), {
      description: 'U2F settings. Replaced by WebAuthn.',
    }),
  ),
  webauthn: Optional(PropertyString(webauthnFields, { description: 'WebAuthn settings.' })),
};

for (const option of Object.values({ ...guestOptionFields, ...clusterOptionFields })) {
  const fields = propertyStringFields(option);
  if (fields) allowLaterMembers(fields);
}

/** Labels, groups and defaults of the datacenter options. Types and limits come from the API schema. */

import type { ParamsOf } from '@ryokan/api/method.ts';
import type { clusterOptionsSet } from '@ryokan/api/methods/cluster/cluster.ts';
import type { PlainKey } from '../../../i18n/index.ts';

export type OptionKey = Exclude<keyof ParamsOf<typeof clusterOptionsSet>, 'delete' | 'digest' | 'dry-run'>;

/** Text of each form field, by the member's name or, for an option with one value, the option's. */
export type Values = Readonly<Record<string, string>>;

export interface Member {
  readonly label: PlainKey;
  readonly help?: PlainKey;
  readonly choices?: Readonly<Record<string, PlainKey>>;
  /** Not translated. */
  readonly unit?: string;
  /** Example or default value. Not translated. */
  readonly placeholder?: string;
  readonly multiline?: true;
  /** A member that is not shown is not saved. */
  readonly shownIf?: (values: Values) => boolean;
}

export interface Option extends Member {
  /** What applies while the option is not set, unless the schema has a default. */
  readonly unset?: PlainKey;
  /** Members of a property string. Without them, the option is edited as one value. */
  readonly members?: Readonly<Record<string, Member>>;
}

const limit = (label: PlainKey): Member => ({ label, unit: 'KiB/s' });
const network: Member = { label: 'word.network', help: 'dc.networkHelp', placeholder: '10.0.2.0/24' };
const channel: Member = { label: 'dc.channel', choices: { secure: 'dc.secure', insecure: 'dc.insecure' } };
const balances = { shownIf: (values: Values) => values['ha-auto-rebalance'] === '1' };

const general = {
  description: { label: 'word.notes', multiline: true },
  http_proxy: { label: 'dc.proxy', help: 'dc.proxyHelp', placeholder: 'http://proxy.example.com:3128' },
  'template-catalogue': {
    label: 'dc.catalog',
    members: {
      url: { label: 'dc.catalogUrl', placeholder: 'https://example.com/aplinfo.dat.gz' },
      keyring: { label: 'dc.catalogKeyring', help: 'dc.catalogKeyringHelp' },
    },
  },
  notify: {
    label: 'dc.notify',
    unset: 'dc.notifyOn',
    members: {
      'package-updates': {
        label: 'dc.notifyUpdates',
        choices: { auto: 'dc.notifyOn', always: 'dc.notifyAlways', never: 'dc.notifyNever' },
      },
    },
  },
} satisfies Options;

const guests = {
  keyboard: { label: 'dc.keyboard', help: 'dc.keyboardHelp' },
  'next-id': {
    label: 'dc.nextId',
    unset: 'dc.nextIdUnset',
    members: {
      lower: { label: 'dc.nextIdLower', placeholder: '100' },
      upper: { label: 'dc.nextIdUpper', help: 'dc.nextIdUpperHelp' },
      unique: { label: 'dc.nextIdUnique' },
      enforce: { label: 'dc.nextIdEnforce', help: 'dc.nextIdEnforceHelp' },
    },
  },
  'trash-days': { label: 'dc.trashDays', help: 'dc.trashDaysHelp', unset: 'dc.trashDaysUnset' },
  mac_prefix: { label: 'dc.macPrefix', help: 'dc.macPrefixHelp', unset: 'dc.macPrefixUnset' },
  max_workers: { label: 'dc.workers', help: 'dc.workersHelp', unset: 'dc.unlimited' },
  bwlimit: {
    label: 'dc.bandwidth',
    help: 'dc.bandwidthHelp',
    unset: 'dc.unlimited',
    members: {
      default: limit('dc.bandwidthDefault'),
      migration: limit('dc.migration'),
      restore: limit('dc.bandwidthRestore'),
      clone: limit('dc.bandwidthClone'),
      move: limit('dc.bandwidthMove'),
    },
  },
} satisfies Options;

const cluster = {
  migration: { label: 'dc.migration', unset: 'dc.secure', members: { type: channel, network } },
  replication: {
    label: 'tab.replication',
    unset: 'dc.replicationUnset',
    members: {
      network,
      'max-age': { label: 'dc.maxAge', help: 'dc.maxAgeHelp', unit: 'min' },
      type: { ...channel, help: 'dc.noEffect', shownIf: ({ type }) => type === 'insecure' },
    },
  },
  ha: {
    label: 'dc.ha',
    help: 'dc.haHelp',
    unset: 'dc.haConditional',
    members: {
      shutdown_policy: {
        label: 'dc.haPolicy',
        choices: {
          conditional: 'dc.haConditional',
          migrate: 'dc.haMigrate',
          failover: 'dc.haFailover',
          freeze: 'dc.haFreeze',
        },
      },
      'reset-deadline': { label: 'dc.haResetDeadline', unit: 's' },
      'replica-wait': { label: 'dc.haReplicaWait', unit: 's' },
      'cold-start-wait': { label: 'dc.haColdStartWait', unit: 's' },
    },
  },
  crs: {
    label: 'dc.crs',
    unset: 'dc.crsBasic',
    members: {
      ha: {
        label: 'dc.crsLoad',
        choices: { basic: 'dc.crsBasic', static: 'dc.crsStatic', dynamic: 'dc.crsDynamic' },
      },
      'ha-rebalance-on-start': { label: 'dc.crsOnStart' },
      'ha-auto-rebalance': { label: 'dc.crsAuto' },
      'ha-auto-rebalance-threshold': { label: 'dc.crsThreshold', unit: '%', ...balances },
      'ha-auto-rebalance-margin': { label: 'dc.crsMargin', unit: '%', ...balances },
      'ha-auto-rebalance-hold-duration': { label: 'dc.crsHold', ...balances },
      'ha-auto-rebalance-method': { label: 'dc.crsMethod', ...balances },
    },
  },
} satisfies Options;

const security = {
  'token-policy': {
    label: 'dc.tokens',
    help: 'dc.tokensHelp',
    unset: 'dc.unrestricted',
    members: {
      'max-lifetime': { label: 'dc.tokenLifetime', help: 'dc.tokenLifetimeHelp', unit: 's' },
      'default-to-max-lifetime': { label: 'dc.tokenDefaultLifetime' },
      'require-expiry': { label: 'dc.tokenExpiry' },
      'disallow-expiry-extension': { label: 'dc.tokenNoExtension' },
      'allow-extension-on-regenerate': { label: 'dc.tokenRegenerate' },
      'require-privilege-separation': { label: 'dc.tokenSeparation' },
    },
  },
  webauthn: {
    label: 'dc.webauthn',
    unset: 'dc.webauthnUnset',
    members: {
      rp: { label: 'dc.webauthnName' },
      id: { label: 'word.domain', placeholder: 'example.com' },
      origin: { label: 'dc.webauthnOrigin', placeholder: 'https://pve.example.com:8006' },
      'allow-subdomains': { label: 'dc.webauthnSubdomains' },
    },
  },
  hsts: { label: 'dc.hsts', help: 'dc.hstsHelp', unit: 's' },
  'url-reach': {
    label: 'dc.reach',
    help: 'dc.reachHelp',
    choices: { any: 'dc.reachAny', network: 'dc.reachNetwork', public: 'dc.reachPublic' },
  },
  'user-tag-access': {
    label: 'dc.userTags',
    unset: 'dc.userTagsFree',
    members: {
      'user-allow': {
        label: 'dc.userTagsAllowed',
        choices: {
          free: 'dc.userTagsFree',
          existing: 'dc.userTagsExisting',
          list: 'dc.userTagsListed',
          none: 'dc.userTagsNone',
        },
      },
      'user-allow-list': {
        label: 'dc.userTagsList',
        help: 'dc.tagListHelp',
        shownIf: (values) => ['list', 'existing'].includes(values['user-allow'] ?? ''),
      },
    },
  },
  'registered-tags': { label: 'dc.registeredTags', help: 'dc.tagListHelp' },
} satisfies Options;

/** Options that Ryokan stores for clients of the API, but does not act on. */
const stored = {
  language: { label: 'dc.language' },
  console: { label: 'dc.console' },
  'consent-text': { label: 'dc.consent', multiline: true },
  'tag-style': { label: 'dc.tagStyle', placeholder: 'shape=full,ordering=config' },
  email_from: { label: 'dc.emailFrom' },
  location: { label: 'dc.location', placeholder: 'latitude=35.68,longitude=139.77,name=Tokyo' },
  fencing: { label: 'dc.fencing' },
  migration_unsecure: { label: 'dc.migrationUnsecure' },
  u2f: { label: 'dc.u2f', placeholder: 'appid=https://pve.example.com:8006' },
} satisfies Options;

type Options = Readonly<Partial<Record<OptionKey, Option>>>;

/** The type makes an option that is added to the API, but not here, a compile error. */
export const options: Readonly<Record<OptionKey, Option>> = {
  ...general,
  ...guests,
  ...cluster,
  ...security,
  ...stored,
};

const keysOf = (group: Options) => Object.keys(group) as OptionKey[];

export const storedOnly = keysOf(stored);

export const optionGroups: readonly { readonly title: PlainKey; readonly keys: readonly OptionKey[] }[] = [
  { title: 'word.general', keys: keysOf(general) },
  { title: 'tab.guests', keys: keysOf(guests) },
  { title: 'tab.cluster', keys: keysOf(cluster) },
  { title: 'dc.groupSecurity', keys: keysOf(security) },
  { title: 'dc.groupStored', keys: storedOnly },
];

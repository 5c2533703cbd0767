/**
 * Splits the dictionaries into parts. `base` is loaded at startup, and each other part is loaded with the
 * first page that needs it (see scripts/text-loading.ts). This keeps the login page from waiting for the strings of every dialog.
 */
import type { Language } from '../util/preferences.ts';
import type { account } from './en/account.ts';
import type { apiDocs } from './en/api-docs.ts';
import type { assistant } from './en/assistant.ts';
import type { ceph } from './en/ceph.ts';
import type { certificates } from './en/certificates.ts';
import type { classes } from './en/classes.ts';
import type { cluster } from './en/cluster.ts';
import type { datacenterOptions } from './en/datacenter-options.ts';
import type { haRules } from './en/ha-rules.ts';
import type { health } from './en/health.ts';
import type { hostNetwork } from './en/host-network.ts';
import type { logs } from './en/logs.ts';
import type { metrics } from './en/metrics.ts';
import type { notifications } from './en/notifications.ts';
import type { palette } from './en/palette.ts';
import type { quotas } from './en/quotas.ts';
import type { realms } from './en/realms.ts';
import type { rights } from './en/rights.ts';
import type { san } from './en/san.ts';
import type { sdn } from './en/sdn.ts';
import type { sites } from './en/sites.ts';
import type { standby } from './en/standby.ts';
import type { storages } from './en/storages.ts';
import type { system } from './en/system.ts';
import type { updates } from './en/updates.ts';
import type { en } from './en.ts';
import type { enGuests } from './en-guests.ts';

export type Dictionary = typeof en &
  typeof enGuests &
  typeof apiDocs &
  typeof rights &
  typeof palette &
  typeof quotas &
  typeof classes &
  typeof assistant &
  typeof san &
  typeof sdn &
  typeof standby &
  typeof logs &
  typeof realms &
  typeof metrics &
  typeof ceph &
  typeof certificates &
  typeof notifications &
  typeof account &
  typeof cluster &
  typeof health &
  typeof storages &
  typeof system &
  typeof datacenterOptions &
  typeof updates &
  typeof hostNetwork &
  typeof sites &
  typeof haRules;
export const allParts = [
  'base',
  'guests',
  'apiDocs',
  'rights',
  'palette',
  'quotas',
  'classes',
  'assistant',
  'san',
  'sdn',
  'standby',
  'logs',
  'realms',
  'metrics',
  'ceph',
  'certificates',
  'notifications',
  'account',
  'cluster',
  'health',
  'storages',
  'system',
  'options',
  'updates',
  'hostNetwork',
] as const;
export type Part = (typeof allParts)[number];

type Texts = Readonly<Record<string, string>>;

const loaders: Readonly<Record<Language, Readonly<Record<Part, () => Promise<Texts>>>>> = {
  en: {
    base: async () => (await import('./en.ts')).en,
    guests: async () => (await import('./en-guests.ts')).enGuests,
    apiDocs: async () => (await import('./en/api-docs.ts')).apiDocs,
    rights: async () => (await import('./en/rights.ts')).rights,
    palette: async () => (await import('./en/palette.ts')).palette,
    quotas: async () => (await import('./en/quotas.ts')).quotas,
    classes: async () => (await import('./en/classes.ts')).classes,
    assistant: async () => (await import('./en/assistant.ts')).assistant,
    san: async () => (await import('./en/san.ts')).san,
    sdn: async () => (await import('./en/sdn.ts')).sdn,
    standby: async () => (await import('./en/standby.ts')).standby,
    logs: async () => (await import('./en/logs.ts')).logs,
    realms: async () => (await import('./en/realms.ts')).realms,
    metrics: async () => (await import('./en/metrics.ts')).metrics,
    ceph: async () => (await import('./en/ceph.ts')).ceph,
    certificates: async () => (await import('./en/certificates.ts')).certificates,
    updates: async () => (await import('./en/updates.ts')).updates,
    notifications: async () => (await import('./en/notifications.ts')).notifications,
    health: async () => (await import('./en/health.ts')).health,
    account: async () => (await import('./en/account.ts')).account,
    cluster: async () => ({
      ...(await import('./en/cluster.ts')).cluster,
      ...(await import('./en/ha-rules.ts')).haRules,
      ...(await import('./en/sites.ts')).sites,
    }),
    hostNetwork: async () => (await import('./en/host-network.ts')).hostNetwork,
    storages: async () => (await import('./en/storages.ts')).storages,
    system: async () => (await import('./en/system.ts')).system,
    options: async () => (await import('./en/datacenter-options.ts')).datacenterOptions,
  },
  ja: {
    base: async () => (await import('./ja.ts')).ja,
    guests: async () => (await import('./ja-guests.ts')).jaGuests,
    apiDocs: async () => (await import('./ja/api-docs.ts')).apiDocs,
    rights: async () => (await import('./ja/rights.ts')).rights,
    palette: async () => (await import('./ja/palette.ts')).palette,
    quotas: async () => (await import('./ja/quotas.ts')).quotas,
    classes: async () => (await import('./ja/classes.ts')).classes,
    assistant: async () => (await import('./ja/assistant.ts')).assistant,
    san: async () => (await import('./ja/san.ts')).san,
    sdn: async () => (await import('./ja/sdn.ts')).sdn,
    standby: async () => (await import('./ja/standby.ts')).standby,
    logs: async () => (await import('./ja/logs.ts')).logs,
    realms: async () => (await import('./ja/realms.ts')).realms,
    metrics: async () => (await import('./ja/metrics.ts')).metrics,
    ceph: async () => (await import('./ja/ceph.ts')).ceph,
    certificates: async () => (await import('./ja/certificates.ts')).certificates,
    updates: async () => (await import('./ja/updates.ts')).updates,
    notifications: async () => (await import('./ja/notifications.ts')).notifications,
    health: async () => (await import('./ja/health.ts')).health,
    account: async () => (await import('./ja/account.ts')).account,
    cluster: async () => ({
      ...(await import('./ja/cluster.ts')).cluster,
      ...(await import('./ja/ha-rules.ts')).haRules,
      ...(await import('./ja/sites.ts')).sites,
    }),
    hostNetwork: async () => (await import('./ja/host-network.ts')).hostNetwork,
    storages: async () => (await import('./ja/storages.ts')).storages,
    system: async () => (await import('./ja/system.ts')).system,
    options: async () => (await import('./ja/datacenter-options.ts')).datacenterOptions,
  },
};

export function loadPart(language: Language, part: Part): Promise<Texts> {
  return loaders[language][part]();
}

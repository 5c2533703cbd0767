/** Transfers the realms of a joining node. A secret is transferred only together with its realm. */
import { msg, type Text } from '@ryokan/api/text.ts';
import { catalog } from '../../../config-store/catalog/catalog.ts';
import {
  formatSections,
  parseSections,
  type Section,
  sectionValue,
  withValues,
} from '../../../config-store/documents/section-document.ts';
import type { Documents, PlanParts } from '../plan-parts.ts';

type Sides = Pick<PlanParts, 'own' | 'cluster'>;

const path = catalog.realms.path();
/** The options that determine who the users of a realm are. */
const directoryKeys = ['base_dn', 'domain', 'issuer-url'];

const realmsOf = (store: Documents): Section[] => parseSections(store.get(path)?.text ?? '');
const directoryOf = (realm: Section): string =>
  [realm.type, ...directoryKeys.map((key) => sectionValue(realm, key))]
    .join('|')
    .toLowerCase()
    .replace(/\s/g, '');

/** Returns the realms for the checks of an applicant. Other options are omitted, because they can hold secrets. */
export function realmsPreview(store: Documents): { path: string; text: string } {
  const realms = realmsOf(store).map((realm) => ({
    ...realm,
    lines: realm.lines.filter(([key]) => directoryKeys.includes(key)),
  }));
  return { path, text: formatSections(realms) };
}

/** Returns the node's realms that the cluster lacks. Every cluster has pam and pve, even without a section. */
export function broughtRealms({ own, cluster }: Sides): Section[] {
  const known = ['pam', 'pve', ...realmsOf(cluster).map(({ id }) => id)];
  return realmsOf(own).filter(({ id }) => !known.includes(id));
}

/** Returns the names that refer to different directories on the node and in the cluster. */
export const conflictingRealms = ({ own, cluster }: Sides): string[] =>
  realmsOf(own)
    .filter((realm) =>
      realmsOf(cluster).some((other) => other.id === realm.id && directoryOf(other) !== directoryOf(realm)),
    )
    .map(({ id }) => id);

export function mergeRealms(sides: Sides): [path: string, text: string | null][] {
  const { own, cluster } = sides;
  // The default realm of the login page is an option of the cluster.
  const added = broughtRealms(sides).map((realm) => withValues(realm, { default: undefined }));
  if (added.length === 0) return [];
  const secrets = added.flatMap(({ id }) => [catalog.realmPassword.path(id), catalog.realmKey.path(id)]);
  return [
    [path, formatSections([...realmsOf(cluster), ...added], cluster.get(path)?.text)],
    // A secret that is left over in the cluster must not be sent to the server of the new realm.
    ...secrets.map((secret): [string, string | null] => [secret, own.get(secret)?.text ?? null]),
  ];
}

export function realmNotes(sides: Sides): Text[] {
  return realmsOf(sides.own).flatMap(({ id, lines }) => {
    if (broughtRealms(sides).some((realm) => realm.id === id))
      return msg`[join.realmAdded] Realm '${id}' is added with its credentials, unless the cluster has one of that name. Its users can then log in to the cluster`;
    if (conflictingRealms(sides).includes(id))
      return msg`[join.realmDiffers] Realm '${id}' uses another directory in the cluster: the realm of this node, its users and their permissions are not transferred`;
    if (lines.every(([key]) => key === 'comment')) return [];
    return msg`[join.realmKept] Realm '${id}' exists in both: the cluster's settings, credentials and sync jobs apply`;
  });
}

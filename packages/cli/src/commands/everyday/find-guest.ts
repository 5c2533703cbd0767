/** Resolves the name or VMID that a user has typed to a guest of the cluster. */
import { nearest } from '@ryokan/api/nearest.ts';
import { ApiError } from '../../errors.ts';
import { printable } from '../../output/width.ts';
import type { Session } from '../../session.ts';

/** A guest's row in `/cluster/resources`. */
export type GuestRow = {
  readonly type: 'qemu' | 'lxc';
  readonly vmid: number;
  readonly node: string;
  readonly name?: string;
  readonly 'display-name'?: string;
  readonly pool?: string;
  readonly status?: string;
  readonly template?: 0 | 1;
  readonly stack?: 0 | 1;
  readonly lock?: string;
  readonly standby?: 'copy' | 'original';
  readonly 'ha-frozen'?: 0 | 1;
  readonly service?: string;
  readonly warning?: string;
  readonly uid?: string;
  readonly maxcpu?: number;
  readonly maxmem?: number;
  readonly maxdisk?: number;
};

export async function listGuests({ api }: Session): Promise<GuestRow[]> {
  const { data } = await api.call('GET', '/cluster/resources', { type: 'vm' });
  return (data as GuestRow[]).sort((a, b) => a.vmid - b.vmid);
}

export const guestPath = ({ node, type, vmid }: GuestRow): string =>
  `/nodes/${encodeURIComponent(node)}/${type}/${vmid}`;

/** Returns a label such as `VM 100 (web)`. */
export const guestLabel = ({ type, vmid, name }: Pick<GuestRow, 'type' | 'vmid' | 'name'>): string =>
  `${type === 'lxc' ? 'CT' : 'VM'} ${vmid}${name ? ` (${printable(name)})` : ''}`;

/** Host names are case-insensitive, and a Japanese input method may produce full-width letters and digits. */
export const foldName = (name: string): string => name.normalize('NFKC').toLowerCase();

/** A VMID takes precedence over a numeric name, so that every guest can be addressed without ambiguity. */
export function matchingGuests(guests: readonly GuestRow[], typed: string): GuestRow[] {
  const wanted = foldName(typed);
  const byVmid = guests.filter(({ vmid }) => String(vmid) === wanted);
  if (byVmid.length > 0) return byVmid;
  return guests.filter((guest) =>
    [guest.name, guest['display-name']].some((name) => name !== undefined && foldName(name) === wanted),
  );
}

/** Returns true if users may have been given the guest, through an ACL entry or a pool other than `ownPool`. */
async function isDelegated({ api }: Session, { vmid, pool }: GuestRow, ownPool?: string): Promise<boolean> {
  if (pool !== undefined && pool !== ownPool) return true;
  const { data } = await api.call('GET', '/access/acl', {});
  return Array.isArray(data) && data.some(({ path }: { path?: string }) => path === `/vms/${vmid}`);
}

/** Returns the guests that `typed` can mean. A user who names a guest must not redirect a command that means another. */
async function candidates(
  session: Session,
  guests: readonly GuestRow[],
  typed: string,
  withTemplates: boolean,
): Promise<GuestRow[]> {
  const all = matchingGuests(guests, typed);
  const others = all.filter(({ template }) => !template);
  const [first] = all;
  // The number may be the VMID of a guest that was removed.
  const isNumericName = first && /^\d+$/.test(foldName(typed)) && String(first.vmid) !== foldName(typed);
  if (isNumericName && all.length === 1 && (await isDelegated(session, first))) return [];
  // An image often has the name of the guest that it was saved from. It matters only to commands that accept templates.
  const image = all.find(({ template }) => template);
  const [guest] = others;
  if (withTemplates || !image || !guest) return all;
  const isSamePool = all.every(({ pool }) => pool === image.pool);
  return (await isDelegated(session, guest, isSamePool ? image.pool : undefined)) ? all : others;
}

/** Returns the only guest that matches. Throws with the candidates if there are several, or none. */
async function selectGuest(
  session: Session,
  guests: readonly GuestRow[],
  typed: string,
  { withTemplates = false } = {},
): Promise<GuestRow> {
  const matches = await candidates(session, guests, typed, withTemplates);
  const [guest, other] = matches;
  if (guest && !other) return guest;
  if (guest) {
    const lines = matches.map(
      (match) => `  ${guestLabel(match)} on ${match.node}, ${match.template ? 'template' : match.status}`,
    );
    throw new ApiError(
      400,
      `${matches.length} guests are named '${printable(typed)}', so nothing was done. Use the VMID of one:\n${lines.join('\n')}`,
    );
  }
  const hints = nearest(typed, [...new Set(guests.flatMap(({ name }) => name ?? []))]).filter(
    (name) => name !== typed,
  );
  const hint =
    hints.length > 0
      ? `Did you mean ${hints.map((name) => `'${printable(name)}'`).join(' or ')}?`
      : "'ryokan list' shows all guests";
  throw new ApiError(404, `no guest has the name or VMID '${printable(typed)}'. ${hint}`);
}

export const findGuest = async (session: Session, typed: string): Promise<GuestRow> =>
  selectGuest(session, await listGuests(session), typed);

/** Resolves all names before it returns, so that one wrong name stops a command before it has acted on any guest. */
export async function findGuests(
  session: Session,
  typed: readonly string[],
  options: { withTemplates?: boolean } = {},
): Promise<GuestRow[]> {
  const guests = await listGuests(session);
  return [...new Set(await Promise.all(typed.map((name) => selectGuest(session, guests, name, options))))];
}

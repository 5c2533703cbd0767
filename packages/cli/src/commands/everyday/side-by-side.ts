/** Lets the tasks of several guests run at the same time, and reports them one after another. */
import { exitCode } from '../../errors.ts';
import type { Session } from '../../session.ts';
import { type GuestRow, guestPath } from './find-guest.ts';
import { forEachGuest } from './guest-command.ts';

/** Waits for a task that has been started, and returns its exit code. */
export type Finish = () => Promise<number>;

/**
 * Like `forEachGuest`, but sends the requests for a group of guests before it waits for any. Guests that are named one
 * after another form a group if they have the same start order, because others may depend on each other.
 */
export async function forGuestsSideBySide(
  session: Session,
  guests: readonly GuestRow[],
  begin: (guest: GuestRow) => Promise<Finish>,
): Promise<number> {
  const steps: { readonly guest: GuestRow; readonly run: Finish }[] = [];
  for (const group of await groupsOf(session, guests)) {
    const finishes: (Finish | undefined)[] = [];
    const request = (guest: GuestRow, index: number) => async () => {
      finishes[index] = await begin(guest);
      return exitCode.ok;
    };
    if (group.length === 1)
      steps.push(...group.map((guest) => ({ guest, run: async () => (await begin(guest))() })));
    else
      steps.push(
        ...group.map((guest, index) => ({ guest, run: request(guest, index) })),
        ...group.map((guest, index) => ({ guest, run: async () => finishes[index]?.() ?? exitCode.ok })),
      );
  }
  const order = steps.map(({ guest }) => guest);
  return forEachGuest(session, order, async () => steps.shift()?.run() ?? exitCode.ok);
}

async function groupsOf(session: Session, guests: readonly GuestRow[]): Promise<GuestRow[][]> {
  const groups: GuestRow[][] = [];
  let previous: string | undefined;
  for (const guest of guests) {
    const order = guests.length > 1 ? await startOrderOf(session, guest) : undefined;
    if (order === undefined || order !== previous) groups.push([]);
    groups.at(-1)?.push(guest);
    previous = order;
  }
  return groups;
}

/**
 * Returns an empty string for a guest without an order, and undefined for one that must be handled alone. The next guest
 * may rely on a hook script, or on an application, whose start waits until it listens.
 */
async function startOrderOf({ api }: Session, guest: GuestRow): Promise<string | undefined> {
  // The action on the guest reports why it cannot be read.
  const response = await api.call('GET', `${guestPath(guest)}/config`, {}).catch(() => undefined);
  const config = response?.data as Readonly<Record<string, unknown>> | undefined;
  if (!config || 'hookscript' in config || 'oci-config' in config) return undefined;
  return /(?:^|,)(?:order=)?(\d+)/.exec(String(config.startup))?.[1] ?? '';
}

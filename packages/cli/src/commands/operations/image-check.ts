/** `ryokan image check`. */
import { messageOf } from '@ryokan/api/errors.ts';
import type { ResultOf } from '@ryokan/api/method.ts';
import type { imageCheck } from '@ryokan/api/methods/storage/registries.ts';
import { ApiError, exitCode } from '../../errors.ts';
import { type LocalCommand, singleParam } from '../../local-command.ts';
import type { Session } from '../../session.ts';
import { findGuest, type GuestRow, guestLabel, guestPath, listGuests } from '../everyday/find-guest.ts';
import { printRows } from '../template-commands.ts';

/** Returns the option that names the guest's image and its version, or undefined if that is not from a registry. */
async function imageOf({ api }: Session, guest: GuestRow): Promise<string | undefined> {
  const { data } = await api.call('GET', `${guestPath(guest)}/config`, {});
  const source = String((data as Record<string, unknown>)['oci-image'] ?? '');
  return /^(?:reference=)?[^=,]+(?:,|$)|,reference=/.test(source)
    ? source.replace(/,check=\w+/, '')
    : undefined;
}

export const imageCheckCommand: LocalCommand = {
  spec: {
    words: 'ryokan image check',
    args: ['guest'],
    params: { guest: { type: 'string' } },
    required: [],
    implied: [],
  },
  inherits: { method: 'lxc.checkImage', except: ['node', 'vmid'] },
  description:
    "Asks the registries whether they have newer images for applications. 'ryokan update-image' installs one.",
  paramHelp: { guest: { description: 'Name or VMID of an application.', default: 'all applications' } },
  plain: true,
  async run(session, parsed) {
    const typed = singleParam(parsed, 'guest');
    const guests = typed
      ? [await findGuest(session, typed)]
      : (await listGuests(session)).filter(({ type, template }) => type === 'lxc' && !template);
    const rows: Record<string, unknown>[] = [];
    const results = new Map<string, ResultOf<typeof imageCheck>>();
    let hasFailed = false;
    for (const guest of guests) {
      try {
        const image = typed ? '' : await imageOf(session, guest);
        if (image === undefined) continue;
        const path = guestPath({ ...guest, type: 'lxc' });
        if (!results.has(image)) {
          const { data } = await session.api.call('GET', `${path}/image-check`, {});
          results.set(image, data as ResultOf<typeof imageCheck>);
        }
        rows.push({ vmid: guest.vmid, name: guest.name, ...results.get(image) });
      } catch (error) {
        if (typed || !(error instanceof ApiError)) throw error;
        // A guest that was removed after the list was read needs no check.
        if (!(await listGuests(session)).some(({ vmid }) => vmid === guest.vmid)) continue;
        session.system.err(`${guestLabel(guest)}: ${messageOf(error)}\n`);
        hasFailed = true;
      }
    }
    await printRows(session, rows, ['VMID', 'NAME', 'IMAGE', 'STATUS'], (row) => [
      String(row.vmid),
      String(row.name ?? ''),
      String(row.reference),
      row.newer ? 'newer image available' : 'up to date',
    ]);
    return hasFailed ? exitCode.refused : exitCode.ok;
  },
};

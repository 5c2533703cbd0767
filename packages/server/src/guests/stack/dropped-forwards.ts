/**
 * Lets a rollback restore the forwards that later changes of a stack have removed. The node keeps this list, because the
 * guest is stopped during a rollback, and because its users must not choose which ports a rollback opens.
 */
import { formatPortSpan } from '@ryokan/api/display/port-span.ts';
import { textOf } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { catalog } from '../../config-store/catalog/catalog.ts';
import type { TaskContext } from '../../tasks/task.ts';
import type { GuestServices } from '../core/guest-services.ts';
import { identityOf } from '../core/identity.ts';
import { loadGuest } from '../guest.ts';
import { addPortForward, type PortForward, storedPortForwards } from '../network/port-forwards.ts';
import { isStack } from './commands.ts';

const documents = catalog.portForwards;
type Dropped = NonNullable<NonNullable<ReturnType<typeof documents.read>>['dropped']>;

const editDropped = (
  { store }: GuestServices,
  vmid: number,
  author: string,
  edit: (dropped: Dropped) => Dropped,
) =>
  documents.update(
    store,
    [vmid],
    (stored) => {
      const [forwards, dropped] = [stored?.forwards ?? [], edit(stored?.dropped ?? [])];
      return forwards.length + dropped.length > 0 ? { ...stored, forwards, dropped } : null;
    },
    { author },
  );

/** Call this before the forward is removed. Also forgets the entries that no snapshot needs any more. */
export async function rememberDroppedForward(
  services: GuestServices,
  { vmid, ...forward }: PortForward,
  author: string,
): Promise<void> {
  const snapshots = Object.values(loadGuest(services, vmid).config.snapshots);
  const oldest = Math.min(...snapshots.map(({ snaptime }) => Number(snaptime ?? 0)));
  const entry = { ...forward, droppedAt: Math.floor(Date.now() / 1000) };
  await editDropped(services, vmid, author, (dropped) =>
    [...dropped, entry].filter(({ droppedAt }) => droppedAt >= oldest),
  );
}

/** Call this after a rollback. A forward that fails is only a warning, because the rollback has succeeded. */
export async function restoreDroppedForwards(
  services: GuestServices,
  vmid: number,
  snapshot: string,
  task: TaskContext,
): Promise<void> {
  const { properties, snapshots } = loadGuest(services, vmid).config;
  if (!isStack(properties)) return;
  const { uid } = identityOf(properties);
  const isDue = (entry: Dropped[number]) =>
    entry.droppedAt >= Number(snapshots[snapshot]?.snaptime) && (entry.uid ?? uid) === uid;
  const stored = documents.inspect(services.store.get(documents.path(vmid))?.text ?? '').value;
  const due = stored?.dropped?.filter(isDue) ?? [];
  if (due.length === 0) return;
  for (const { droppedAt: _droppedAt, follows = false, ...forward } of due) {
    const { guestPort, count } = forward;
    const proto = forward.proto === 'udp' ? 'udp' : 'tcp';
    const present = storedPortForwards(services.store, vmid);
    if (present.some((other) => other.guestPort === guestPort && other.proto === proto)) continue;
    const label = `${formatPortSpan({ port: guestPort, count })}/${proto}`;
    await addPortForward(services, { ...forward, vmid, proto, follows }, task.user).then(
      (port) =>
        task.log(
          msg`[stack.forwarded] port ${formatPortSpan({ port, count })} of the node leads to ${label}`,
        ),
      (error: unknown) =>
        task.warn(
          msg`[stack.forwardNotRestored] Port ${label} is not forwarded again: ${textOf(error)}. Run 'ryokan apply ${vmid} --forward' once the stack is running.`,
        ),
    );
  }
  // A forward that the user removes from now on must not return.
  await editDropped(services, vmid, task.user, (dropped) => dropped.filter((entry) => !isDue(entry)));
}

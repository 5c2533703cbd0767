/** `ryokan logs` and `ryokan update-image`, for application containers and stacks. */

import { resolve } from 'node:path';
import { isTemplateName } from '@ryokan/api/schema/images/template-name.ts';
import type { ParsedArguments } from '../../arguments.ts';
import { ApiError, exitCode, UsageError } from '../../errors.ts';
import { type LocalCommand, singleParam } from '../../local-command.ts';
import type { Session } from '../../session.ts';
import { applyToStack } from '../stacks/apply.ts';
import { printStackLogs, serviceHelp, serviceOf, serviceParam } from '../stacks/services.ts';
import { findGuest, type GuestRow, guestLabel, guestPath } from './find-guest.ts';
import { apiParams, guestSpec, note, runTask } from './guest-command.ts';

const followIntervalMs = 500;
/** With --follow, the node may be unreachable for this many polls, as during a restart of its daemon. */
const maxFailedPolls = 240;

const guestHelp = {
  guest: { description: 'Name or VMID of an application container or a stack, on any node.' },
};

async function findContainer(session: Session, parsed: ParsedArguments, command: string): Promise<GuestRow> {
  const guest = await findGuest(session, singleParam(parsed, 'guest') ?? '');
  if (guest.type === 'lxc' || guest.stack) return guest;
  throw new UsageError(`${guestLabel(guest)} is not an application container`, command);
}

/** Prints a part of the log. Returns the position after it. */
async function printOutput(
  session: Session,
  guest: GuestRow,
  query: Record<string, string>,
): Promise<string> {
  const { data } = await session.api.call('GET', `${guestPath(guest)}/output`, query);
  const { text, cursor } = data as { text: string; cursor: string };
  if (text !== '') session.system.out(text);
  return cursor;
}

async function follow(session: Session, first: GuestRow, position: string): Promise<never> {
  let [guest, cursor, failures] = [first, position, 0];
  for (;;) {
    try {
      // The container may have moved to another node.
      if (failures > 0) guest = await findGuest(session, String(guest.vmid));
      const next = await printOutput(session, guest, { cursor });
      if (next === cursor) await session.system.sleep(followIntervalMs);
      [cursor, failures] = [next, 0];
    } catch (error) {
      if ((error instanceof ApiError && error.status < 500) || ++failures > maxFailedPolls) throw error;
      await session.system.sleep(followIntervalMs);
    }
  }
}

const logsSpec = guestSpec('logs', 'one', {
  follow: { type: 'boolean' },
  lines: { type: 'integer' },
  all: { type: 'boolean' },
  ...serviceParam,
});

const logs: LocalCommand = {
  spec: { ...logsSpec, args: ['guest', 'service'] },
  description:
    "Shows what an application or the services of a stack have printed. 'log' shows the node's log.",
  paramHelp: {
    ...guestHelp,
    ...serviceHelp,
    follow: { description: 'Keep printing new output, also across restarts. Stop it with Ctrl-C.' },
    lines: { description: 'Number of lines to show.', default: '100' },
    all: { description: 'Show the whole log.' },
  },
  async run(session, parsed) {
    const guest = await findContainer(session, parsed, logsSpec.words);
    if (serviceOf(guest, parsed, logsSpec.words) || guest.stack)
      return printStackLogs(session, guest, parsed);
    const showsAll = singleParam(parsed, 'all') === '1';
    const lines = singleParam(parsed, 'lines') ?? '100';
    let cursor = await printOutput(session, guest, showsAll ? { cursor: '0:0' } : { lines });
    // The log has at most 4 MiB, in parts of 512 KiB. A program that keeps printing must not keep this from ending.
    for (let part = 0; showsAll && part < 8; part++) cursor = await printOutput(session, guest, { cursor });
    return singleParam(parsed, 'follow') === '1' ? follow(session, guest, cursor) : exitCode.ok;
  },
};

const updateSpec = guestSpec('update-image', 'one', { image: { type: 'string' } });

const updateImage: LocalCommand = {
  spec: { ...updateSpec, args: ['guest', 'image'] },
  inherits: { method: 'lxc.updateImage', except: ['node', 'vmid', 'reference', 'ostemplate', 'resume'] },
  description:
    'Gives an application container a new image, after a snapshot or backup. Goes back if the new program does not stay up.',
  paramHelp: {
    ...guestHelp,
    image: {
      description: 'Image in a registry, or a template such as local:vztmpl/app.tar.',
      default: 'the newest image with the present tag',
    },
  },
  async run(session, parsed) {
    const guest = await findContainer(session, parsed, updateSpec.words);
    const { image: _image, ...params } = apiParams(parsed);
    const given = singleParam(parsed, 'image');
    if (guest.stack && (given !== undefined || Object.keys(params).length > 0))
      throw new UsageError(
        `${guestLabel(guest)} is a stack. Change it with 'ryokan apply'`,
        updateSpec.words,
      );
    if (guest.stack) return applyToStack(session, guest, { pull: '1' });
    const image = given && /^\.\.?\//.test(given) ? resolve(given) : given;
    const key = isTemplateName(image ?? '') ? 'ostemplate' : 'reference';
    note(session, `Updating the image of ${guestLabel(guest)}`);
    return runTask(session, 'POST', `${guestPath(guest)}/image`, {
      ...params,
      ...(image ? { [key]: image } : {}),
    });
  },
};

export const applicationCommands: readonly LocalCommand[] = [logs, updateImage];

/** Text output of `ryokan import adopt-plan`. */

import { readableSize } from '@ryokan/api/display/readable-size.ts';
import type { AdoptionNote, GuestAdoptionPlan } from '@ryokan/api/methods/migration/adoption.ts';
import type { Presenter } from './presenter.ts';
import { isRecord } from './render.ts';
import { printable } from './width.ts';

const noteLine = ({ level, key, message }: AdoptionNote): string =>
  `  ${level}: ${key ? `${key}: ` : ''}${message}`;

export const adoptionPlanText: Presenter = (data) => {
  if (!isRecord(data) || !Array.isArray(data.guests)) return undefined;
  const { time, hosts, risks, notes, storages, guests } = data as GuestAdoptionPlan;
  const lines = [
    `Last change of the database: ${new Date(time * 1000).toUTCString()}`,
    ...notes.map(noteLine),
    ...storages.map(
      (found) =>
        found.problem ??
        `Storage ${found.from}: ${found.location}, ${found.new ? 'will be added' : 'exists'} as '${found.storage}'`,
    ),
    ...guests.flatMap(({ type, from, vmid, name, host, state, ...guest }) => [
      '',
      `${type === 'qemu' ? 'VM' : 'CT'} ${from}${name && ` (${name})`} of ${host}: ${state}${vmid === from ? '' : ` as ${vmid}`}`,
      ...guest.volumes.map(({ key, volid, size }) => `  ${key}: ${volid}, ${readableSize(size)}`),
      ...guest.notes.map(noteLine),
    ]),
    '',
    ...risks.map(({ message }) => `Risk: ${message}`),
    hosts.length === 0
      ? 'Nothing to adopt.'
      : `Once these hosts cannot start the guests again, run 'ryokan import adopt' with the same arguments and --hosts-are-off ${hosts.join(',')}${risks.length > 0 ? ' --accept-risk' : ''}`,
  ];
  return lines.map((line) => `${printable(line)}\n`).join('');
};

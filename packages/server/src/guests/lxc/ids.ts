/** Maps a container's user and group IDs to host IDs. */
import { appendFileSync } from 'node:fs';
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg, type Text } from '@ryokan/api/text.ts';
import { readTextIfPresent } from '../../host/files.ts';
import { type IdRange, rangesOf } from '../../host/process/user-namespace.ts';
import type { ConfigProperties } from '../core/config/config-file.ts';
import type { LxcConfig } from './config.ts';

/** Default ID mapping of an unprivileged container. */
const defaultRange: IdRange = { container: 0, host: 100_000, count: 65_536 };

const idmapLine = /^lxc\.idmap\s*[:=]\s*([ugb])\s+(\d+)\s+(\d+)\s+(\d+)\s*$/gim;

/**
 * Returns whether the container is unprivileged. Raw `lxc.idmap` lines make it so regardless of the
 * `unprivileged` key.
 */
export const isUnprivileged = ({ unprivileged, lxc }: ConfigProperties): boolean =>
  unprivileged === '1' || (lxc ?? '').search(idmapLine) >= 0;

/**
 * Returns the ID ranges from the raw `lxc.idmap` lines. Without such lines, an unprivileged container gets
 * the default range and a privileged one gets none.
 */
export function idRanges(config: Pick<LxcConfig, 'lxc' | 'unprivileged'>): IdRange[] {
  const own = [...(config.lxc ?? '').matchAll(idmapLine)];
  if (own.length === 0) return config.unprivileged ? [defaultRange] : [];
  const of = (kind: 'u' | 'g') =>
    own
      .filter(([, letter]) => letter?.toLowerCase() === kind || letter?.toLowerCase() === 'b')
      .map(([, , container, host, count]) => ({
        container: Number(container),
        host: Number(host),
        count: Number(count),
      }));
  const [users, groups] = [of('u'), of('g')];
  if (JSON.stringify(users) === JSON.stringify(groups)) return users;
  return [
    ...users.map((range) => ({ ...range, kind: 'user' as const })),
    ...groups.map((range) => ({ ...range, kind: 'group' as const })),
  ];
}

/** The kernel reserves the ID 2^32 - 1. */
const idLimit = 2 ** 32 - 1;

/**
 * Throws 'parameter' if a raw `lxc.idmap` line is malformed or two of them overlap. LXC itself only reports that
 * newuidmap failed. Backups and other operations that need no user namespace must not call this.
 */
export function assertIdmapValid({ lxc = '' }: Pick<LxcConfig, 'lxc'>, vmid: number): void {
  const problem = idmapProblem(lxc.split('\n').filter((line) => /^lxc\.idmap\b/i.test(line)));
  if (!problem) return;
  throw new RyokanError(
    'parameter',
    msg`[lxc.invalidIdmap] the ID mapping of CT ${vmid} is invalid: ${problem}. Correct it with 'pct edit ${vmid}'`,
    { context: { vmid } },
  );
}

function idmapProblem(lines: readonly string[]): Text | undefined {
  const earlier: (IdRange & { readonly line: string; readonly letter: string })[] = [];
  for (const line of lines) {
    const [match] = line.matchAll(idmapLine);
    const [container = 0, host = 0, count = 0] = match?.slice(2).map(Number) ?? [];
    if (count === 0 || Math.max(container, host) + count > idLimit)
      return msg`[lxc.idmapSyntax] '${line}' must consist of u or g, the first ID in the container, the first ID on the node, and a number of IDs`;
    const range = { line, letter: match?.[1]?.toLowerCase() ?? '', container, host, count };
    for (const other of earlier) {
      if (other.letter !== range.letter && other.letter !== 'b' && range.letter !== 'b') continue;
      const [inContainer, onHost] = (['container', 'host'] as const).map((side) => {
        const first = Math.max(other[side], range[side]);
        return first < Math.min(other[side] + other.count, range[side] + count) ? first : undefined;
      });
      if (inContainer !== undefined)
        return msg`[lxc.idmapOverlap] '${other.line}' and '${line}' overlap: both map ID ${inContainer} of the container`;
      if (onHost !== undefined)
        return msg`[lxc.idmapHostOverlap] '${other.line}' and '${line}' overlap: both map to ID ${onHost} of the node`;
    }
    earlier.push(range);
  }
  return undefined;
}

/**
 * Grants the ranges to root in /etc/subuid and /etc/subgid. LXC runs newuidmap even as root, and newuidmap
 * only maps ranges that are granted to the caller. Granting a range to root does not affect other users.
 */
export function allowIds(ranges: readonly IdRange[]): void {
  for (const [kind, file] of [
    ['user', '/etc/subuid'],
    ['group', '/etc/subgid'],
  ] as const) {
    const present = (readTextIfPresent(file) ?? '').split('\n');
    for (const { host, count } of rangesOf(ranges, kind)) {
      const covered = present.some((line) => {
        const [user, first, length] = line.split(':');
        return user === 'root' && Number(first) <= host && Number(first) + Number(length) >= host + count;
      });
      const gap = present.at(-1) === '' || present.length === 0 ? '' : '\n';
      if (!covered) appendFileSync(file, `${gap}root:${host}:${count}\n`);
    }
  }
}

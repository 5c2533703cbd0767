/**
 * Records which job has made a backup. The record is a comment at the end of the guest's config in the backup, so every
 * kind of storage holds it, and it survives copies and the loss of the node. Earlier releases and Proxmox VE ignore it.
 */
import type { Retention } from '@ryokan/api/retention.ts';
import { Type } from '@ryokan/api/schema/types.ts';
import type { GuestType } from '../../guests/core/guest-store.ts';
import { inspectJson } from '../../host/records/json-record.ts';

export interface BackupOrigin {
  /** Undefined for a manual backup. */
  readonly job?: string | undefined;
  /** The storage that the backup was written to. On any other storage, it is a copy. */
  readonly storage?: string | undefined;
  /** The retention of the job at that time. It applies once the job no longer exists. */
  readonly retention?: Retention | undefined;
}

const schema = Type.Object({
  job: Type.Optional(Type.String()),
  storage: Type.Optional(Type.String()),
  retention: Type.Optional(Type.Object({})),
});

/** A restore discards the `#qmdump#` lines of a VM, and the snapshot sections of a container. */
const prefixes = { qemu: '#qmdump#origin:', lxc: '\n[ryokan-origin]\n#' } as const;

/** Matches only the last line, because a user can imitate any earlier comment in the notes of the guest. */
const pattern = /(?:(?<=\n)#qmdump#origin:|\n\[ryokan-origin\]\n#)(\{.*\})\n$/;

export const withOrigin = (config: string, type: GuestType, origin: BackupOrigin | undefined): string =>
  origin ? `${config}${prefixes[type]}${JSON.stringify(origin)}\n` : config;

export const withoutOrigin = (config: string): string => config.replace(pattern, '');

/** Returns undefined for a backup of an earlier release or of Proxmox VE. */
export function originIn(config: string): BackupOrigin | undefined {
  const text = pattern.exec(config)?.[1];
  return text === undefined ? undefined : inspectJson<BackupOrigin>(schema, text).value;
}

/**
 * Manages the system users. Guests and the gateway each run as a dedicated user, so an attacker who breaks
 * out of a guest or the gateway has no privileges. These users are deliberately local, so lookups read
 * /etc/passwd and /etc/group instead of a directory service.
 */
import { readFileSync } from 'node:fs';
import type { Owner } from '../files.ts';
import { run } from './exec.ts';

/** User that the gateway runs as. */
export const gatewayUser = 'ryokan';
/** User that QEMU runs as. It is a member of the `kvm` group if that group exists. */
export const guestUser = 'ryokan-qemu';

/** Returns the UID and primary GID of a local user, or undefined if the user does not exist. */
export function findUser(name: string): Owner | undefined {
  const fields = findEntry('/etc/passwd', name);
  return fields ? { uid: Number(fields[2]), gid: Number(fields[3]) } : undefined;
}

/** Like `findUser`, but throws if the user is missing. For users that `./ryokan up` creates. */
export function requireUser(name: string): Owner {
  const user = findUser(name);
  if (!user) throw new Error(`the system user '${name}' is missing; 'ryokan up' makes it`);
  return user;
}

export interface Group {
  readonly gid: number;
  readonly members: readonly string[];
}

export function findGroup(name: string): Group | undefined {
  const fields = findEntry('/etc/group', name);
  return fields
    ? { gid: Number(fields[2]), members: (fields[3] ?? '').split(',').filter(Boolean) }
    : undefined;
}

/**
 * Returns the only group that QEMU has: `kvm`, which owns /dev/kvm, or the user's own group if `kvm` does not exist.
 * Node.js drops supplementary groups when it switches users.
 */
export const guestGroupId = (user: Owner): number => findGroup('kvm')?.gid ?? user.gid;

/**
 * Creates both system users and grants guests access to /dev/kvm. Idempotent. Returns one line for each
 * change made.
 */
export async function ensureSystemUsers(): Promise<string[]> {
  const done: string[] = [];
  for (const name of [gatewayUser, guestUser]) {
    if (findUser(name)) continue;
    await run('useradd', [
      '--system',
      '--user-group',
      '--no-create-home',
      '--home-dir',
      '/nonexistent',
      '--shell',
      '/usr/sbin/nologin',
      name,
    ]).catch((error: unknown) => {
      // Another node that is starting on this machine may have created the user meanwhile.
      if (!findUser(name)) throw error;
    });
    done.push(`made the system user ${name}`);
  }
  const kvm = findGroup('kvm');
  if (kvm && !kvm.members.includes(guestUser)) {
    await run('usermod', ['--append', '--groups', 'kvm', guestUser]);
    done.push(`put ${guestUser} into the group kvm`);
  }
  return done;
}

function findEntry(file: string, name: string): string[] | undefined {
  for (const line of readFileSync(file, 'utf8').split('\n')) {
    const fields = line.split(':');
    if (fields[0] === name) return fields;
  }
  return undefined;
}

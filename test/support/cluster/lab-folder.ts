import { randomBytes } from 'node:crypto';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

/**
 * Returns a new path for a lab. It is short, because socket paths are limited to 107 bytes. The names of the nodes'
 * cgroups derive from it, so a PID would not do: Debian 13 systems have their own PIDs, but share the cgroups.
 */
export const newLabFolder = (): string => join(tmpdir(), `ryl-${randomBytes(3).toString('hex')}`);

import { existsSync } from 'node:fs';

/** Debian 13 has no `7zz`, and its /usr/bin/7z is a shell script, which cannot run in the sandbox. */
export const sevenZip = (): string => (existsSync('/usr/lib/7zip/7z') ? '/usr/lib/7zip/7z' : '/usr/bin/7zz');

/**
 * Exits with 0 if node_modules matches package-lock.json for this platform, and with 1 otherwise.
 * This is plain JavaScript because it runs before the TypeScript build tools are installed.
 */
import { readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';

const root = dirname(dirname(fileURLToPath(import.meta.url)));

/** Returns the packages of a lock file, keyed by directory. npm records installed packages in the same format. */
const packagesOf = (path) => JSON.parse(readFileSync(join(root, path), 'utf8')).packages;

try {
  const wanted = packagesOf('package-lock.json');
  const installed = packagesOf('node_modules/.package-lock.json');
  const same = Object.entries(wanted).every(([folder, entry]) => {
    if (!folder.includes('node_modules/')) return true;
    const found = installed[folder];
    // Optional packages may be missing: they are either for other platforms or not essential.
    if (!found) return entry.optional === true;
    return found.version === entry.version && found.integrity === entry.integrity;
  });
  process.exitCode = same ? 0 : 1;
} catch {
  process.exitCode = 1;
}

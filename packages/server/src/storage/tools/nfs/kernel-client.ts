/** Finds out whether this node can mount NFS. */
import { existsSync, readFileSync } from 'node:fs';
import { release } from 'node:os';

/** Returns true if the kernel supports NFS, either already loaded or as an available module. */
export function kernelHasNfs(): boolean {
  if (/\tnfs4?$/m.test(readFileSync('/proc/filesystems', 'utf8'))) return true;
  const modules = `/lib/modules/${release()}/modules.dep`;
  return existsSync(modules) && /\/nfs\.ko/.test(readFileSync(modules, 'utf8'));
}

/** Reads and changes a tree of files that is mounted in the appliance. */
import { posix } from 'node:path';
import type { Shell } from './appliance.ts';
import type { Change, Entry, GuestFiles } from './changes.ts';

const maxLinks = 16;

/** Prints a letter for the kind, the name and a slash for each entry. `ls` fails on a folder that is damaged. */
const listScript = `cd "$1"; ls -A >/dev/null
for name in * .[!.]* ..?*; do
  if [ -L "$name" ]; then kind=l; elif [ -f "$name" ]; then kind=f; elif [ -d "$name" ]; then kind=d
  elif [ -e "$name" ]; then kind=o; else continue; fi
  printf %s/ "$kind$name"
done`;

const scripts: Readonly<Record<Change['action'], string>> = {
  // The inode stays, and with it the SELinux label.
  empty: ': >"$1"',
  remove: 'rm "$1"',
  makeFolder: 'mkdir -m 755 "$1"',
  removeFolder: 'rmdir "$1"',
  write: 'umask 022; printf %s "$2" >"$1"',
  link: 'ln -s "$2" "$1"',
};
/** A host key has a few KiB. */
const overwriteScript = 'dd if=/dev/zero of="$1" bs=16k count=1 conv=notrunc,fsync';

export class MountedFiles implements GuestFiles {
  private readonly listings = new Map<string, ReadonlyMap<string, string>>();

  constructor(
    private readonly shell: Shell,
    private readonly root: string,
  ) {}

  async list(folder: string): Promise<readonly Entry[]> {
    const resolved = await this.resolve(folder);
    if (resolved === undefined) return [];
    return [...(await this.kindsIn(resolved))].map(([name, kind]) => ({
      name,
      kind: kind === 'f' ? 'file' : kind === 'd' ? 'folder' : 'other',
    }));
  }

  async read(file: string): Promise<string> {
    return this.shell('cat "$1"', await this.locate(file));
  }

  async apply(changes: readonly Change[]): Promise<void> {
    for (const change of changes) {
      const path = await this.locate(change.path);
      if ('isSecret' in change) await this.shell(overwriteScript, path);
      const value = 'text' in change ? change.text : 'target' in change ? change.target : '';
      await this.shell(scripts[change.action], path, value);
      if (change.action === 'makeFolder') this.listings.clear();
    }
    this.listings.clear();
  }

  /** Returns the path in the appliance. */
  private async locate(path: string): Promise<string> {
    const folder = await this.resolve(posix.dirname(path));
    if (folder === undefined) throw new Error(`${posix.dirname(path)} is not a folder`);
    return posix.join(this.root, folder, posix.basename(path));
  }

  /** Follows links as the guest would, whose root is not that of the appliance. Returns undefined if there is no such folder. */
  private async resolve(folder: string, budget = { links: maxLinks }): Promise<string | undefined> {
    if (folder === '/') return folder;
    const parent = await this.resolve(posix.dirname(folder), budget);
    if (parent === undefined) return undefined;
    const name = posix.basename(folder);
    const kind = (await this.kindsIn(parent)).get(name);
    if (kind === 'd') return posix.join(parent, name);
    if (kind !== 'l' || budget.links-- <= 0) return undefined;
    const target = await this.shell('readlink -n "$1"', posix.join(this.root, parent, name));
    return this.resolve(posix.resolve(parent, target), budget);
  }

  private async kindsIn(folder: string): Promise<ReadonlyMap<string, string>> {
    const cached = this.listings.get(folder);
    if (cached) return cached;
    const entries = (await this.shell(listScript, posix.join(this.root, folder))).split('/').slice(0, -1);
    const kinds = new Map(entries.map((entry) => [entry.slice(1), entry.charAt(0)]));
    this.listings.set(folder, kinds);
    return kinds;
  }
}

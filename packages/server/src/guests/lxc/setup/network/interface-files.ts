/** Writes per-device network config files that Ryokan generates entirely. */
import { withSection } from '../marked-section.ts';
import type { SetupFiles } from '../setup-files.ts';
import type { WriteOptions } from '../tree.ts';

/** First line of every generated file. It is used to recognize the files of removed devices. */
const heading =
  "# Written from the container's configuration at each start. To keep your own: .pve-ignore.<this file>\n";

/** Writes the `wanted` files (name to content) and removes all other generated files from the directory. */
export function writeNetDeviceFiles(
  files: SetupFiles,
  folder: string,
  wanted: Readonly<Record<string, string>>,
  options: WriteOptions = {},
): void {
  for (const name of files.tree.list(folder)) {
    const path = `${folder}/${name}`;
    if (!(name in wanted) && files.tree.read(path)?.startsWith(heading)) files.remove(path);
  }
  for (const [name, text] of Object.entries(wanted))
    files.write(`${folder}/${name}`, heading + text, options);
}

/**
 * Writes the route files `<prefix><device>`. Generated routes go into the managed section, and user routes
 * outside it are kept. A file that an earlier version generated entirely is converted to this form.
 */
export function writeRouteFiles(
  files: SetupFiles,
  folder: string,
  prefix: string,
  wanted: Readonly<Record<string, string>>,
): void {
  const present = files.tree
    .list(folder)
    .filter((name) => name.startsWith(prefix))
    .map((name) => name.slice(prefix.length));
  for (const device of new Set([...present, ...Object.keys(wanted)])) {
    const path = `${folder}/${prefix}${device}`;
    const text = files.tree.read(path) ?? '';
    const after = withSection(text.startsWith(heading) ? '' : text, wanted[device] ?? '', 'top');
    if (after === '' && text !== '') files.remove(path);
    else files.edit(path, () => after);
  }
}

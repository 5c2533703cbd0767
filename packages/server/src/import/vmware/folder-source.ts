/** The source type `vmx`: a directory with VMX and VMDK files, such as a mounted NFS datastore. */

import { readdir } from 'node:fs/promises';
import { basename, dirname, join, normalize, parse } from 'node:path';
import { ParameterError, RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { errorCode } from '../../host/files.ts';
import { missingFile } from '../../storage/sources/vmware/files.ts';
import { folderFiles } from '../../storage/sources/vmware/folder-files.ts';
import { printable } from '../../util/text/printable.ts';
import type { ImportSource, PowerState, SourceGuest, SourceType } from '../assistant/source.ts';
import { describeVm } from './description.ts';
import { peekDisks, probeDisk, viewOf } from './view.ts';
import { loadVm, readVmx } from './vm.ts';

const maxDepth = 4;
const vmxName = /\.vmt?x$/i;
/** File servers keep old copies of the VMs in directories such as `.snapshot` and `#recycle`. */
const ignoredName = /^[.#@]|^(?:lost\+found|System Volume Information|\$RECYCLE\.BIN)$/i;

const entriesOf = (folder: string) =>
  readdir(folder, { withFileTypes: true }).catch((cause: unknown) => {
    throw new RyokanError(
      'state',
      msg`[vmware.folderUnreadable] cannot read the folder '${printable(folder)}' (${errorCode(cause)}). Check that it is mounted on this node, and that root may read it`,
      { cause },
    );
  });

/** Also yields each subfolder that cannot be read, with a final slash, because it may hold a VM. */
async function* findVmxFiles(root: string, folder = '', depth = 0): AsyncGenerator<string> {
  const reading = entriesOf(join(root, folder));
  const entries = await (depth === 0 ? reading : reading.catch(() => undefined));
  if (!entries) return yield `${folder}/`;
  for (const entry of entries) {
    if (ignoredName.test(entry.name)) continue;
    const path = join(folder, entry.name);
    if (entry.isFile() && vmxName.test(path)) yield path;
    else if (entry.isDirectory() && depth < maxDepth) yield* findVmxFiles(root, path, depth + 1);
  }
}

export function openFolderSource(root: string, signal: AbortSignal): ImportSource {
  const files = folderFiles(root, signal);
  /** Accepts only one spelling of a path, because the assistant identifies a guest by it. */
  const checked = (id: string): string => {
    if (!vmxName.test(id) || normalize(`/${id}`) !== `/${id}`) throw missingFile(id);
    return id;
  };
  const lockOf = async (id: string) => {
    await files.open(checked(id));
    return (await readdir(join(root, dirname(id)))).find(
      (name) => name === `${basename(id)}.lck` || name.startsWith('.lck-'),
    );
  };
  // The absence of a lock proves nothing: the directory may be a copy of a VM that is still running.
  const powerState = async (id: string): Promise<PowerState> => ((await lockOf(id)) ? 'on' : 'unknown');
  const guestOf = async (id: string, name?: string): Promise<SourceGuest> => ({
    id,
    name: printable(name || parse(id).name),
    type: 'qemu',
    power: await powerState(id).catch(() => 'unknown' as const),
  });
  const load = (id: string) => loadVm(files, checked(id));
  return {
    powerState,
    async list() {
      const guests: SourceGuest[] = [];
      for await (const id of findVmxFiles(root)) {
        signal.throwIfAborted();
        // An unreadable VM is listed too, and its plan gives the reason.
        const vmx = await readVmx(files, id).catch(() => undefined);
        guests.push(await guestOf(id, vmx?.get('displayname')));
      }
      return guests;
    },
    async describe(id) {
      // Node.js puts this character in place of bytes that are not UTF-8.
      if (id.includes('\ufffd'))
        throw new RyokanError(
          'unsupported',
          msg`[vmware.nameNotUtf8] the name '${printable(id)}' is not in UTF-8. Rename it, or mount the share with iocharset=utf8`,
        );
      if (id.endsWith('/') && normalize(`/${id}`) === `/${id}`) await entriesOf(join(root, id));
      const vm = await load(id);
      const description = describeVm(await guestOf(id, vm.vmx.get('displayname')), vm, () => basename(root));
      const lock = await lockOf(id);
      if (lock === undefined) return description;
      const message = msg`[vmware.lockFile] The lock '${printable(lock)}' shows that VMware is using the VM. Shut it down. If it is already off, remove the lock`;
      return { ...description, notes: [...description.notes, { level: 'warning' as const, message }] };
    },
    checkPermissions: async () => [],
    probe: async (id, key) => probeDisk(await load(id), key, (await powerState(id)) === 'on'),
    peek: async (id, keys) => peekDisks(await load(id), keys, (await powerState(id)) === 'on'),
    openView: async (id, request) =>
      viewOf(await load(id), { ...request, isRunning: (await powerState(id)) === 'on' }),
    async releaseView() {},
    async close() {},
  };
}

export const vmxSourceType: SourceType = {
  async open(_id, { path }, { signal }) {
    if (path === undefined)
      throw new ParameterError({
        path: msg`[parameter.missing] property is missing and it is not optional`,
      });
    return openFolderSource(path, signal);
  },
};

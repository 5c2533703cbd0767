/** Loads a VMware VM from its files. A disk that cannot be imported is reported, and never left out. */
import { RyokanError } from '@ryokan/api/errors.ts';
import { type AnyText, msg } from '@ryokan/api/text.ts';
import {
  type Dictionary,
  maxDictionaryBytes,
  parseDictionary,
} from '../../storage/sources/vmware/dictionary.ts';
import { readRange, resolveReference, type VmFiles } from '../../storage/sources/vmware/files.ts';
import { resolveChain, type VmdkChain } from '../../storage/sources/vmware/vmdk-chain.ts';
import type { PlacedDrive } from './vmx-drives.ts';
import { recognizeVmx, type VmxMachine } from './vmx-machine.ts';

export interface VmDisk extends VmdkChain {
  readonly key: string;
  /** Path of the descriptor that the VM writes to. */
  readonly path: string;
}

export interface VmwareVm {
  readonly files: VmFiles;
  readonly vmx: Dictionary;
  readonly machine: VmxMachine;
  readonly disks: readonly VmDisk[];
  /** The reasons why the remaining disks cannot be imported. */
  readonly problems: readonly { readonly key: string; readonly message: AnyText }[];
}

export async function readVmx(files: VmFiles, path: string): Promise<Dictionary> {
  const file = await files.open(path);
  const bytes = await readRange(file, 0, file.size > maxDictionaryBytes ? 0 : file.size);
  const { entries: vmx, otherLines } = parseDictionary(bytes);
  // Ignoring such a line could drop a disk.
  const hasDamagedDrive = otherLines.some((line) => /^(?:ide|scsi|sata|nvme)\d/i.test(line));
  if (!hasDamagedDrive && (vmx.has('config.version') || vmx.has('memsize'))) return vmx;
  throw new RyokanError(
    'unsupported',
    vmx.has('encryption.data')
      ? msg`[vmware.encrypted] '${path}' is encrypted. Decrypt the VM in VMware first`
      : msg`[vmware.invalidVmx] '${path}' is not a valid VMX file. Check that VMware can open the VM`,
  );
}

export async function loadVm(
  files: VmFiles,
  path: string,
  portGroups?: ReadonlyMap<string, string>,
): Promise<VmwareVm> {
  const vmx = await readVmx(files, path);
  const machine = recognizeVmx(vmx, portGroups);
  const disks: VmDisk[] = [];
  const problems: VmwareVm['problems'][number][] = [];
  for (const drive of machine.drives) {
    try {
      disks.push(await loadDisk(files, path, drive));
    } catch (error) {
      if (!(error instanceof RyokanError) || error.code === 'unavailable') throw error;
      problems.push({ key: drive.key ?? drive.device, message: error.text ?? error.message });
    }
  }
  return { files, vmx, machine, disks, problems };
}

async function loadDisk(
  files: VmFiles,
  vmxPath: string,
  { key, device, fileName, isShared }: PlacedDrive,
): Promise<VmDisk> {
  if (key === undefined)
    throw new RyokanError(
      'unsupported',
      msg`[vmware.noSlot] no slot is left for the disk ${device}. Reduce the number of disks in VMware`,
    );
  const path = resolveReference(files, vmxPath, fileName);
  if (isShared)
    throw new RyokanError(
      'unsupported',
      msg`[vmware.sharedDisk] other VMs can write to '${path}'. Turn off its sharing in VMware, or remove it from the VM`,
    );
  return { key, path, ...(await resolveChain(files, path)) };
}

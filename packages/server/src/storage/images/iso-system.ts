/** Recognizes the operating system on an ISO image by its content. The image is parsed in the sandbox. */
import { open } from 'node:fs/promises';
import type { ResultOf } from '@ryokan/api/method.ts';
import type { isoInfo } from '@ryokan/api/methods/storage/storage-import.ts';
import { run } from '../../host/process/exec.ts';
import { sandboxed } from '../../host/process/sandbox.ts';
import { sevenZip } from '../sources/uploads/seven-zip.ts';

type IsoSystem = ResultOf<typeof isoInfo>;
type FileSystem = 'udf' | 'iso';

const maxOutputBytes = 4 * 1024 ** 2;
/** Microsoft's labels, such as CCCOMA_X64FRE_EN-US_DV9 or SSS_X64FREE_JA-JP_DV9, do not name the version. */
const windowsLabel = /_(?:X64|X86|A64)FRE|^ESD[-_]ISO/;

export async function detectIsoSystem(path: string, signal: AbortSignal): Promise<IsoSystem> {
  // On Windows media, only UDF has the files. The ISO 9660 part contains just a README.
  for (const type of ['udf', 'iso'] as const) {
    const listing = String(await read(path, type, ['l', '-slt', '-ba', '-x!*/*/*'], signal));
    if (/^Path = sources\/(?:install|boot)\.(?:wim|esd|swm)$/im.test(listing)) {
      const setup = await read(path, type, ['e', '-so', '-ssc-', '-i!setup.exe'], signal);
      return { system: 'windows', ...windowsVersion(setup) };
    }
    if (/^Path = (?:vioscsi|viostor)$/im.test(listing)) return { system: 'virtio-drivers' };
    if (/^Path = (?:isolinux|casper|LiveOS|images\/pxeboot|boot\/(?:syslinux|vmlinuz.*))$/im.test(listing))
      return { system: 'linux', ostype: 'l26' };
  }
  return { system: windowsLabel.test(await volumeLabel(path)) ? 'windows' : 'unknown' };
}

/** Returns the start of 7-Zip's output, which is empty if the image has no such file system (exit code 2). */
async function read(
  path: string,
  type: FileSystem,
  command: readonly string[],
  signal: AbortSignal,
): Promise<Buffer> {
  const sandbox = { read: { '/image': path }, memory: 1024 ** 3, cpu: 10 };
  const { program, args } = await sandboxed(sandbox, sevenZip(), [...command, `-t${type}`, '--', '/image']);
  const chunks: Buffer[] = [];
  let length = 0;
  const onData = async (bytes: Buffer) => {
    if (length < maxOutputBytes) chunks.push(Buffer.from(bytes));
    length += bytes.length;
  };
  await run(program, args, { signal, onData, okCodes: [0, 1, 2] });
  return Buffer.concat(chunks);
}

/** Signature and structure version of VS_FIXEDFILEINFO. The file version follows them. */
const versionMarker = Buffer.from('bd04effe00000100', 'hex');
/** The first builds of Server 2022, Windows 10 and Windows 8. Anything older counts as Windows 7. */
const firstBuilds = [
  [20348, 'win11'],
  [10240, 'win10'],
  [9200, 'win8'],
  [0, 'win7'],
] as const;

function windowsVersion(program: Buffer): Pick<IsoSystem, 'build' | 'ostype'> {
  const offset = program.lastIndexOf(versionMarker);
  if (offset < 0 || offset + 16 > program.length) return {};
  const build = program.readUInt16LE(offset + 14);
  return { build, ostype: firstBuilds.find(([first]) => build >= first)?.[1] };
}

/** Reads the volume identifier in the primary volume descriptor, which is in sector 16. */
async function volumeLabel(path: string): Promise<string> {
  const file = await open(path);
  const { buffer } = await file.read(Buffer.alloc(32), 0, 32, 16 * 2048 + 40).finally(() => file.close());
  return buffer.toString('latin1');
}

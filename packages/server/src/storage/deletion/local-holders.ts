/** Finds what has a disk image, device or subvolume open on this machine. It needs no file locks. */
import { lstatSync, readlinkSync, type Stats } from 'node:fs';
import { realpath, stat } from 'node:fs/promises';
import { basename } from 'node:path';
import { setImmediate } from 'node:timers/promises';
import { readDirOrEmpty } from '../../host/files.ts';
import { commandLine, readProc } from '../../host/process/procfs.ts';

export interface Holder {
  /** Such as `VM 100 (PID 4711)`, `qemu-img (PID 4712)` or `/dev/loop3`. */
  readonly name: string;
  /** Absent for a loop device. */
  readonly pid?: number;
  readonly isWriter: boolean;
}

interface OpenFile {
  /** The path as its holder sees it, which may be in another mount namespace. */
  readonly target: string;
  /** A path that leads to the same file from here. */
  readonly link: string;
  holder(): Holder;
}

export type HolderSearch = (path: string) => Promise<Holder[]>;

/** Reads the open files of all processes once, so that many disks can be looked up. */
export async function indexLocalHolders(): Promise<HolderSearch> {
  const files = loopFiles();
  for (const pid of readDirOrEmpty('/proc').filter((name) => /^\d+$/.test(name))) {
    files.push(...filesOf(Number(pid)));
    await setImmediate();
  }
  return async (path) => {
    const real = await realpath(path);
    const wanted = await stat(real);
    const holders: Holder[] = [];
    for (const file of files) if (await refersTo(file, real, wanted)) holders.push(file.holder());
    return holders;
  };
}

/** Names everything that has the path open, for an error message. Returns an empty string if nothing is found. */
export async function holderNames(path: string): Promise<string> {
  const holders = await (await indexLocalHolders())(path).catch(() => []);
  return [...new Set(holders.map(({ name }) => name))].join(', ');
}

/** Names narrow the search first, because a `stat` of an unrelated file could hang on a dead mount. */
async function refersTo({ target, link }: OpenFile, path: string, wanted: Stats): Promise<boolean> {
  if (wanted.isDirectory() && target.startsWith(`${path}/`)) return true;
  const isCandidate = wanted.isBlockDevice()
    ? target.startsWith('/dev/')
    : // A container sees its subvolume as `/`.
      basename(target) === basename(path) || (wanted.isDirectory() && link.endsWith('/root'));
  const found = isCandidate && (await stat(link).catch(() => undefined));
  if (!found) return false;
  return wanted.isBlockDevice()
    ? found.isBlockDevice() && found.rdev === wanted.rdev
    : found.dev === wanted.dev && found.ino === wanted.ino;
}

function filesOf(pid: number): OpenFile[] {
  const folder = `/proc/${pid}`;
  const descriptors = readDirOrEmpty(`${folder}/fd`);
  return ['root', 'cwd', ...descriptors.map((fd) => `fd/${fd}`)].flatMap((name) => {
    const link = `${folder}/${name}`;
    const target = unlessGone(() => readlinkSync(link));
    if (!target?.startsWith('/')) return [];
    // The mode of the link is that of the descriptor.
    const holder = () => ({
      name: `${processName(pid)} (PID ${pid})`,
      pid,
      isWriter: ((unlessGone(() => lstatSync(link).mode) ?? 0) & 0o200) !== 0,
    });
    return { target, link, holder };
  });
}

/** Recognizes a VM's QEMU by its `-name`, and the image server of its TPM by its socket. */
function processName(pid: number): string {
  const vmid = commandLine(pid)
    .map(
      (word) => /(?:,process=vm-(?=\d+(?:,|$))|^addr\.type=unix,.*\/(?=\d+\.tpm-nbd$))(\d+)/.exec(word)?.[1],
    )
    .find(Boolean);
  return vmid === undefined ? (readProc(`/proc/${pid}/comm`)?.trim() ?? '?') : `VM ${vmid}`;
}

function loopFiles(): OpenFile[] {
  return readDirOrEmpty('/sys/block').flatMap((device) => {
    const target = device.startsWith('loop') && readProc(`/sys/block/${device}/loop/backing_file`)?.trimEnd();
    if (!target) return [];
    const isWriter = readProc(`/sys/block/${device}/ro`)?.trim() !== '1';
    return { target, link: target, holder: () => ({ name: `/dev/${device}`, isWriter }) };
  });
}

/** A process can exit or close a file during the search. */
function unlessGone<T>(read: () => T): T | undefined {
  try {
    return read();
  } catch {
    return undefined;
  }
}

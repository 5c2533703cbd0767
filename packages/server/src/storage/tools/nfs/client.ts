/**
 * Minimal NFSv3 client (RFC 1813) for managing file names and sizes and reading image headers. Disk data goes
 * through QEMU's own NFS client. Keeps one connection per server and reconnects if it is lost.
 */
import { RpcConnection, type RpcProgram } from './rpc.ts';
import { recordNfsPort } from './server-ports.ts';
import { type XdrReader, XdrWriter } from './xdr.ts';

const portmapper: RpcProgram = { program: 100_000, version: 2 };
const mountd: RpcProgram = { program: 100_005, version: 3 };
const nfs: RpcProgram = { program: 100_003, version: 3 };
const tcp = 6;
const procedures = {
  getattr: 1,
  setattr: 2,
  lookup: 3,
  read: 6,
  mkdir: 9,
  remove: 12,
  rmdir: 13,
  rename: 14,
  link: 15,
  readdirplus: 17,
  fsstat: 18,
} as const;

/** Error names for the NFS status codes that callers distinguish. */
const codes: Readonly<Record<number, string>> = {
  1: 'EPERM',
  2: 'ENOENT',
  13: 'EACCES',
  17: 'EEXIST',
  20: 'ENOTDIR',
  28: 'ENOSPC',
  30: 'EROFS',
  66: 'ENOTEMPTY',
  69: 'EDQUOT',
  70: 'ESTALE',
};

/** Error returned by the NFS server. `code` uses the same names as local file system errors. */
export class NfsError extends Error {
  readonly code: string;
  constructor(status: number) {
    super(`the NFS server answers with the error ${codes[status] ?? status}`);
    this.name = 'NfsError';
    this.code = codes[status] ?? `NFS${status}`;
  }
}

type Handle = Buffer;

export interface NfsEntry {
  readonly name: string;
  readonly isFolder: boolean;
  readonly isFile: boolean;
  /** Size in bytes. */
  readonly size: number;
  readonly used: number;
  /** Seconds since the epoch. */
  readonly ctime: number;
}

export interface NfsSpace {
  readonly total: number;
  readonly free: number;
  readonly available: number;
}

export class NfsClient {
  private session: Promise<{ readonly connection: RpcConnection; readonly root: Handle }> | undefined;

  /** `timeoutMs` is the timeout for each response. */
  constructor(
    private readonly server: string,
    private readonly folder: string,
    private readonly timeoutMs: number,
  ) {}

  /** Lists a directory. Paths are relative to the export, such as `images/100`. Rejects with `NfsError`. */
  async list(path: string): Promise<NfsEntry[]> {
    const folder = await this.find(path);
    const entries: NfsEntry[] = [];
    let cookie = 0n;
    let verifier: Buffer = Buffer.alloc(8);
    for (;;) {
      const args = new XdrWriter().opaque(folder).u64(cookie).fixed(verifier).u32(16_384).u32(65_536);
      const response = await this.call(procedures.readdirplus, args);
      attributes(response);
      verifier = response.fixed(8);
      while (response.flag()) {
        response.u64();
        const name = response.text();
        cookie = response.u64();
        const fileAttributes = attributes(response);
        if (response.flag()) response.opaque();
        if (name === '.' || name === '..') continue;
        const found = fileAttributes ?? (await this.attributesOf(folder, name));
        if (found) entries.push({ name, ...found });
      }
      if (response.flag()) return entries;
    }
  }

  /** A server may omit the attributes in a listing. Returns undefined if the entry has just been removed. */
  private async attributesOf(folder: Handle, name: string): Promise<Omit<NfsEntry, 'name'> | undefined> {
    try {
      const handle = (await this.call(procedures.lookup, new XdrWriter().opaque(folder).text(name))).opaque();
      return readAttributes(await this.call(procedures.getattr, new XdrWriter().opaque(handle)));
    } catch (error) {
      if (error instanceof NfsError && ['ENOENT', 'ESTALE'].includes(error.code)) return undefined;
      throw error;
    }
  }

  async read(path: string, offset: number, length: number): Promise<Buffer> {
    const args = new XdrWriter()
      .opaque(await this.find(path))
      .u64(offset)
      .u32(length);
    const response = await this.call(procedures.read, args);
    attributes(response);
    response.u32();
    response.u32();
    return response.opaque();
  }

  async space(): Promise<NfsSpace> {
    const response = await this.call(procedures.fsstat, new XdrWriter().opaque(await this.find('')));
    attributes(response);
    const [total, free, available] = [response.u64(), response.u64(), response.u64()].map(Number);
    return { total: total ?? 0, free: free ?? 0, available: available ?? 0 };
  }

  /** Creates a directory. Succeeds if it already exists. */
  async makeFolder(path: string, mode: number): Promise<void> {
    const { folder, name } = await this.resolveParent(path);
    const args = new XdrWriter().opaque(folder).text(name);
    await this.call(procedures.mkdir, writeAttributes(args, { mode })).catch((error: unknown) => {
      if (!(error instanceof NfsError) || error.code !== 'EEXIST') throw error;
    });
  }

  async setOwner(path: string, owner: { readonly uid: number; readonly gid: number }, mode: number) {
    const args = writeAttributes(new XdrWriter().opaque(await this.find(path)), { ...owner, mode });
    await this.call(procedures.setattr, args.u32(0));
  }

  /** Creates a hard link. Rejects with EEXIST if the name is taken. */
  async link(path: string, to: string): Promise<void> {
    const file = await this.find(path);
    const { folder, name } = await this.resolveParent(to);
    await this.call(procedures.link, new XdrWriter().opaque(file).opaque(folder).text(name));
  }

  async remove(path: string): Promise<void> {
    const { folder, name } = await this.resolveParent(path);
    await this.call(procedures.remove, new XdrWriter().opaque(folder).text(name));
  }

  /** Removes a directory. Rejects with ENOTEMPTY or EEXIST if it is not empty. */
  async removeFolder(path: string): Promise<void> {
    const { folder, name } = await this.resolveParent(path);
    await this.call(procedures.rmdir, new XdrWriter().opaque(folder).text(name));
  }

  async close(): Promise<void> {
    const session = this.session;
    this.session = undefined;
    (await session?.catch(() => undefined))?.connection.close();
  }

  private async resolveParent(path: string): Promise<{ folder: Handle; name: string }> {
    const slash = path.lastIndexOf('/');
    return { folder: await this.find(path.slice(0, Math.max(slash, 0))), name: path.slice(slash + 1) };
  }

  private async find(path: string): Promise<Handle> {
    let handle = (await this.open()).root;
    for (const name of path.split('/').filter(Boolean)) {
      const response = await this.call(procedures.lookup, new XdrWriter().opaque(handle).text(name));
      handle = response.opaque();
    }
    return handle;
  }

  private async call(procedure: number, args: XdrWriter): Promise<XdrReader> {
    const { connection } = await this.open();
    const response = await connection.call(nfs, procedure, args);
    const status = response.u32();
    if (status !== 0) throw new NfsError(status);
    return response;
  }

  private async open() {
    const present = await this.session?.catch(() => undefined);
    if (present?.connection.isOpen) return present;
    this.session = this.connect();
    return this.session;
  }

  private async connect(): Promise<{ connection: RpcConnection; root: Handle }> {
    const [mountPort, nfsPort] = [await this.portOf(mountd), await this.portOf(nfs)];
    recordNfsPort(this.server, nfsPort);
    const mounts = await RpcConnection.open(this.server, mountPort, this.timeoutMs);
    try {
      const response = await mounts.call(mountd, 1, new XdrWriter().text(this.folder));
      const status = response.u32();
      if (status !== 0) throw new NfsError(status);
      const root = response.opaque();
      return { connection: await RpcConnection.open(this.server, nfsPort, this.timeoutMs), root };
    } finally {
      mounts.close();
    }
  }

  private async portOf({ program, version }: RpcProgram): Promise<number> {
    const connection = await RpcConnection.open(this.server, 111, this.timeoutMs);
    try {
      const args = new XdrWriter().u32(program).u32(version).u32(tcp).u32(0);
      const port = (await connection.call(portmapper, 3, args)).u32();
      if (port === 0) throw new Error(`the server does not offer NFS version ${version}`);
      return port;
    } finally {
      connection.close();
    }
  }
}

/** Reads an optional fattr3 structure. */
function attributes(response: XdrReader): Omit<NfsEntry, 'name'> | undefined {
  return response.flag() ? readAttributes(response) : undefined;
}

function readAttributes(response: XdrReader): Omit<NfsEntry, 'name'> {
  const type = response.u32();
  response.fixed(16);
  const [size, used] = [Number(response.u64()), Number(response.u64())];
  response.fixed(40);
  const ctime = response.u32();
  response.u32();
  return { isFolder: type === 2, isFile: type === 1, size, used, ctime };
}

/**
 * Appends a sattr3 structure, in which each field is preceded by a flag that says whether it is set. Size and
 * times are never set.
 */
function writeAttributes(
  args: XdrWriter,
  { mode, uid, gid }: { readonly mode: number; readonly uid?: number; readonly gid?: number },
): XdrWriter {
  for (const value of [mode, uid, gid]) value === undefined ? args.u32(0) : args.u32(1).u32(value);
  return args.u32(0).u32(0).u32(0);
}

/** Reads files and volumes on any node of a Proxmox VE cluster. See reader-program.ts for the other side. */
import { isIP } from 'node:net';
import { messageOf, RyokanError } from '@ryokan/api/errors.ts';
import { type Static, type TSchema, Type } from '@ryokan/api/schema/types.ts';
import { msg, type Text } from '@ryokan/api/text.ts';
import { type IdKind, type IdRange, rangesOf } from '../../host/process/user-namespace.ts';
import { allAttributeOptions, isUnreadAttribute } from '../../host/tar-attributes.ts';
import type { ByteRange, DiskReader, SourceGuest } from '../assistant/source.ts';
import { printable } from '../assistant/translate.ts';
import { invalidResponseError, parseResponse, unreachableError } from './api.ts';
import { readerProgram, responseMarker } from './reader-program.ts';
import { type SshClient, type SshCommand, transportOptions } from './ssh.ts';

export interface VolumeAddress {
  readonly node: string;
  readonly volid: string;
  readonly snapshot?: string | undefined;
}

const perl = ['perl', '-'];
const maxGreetingBytes = 64 * 1024;
const maxPieceBytes = 1024 ** 2;
const maxResponseBytes = 5 * 1024 ** 2;
const tarOptions = [
  ...['--create', '--file=-', '--format=posix', '--blocking-factor=128', '--sparse', '--numeric-owner'],
  ...['--warning=no-file-ignored', ...allAttributeOptions, '--anchored'],
];

const emptySchema = Type.Object({});
const fileSchema = Type.Object({ content: Type.Optional(Type.String()) });
const diskSchema = Type.Object({ size: Type.Integer(), stamp: Type.String() });
const membersSchema = Type.Object({
  nodename: Type.String(),
  nodelist: Type.Optional(Type.Record(Type.String(), Type.Object({ ip: Type.Optional(Type.String()) }))),
});
type Members = Static<typeof membersSchema>;
const factsSchema = Type.Object({
  /** Type of the storage. */
  type: Type.String(),
  /** Each snapshot is a separate qcow2 volume. */
  chain: Type.Boolean(),
  /** Both sizes are in bytes, and 0 if unknown. */
  size: Type.Number(),
  used: Type.Number(),
});
export type VolumeFacts = Static<typeof factsSchema>;

export class ClusterReader {
  private members: Promise<Members> | undefined;

  constructor(private readonly ssh: Pick<SshClient, 'start'>) {}

  /** Every request waits for this first one, so that a wrong password is tried only once. */
  logIn(): Promise<Members> {
    this.members ??= this.send(perl, { action: 'file', name: '.members' })
      .then((command) => resultOf(fileSchema, command))
      .then(
        ({ content = '' }) => parseResponse(membersSchema, Buffer.from(content, 'base64').toString()),
        (error: unknown) => {
          this.members = undefined;
          throw error;
        },
      );
    return this.members;
  }

  /** Returns a file of /etc/pve, or undefined if it does not exist. */
  async clusterFile(name: string): Promise<string | undefined> {
    const { nodename } = await this.logIn();
    return (await this.file(nodename, { name }))?.toString();
  }

  async file(node: string, address: { name: string } | { volid: string }): Promise<Buffer | undefined> {
    const { content } = await resultOf(fileSchema, await this.start(node, { action: 'file', ...address }));
    return content === undefined ? undefined : Buffer.from(content, 'base64');
  }

  async inspect(node: string, volids: readonly string[]): Promise<VolumeFacts[]> {
    return resultOf(Type.Array(factsSchema), await this.start(node, { action: 'inspect', volids }));
  }

  /** Returns the path of a file below `folder` of a running container that the container itself cannot read. */
  async findUnreadable(
    node: string,
    pid: number,
    folder: string,
  ): Promise<{ path?: string | undefined; isComplete: boolean }> {
    const schema = Type.Object({
      path: Type.Optional(Type.String()),
      complete: Type.Optional(Type.Integer()),
    });
    const { path, complete } = await resultOf(
      schema,
      await this.start(node, { action: 'unreadable', pid, folder }),
    );
    return { path: path && Buffer.from(path, 'base64').toString(), isComplete: complete === 1 };
  }

  /** Removes the ZFS clones through which a snapshot was read. */
  async release(node: string, volids: readonly string[], snapshot: string): Promise<void> {
    await resultOf(emptySchema, await this.start(node, { action: 'release', volids, snapshot }));
  }

  /** Sets the lock of a guest, or removes it. */
  async setLock(
    node: string,
    { type, id }: Pick<SourceGuest, 'type' | 'id'>,
    lock: string | undefined,
  ): Promise<void> {
    const command = [
      type === 'qemu' ? 'qm' : 'pct',
      ...(lock ? ['set', id, '--lock', lock] : ['unlock', id]),
    ];
    await resultOf(emptySchema, await this.start(node, { action: 'command', command }));
  }

  /** `history` becomes part of the version, because a block device has no modification time. */
  async openDisk({ node, ...volume }: VolumeAddress, history: string): Promise<DiskReader> {
    const connect = async () => {
      const command = await this.start(node, { action: 'disk', ...volume });
      return { command, ...(await readResponse(diskSchema, command)) };
    };
    const { command: first, size, stamp } = await connect();
    if (!Number.isSafeInteger(size) || size < 0) throw protocolError();
    let idle: SshCommand | undefined = first;
    const take = async () => {
      const command = idle;
      idle = undefined;
      return command ?? (await connect()).command;
    };
    return {
      size,
      version: JSON.stringify([node, volume.volid, size, stamp, history]),
      async *read(range) {
        if (range.length === 0) return;
        const command = await take();
        try {
          yield* readFrames(command, range);
          idle ??= command;
        } finally {
          // An unfinished response makes the connection unusable.
          if (idle !== command) await command.close();
        }
      },
      async checksum() {
        const command = await take();
        command.write('checksum\n');
        return (await resultOf(Type.Object({ checksum: Type.String() }), command)).checksum;
      },
      close: async () => idle?.close(),
    };
  }

  /**
   * Streams a container volume as a tar archive, or as the output of `rsync`. `ids` maps the container's IDs to those on
   * the volume.
   */
  async *readFiles(
    { node, ...volume }: VolumeAddress,
    ids: readonly IdRange[],
    rsync?: { readonly options: readonly string[]; readonly input: AsyncIterable<Buffer> },
  ): AsyncGenerator<Buffer> {
    const map = (kind: IdKind) =>
      rangesOf(ids, kind)
        .map(({ container, host, count }) => `${container} ${host} ${count}\n`)
        .join('');
    const maps = ids.length > 0 ? { uid_map: map('user'), gid_map: map('group') } : undefined;
    // The first path that the server of rsync receives is its working directory.
    const program = rsync
      ? { command: ['rsync', ...rsync.options, '.'], exclude: '--exclude=/' }
      : { command: ['tar', ...tarOptions], exclude: '--exclude=./' };
    const command = await this.start(node, { action: 'files', ...volume, maps, ...program });
    try {
      await readResponse(emptySchema, command);
      // Perl would have buffered any earlier input.
      if (rsync) command.feed(rsync.input);
      for await (const chunk of command.output.rest()) yield Buffer.from(chunk);
      const reason = (await command.finish().catch(explainDenial)).split('\n').find(isUnreadAttribute);
      if (reason)
        throw new RyokanError('failed', msg('pveSource.readFailed')`Cannot read from the source: ${reason}`);
    } finally {
      await command.close();
    }
  }

  /** Reaches another node from the connected one, with the keys that the cluster uses for its own migrations. */
  private async start(node: string, request: object): Promise<SshCommand> {
    const { nodename, nodelist } = await this.logIn();
    if (node === nodename) return this.send(perl, request);
    const ip = nodelist?.[node]?.ip ?? '';
    if (!isIP(ip)) {
      this.members = undefined;
      throw unreachableError(node, msg('pveSource.noAddress')`${nodename} does not know its address`);
    }
    // Early releases of Proxmox VE 8 have the keys only in the global file, which ssh reads as well.
    const knownHosts = `UserKnownHostsFile=/etc/pve/nodes/${node}/ssh_known_hosts ~/.ssh/known_hosts`;
    const options = ['BatchMode=yes', `HostKeyAlias=${node}`, knownHosts].flatMap((option) => ['-o', option]);
    return this.send(['ssh', ...transportOptions, ...options, `root@${ip}`, ...perl], request);
  }

  private async send(words: readonly string[], request: object): Promise<SshCommand> {
    const command = await this.ssh.start(words);
    command.write(`${readerProgram}${JSON.stringify(request)}\n`);
    return command;
  }
}

export const unreadableFileText = (path: string): Text =>
  msg(
    'pveSource.unreadableFile',
  )`The container cannot read its file '${path}', so it cannot be copied. The file belongs to a user of the source host. Remove it there, or change its owner to a user of the container.`;

/** tar and rsync run as the container's root user. */
function explainDenial(cause: unknown): never {
  const [, ofTar, ofRsync] =
    /tar: \.(.+?): Cannot \w+: Permission denied|"([^"]+)"[^"]{0,20}: Permission denied \(13\)/.exec(
      messageOf(cause),
    ) ?? [];
  const path = ofTar ?? ofRsync;
  throw path === undefined
    ? cause
    : new RyokanError('failed', unreadableFileText(printable(path)), { cause });
}

const protocolError = () =>
  invalidResponseError(msg('pveSource.unexpectedOutput')`unexpected output over SSH`);

/** Throws the reason why the output has ended early. */
async function throwExitReason(command: SshCommand): Promise<never> {
  await command.finish();
  throw protocolError();
}

async function readExactly(command: SshCommand, length: number): Promise<Buffer> {
  const bytes = await command.output.read(length);
  return bytes.length === length ? bytes : throwExitReason(command);
}

async function readResponse<Schema extends TSchema>(
  schema: Schema,
  command: SshCommand,
): Promise<Static<Schema>> {
  for (let tail = '', count = 0; tail !== responseMarker; count++) {
    if (count > maxGreetingBytes) throw protocolError();
    tail = (tail + (await readExactly(command, 1)).toString('latin1')).slice(-responseMarker.length);
  }
  const length = (await readExactly(command, 4)).readUInt32BE();
  if (length > maxResponseBytes) throw protocolError();
  return parseResponse(schema, (await readExactly(command, length)).toString());
}

async function resultOf<Schema extends TSchema>(
  schema: Schema,
  command: SshCommand,
): Promise<Static<Schema>> {
  try {
    return await readResponse(schema, command);
  } finally {
    await command.close();
  }
}

async function* readFrames(command: SshCommand, range: ByteRange): AsyncGenerator<Buffer | number> {
  // ssh delivers small pieces, each of which would pass through every layer of the copy.
  const buffer = Buffer.allocUnsafeSlow(Math.min(range.length, maxPieceBytes));
  command.write(`read ${range.offset} ${range.length}\n`);
  for (let left = range.length; left > 0; ) {
    const header = await readExactly(command, 9);
    const kind = header.toString('latin1', 0, 1);
    const length = Number(header.readBigUInt64BE(1));
    if (length === 0 || length > left || (kind !== 'D' && kind !== 'Z')) throw protocolError();
    left -= length;
    if (kind === 'Z') yield length;
    else
      for (let done = 0; done < length; done += buffer.length) {
        const piece = buffer.subarray(0, length - done);
        if ((await command.output.fill(piece)) < piece.length) await throwExitReason(command);
        yield piece;
      }
  }
}

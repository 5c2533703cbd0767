/** Reads files and volumes on any node of a Proxmox VE cluster. See reader-program.ts for the other side. */
import { isIP } from 'node:net';
import { messageOf, RyokanError } from '@ryokan/api/errors.ts';
import { type Static, Type } from '@ryokan/api/schema/types.ts';
import { msg, type Text } from '@ryokan/api/text.ts';
import { type IdKind, type IdRange, rangesOf } from '../../host/process/user-namespace.ts';
import { createOptions, isUnreadAttribute } from '../../storage/copy/files/tar/options.ts';
import type { DiskReader, SourceGuest } from '../assistant/source.ts';
import { printable } from '../assistant/translate.ts';
import { parseResponse, unreachableError } from './api.ts';
import { diskReader } from './disk-reader.ts';
import { readerProgram } from './reader-program.ts';
import { protocolError, readResponse, resultOf } from './responses.ts';
import { type SshClient, type SshCommand, transportOptions } from './ssh.ts';
import { stampProgram } from './stamp-program.ts';

export interface VolumeAddress {
  readonly node: string;
  readonly volid: string;
  readonly snapshot?: string | undefined;
  /** The volume is read while the guest writes to it. */
  readonly isChanging?: boolean;
  /** For a running container, its init process and the path at which it has mounted the volume. */
  readonly mounted?: { readonly pid: number; readonly folder: string };
}

export type FileRequest =
  'archive' | 'stamps' | { readonly options: readonly string[]; readonly input: AsyncIterable<Buffer> };

const perl = ['perl', '-'];
const tarOptions = [...createOptions, '--blocking-factor=128', '--anchored'];

const changingTarOptions = ['--ignore-failed-read', '--warning=no-file-changed', '--warning=no-file-removed'];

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

  /**
   * `history` becomes part of the version, because a block device has no modification time. `earlier` is a snapshot
   * that still exists, with the `history` under which it was read.
   */
  async openDisk(
    { node, ...volume }: VolumeAddress,
    history: string,
    earlier?: { readonly snapshot: string; readonly history: string },
  ): Promise<DiskReader> {
    const connect = async () => {
      const command = await this.start(node, { action: 'disk', ...volume });
      return { command, ...(await readResponse(diskSchema, command)) };
    };
    const { command, size, stamp } = await connect();
    if (!Number.isSafeInteger(size) || size < 0) throw protocolError();
    const versionOf = (...state: string[]) => JSON.stringify([node, volume.volid, size, ...state]);
    return diskReader({
      command,
      size,
      version: versionOf(stamp, history),
      reopen: async () => (await connect()).command,
      snapshotOf: (version) =>
        earlier && version === versionOf('', earlier.history) ? earlier.snapshot : undefined,
    });
  }

  /**
   * Streams a container volume as a tar archive, as a list of stamps, or as the output of rsync. `ids` maps the
   * container's IDs to those on the volume.
   */
  async *readFiles(
    { node, ...volume }: VolumeAddress,
    ids: readonly IdRange[],
    request: FileRequest = 'archive',
  ): AsyncGenerator<Buffer> {
    const rsync = typeof request === 'string' ? undefined : request;
    const map = (kind: IdKind) =>
      rangesOf(ids, kind)
        .map(({ container, host, count }) => `${container} ${host} ${count}\n`)
        .join('');
    const maps = ids.length > 0 ? { uid_map: map('user'), gid_map: map('group') } : undefined;
    // The first path that the server of rsync receives is its working directory.
    const program = rsync
      ? { command: ['rsync', ...rsync.options, '.'], exclude: '--exclude=/' }
      : {
          command:
            request === 'stamps'
              ? ['perl', '-e', stampProgram, '--']
              : ['tar', ...tarOptions, ...(volume.mounted ? changingTarOptions : [])],
          exclude: '--exclude=./',
        };
    const command = await this.start(node, { action: 'files', ...volume, maps, ...program });
    try {
      await readResponse(emptySchema, command);
      // Perl would have buffered any earlier input.
      if (rsync) command.feed(rsync.input);
      for await (const chunk of command.output.rest()) yield Buffer.from(chunk);
      const reason = (await command.finish().catch(explainDenial)).split('\n').find(isUnreadAttribute);
      if (reason && !volume.mounted)
        throw new RyokanError('failed', msg`[pveSource.readFailed] cannot read from the source: ${reason}`);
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
      throw unreachableError(node, msg`[pveSource.noAddress] ${nodename} does not know its address`);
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
  msg`[pveSource.unreadableFile] the container cannot read its file '${path}', so it cannot be copied. The file belongs to a user of the source host. Remove it there, or change its owner to a user of the container`;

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

/** Finds the current build of a cloud image, and downloads and verifies it. */
import { chmod, mkdir, readFile, rm, stat, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { decodeText } from '@ryokan/api/decode-text.ts';
import { readableSize } from '@ryokan/api/display/readable-size.ts';
import { RyokanError, textOf } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { datacenterOption } from '../../config-store/documents/datacenter-options.ts';
import type { GuestServices } from '../../guests/core/guest-services.ts';
import { errorCode } from '../../host/files.ts';
import { assertFileChecksum, type ExpectedChecksum } from '../../storage/sources/uploads/checksum.ts';
import { checksumOf, findChecksum } from '../../storage/sources/uploads/checksum-list.ts';
import { download, withoutPassword } from '../../storage/sources/uploads/download.ts';
import { checkSignature } from '../../storage/sources/uploads/signature.ts';
import { usableBytes } from '../../storage/sources/uploads/sparse-output.ts';
import {
  ownStagingPath,
  removeStaleStagingFiles,
  stagingPrefix,
} from '../../storage/sources/uploads/staging.ts';
import type { TaskContext } from '../../tasks/task.ts';
import { withAlternatives } from './alternatives.ts';
import { type CloudImage, isSigned, keyringOf } from './catalog.ts';

type Services = Pick<GuestServices, 'store' | 'paths'>;

const maxListBytes = 1024 ** 2;
const maxAttempts = 10;
/** How often a server that redirects to mirrors is asked, and how many complete but wrong images are downloaded. */
const maxMirrors = 6;
const maxWrongImages = 3;

const signsImage = (image: CloudImage): boolean =>
  isSigned(image) && ['asc', 'sig'].some((ending) => image.signature === `${image.file}.${ending}`);

export const hasSignedList = (image: CloudImage): boolean => isSigned(image) && !signsImage(image);

const readText = async (path: string): Promise<string> => decodeText(await readFile(path));

const isNoSpace = (error: unknown): boolean => error instanceof RyokanError && error.code === 'no-space';

export class ImageFetcher {
  private readonly folder: string;
  /** Whether a request of the current attempt was redirected, and how many wrong images its source has sent. */
  private wasRedirected = false;
  private wrongImages = 0;

  constructor(
    private readonly services: Services,
    private readonly image: CloudImage,
    private readonly task: Pick<TaskContext, 'signal' | 'log' | 'progress'>,
    /** The trash gives up this space as the download grows. */
    private readonly trashBytes = 0,
  ) {
    this.folder = join(services.paths.root, 'downloads');
  }

  /** Returns the checksum that identifies the current build. */
  async currentBuild(): Promise<ExpectedChecksum> {
    const { image, task } = this;
    if (image.checksum !== undefined) return checksumOf(image.checksum);
    if (!isSigned(image))
      task.log(
        msg`[launch.unsigned] No signature is verified for ${image.id}. Only the connection to the server protects its checksum`,
      );
    return (await this.listedBuild().catch(withAlternatives(task.signal, image.id))).checksum;
  }

  /** Downloads and verifies the checksum list, from the first source that has a valid one. */
  listedBuild(): Promise<{ readonly url: string; readonly checksum: ExpectedChecksum }> {
    const { image } = this;
    return this.fromAnySource(async (source) => {
      const url = `${source}/${image.checksums}`;
      const text = await this.withSmallFile(url, (path) =>
        hasSignedList(image) ? this.signedText(source, path) : readText(path),
      );
      const checksum = findChecksum(text, image.file);
      if (checksum) return { url: withoutPassword(url), checksum };
      throw new RyokanError(
        'not-found',
        msg`[launch.notListed] ${url} does not list '${image.file}'. Correct the entry with 'ryokan image set'`,
      );
    });
  }

  /** Returns the path of the verified file, which the caller removes. The caller holds the lock of the image. */
  fetch(build: ExpectedChecksum): Promise<string> {
    const { image, task } = this;
    // The digest in the name keeps a download from being continued with the data of another build.
    const path = join(this.folder, `${stagingPrefix}${image.id}-${build.digest.slice(0, 16)}-${image.file}`);
    const attempt = async (source: string): Promise<string> => {
      const isResumed = (await sizeOf(path)) > 0;
      await this.transfer(`${source}/${image.file}`, path);
      try {
        const note = msg`[launch.verifying] verifying the checksum`;
        await assertFileChecksum(path, build, {
          signal: task.signal,
          onProgress: (part) => task.progress(part, note),
        });
      } catch (error) {
        task.signal.throwIfAborted();
        await rm(path);
        // A power failure or another mirror may have left the wrong data.
        if (isResumed) return attempt(source);
        this.wrongImages++;
        throw error;
      }
      task.log(msg`[upload.checksumMatches] the checksum matches`);
      await chmod(path, 0o644);
      if (signsImage(image)) await this.verifyDetached(source, path);
      return path;
    };
    return this.fromAnySource(attempt).catch(withAlternatives(task.signal, image.id));
  }

  /** Continues after an interruption for as long as each attempt makes progress. */
  private async transfer(url: string, target: string): Promise<void> {
    const { task } = this;
    for (let attempt = 1; ; attempt++) {
      const resumeAt = await sizeOf(target);
      task.log(
        resumeAt > 0
          ? msg`[launch.resuming] resuming the download of ${url} at ${readableSize(resumeAt)}`
          : msg`[upload.downloading] downloading ${url}`,
      );
      try {
        await download(url, {
          ...this.connection(),
          target,
          resumeAt,
          maxBytes: resumeAt + (await usableBytes(this.folder)) + this.trashBytes,
          onProgress: (done, total) => task.progress(total ? done / total : 0, readableSize(done)),
        });
        return;
      } catch (error) {
        // The databases of the node are on this file system.
        if (isNoSpace(error)) await rm(target, { force: true });
        if (task.signal.aborted || attempt === maxAttempts || (await sizeOf(target)) <= resumeAt) throw error;
      }
    }
  }

  private async fromAnySource<T>(work: (source: string) => Promise<T>): Promise<T> {
    await mkdir(this.folder, { recursive: true });
    await chmod(this.folder, 0o711);
    await removeStaleStagingFiles(this.folder);
    const from = (url: string) => this.fromSource(url.replace(/\/$/, ''), work);
    for (const mirror of this.image.mirror ?? []) {
      try {
        return await from(mirror);
      } catch (error) {
        this.task.signal.throwIfAborted();
        this.task.log(msg`[launch.mirrorSkipped] skipping the mirror ${mirror}: ${textOf(error)}`);
      }
    }
    return from(this.image.url);
  }

  /** Some publishers redirect each request to a random mirror, so asking again gets past one that is down or outdated. */
  private async fromSource<T>(source: string, work: (source: string) => Promise<T>): Promise<T> {
    this.wrongImages = 0;
    for (let attempt = 1; ; attempt++) {
      this.wasRedirected = false;
      try {
        return await work(source);
      } catch (error) {
        const isLast = attempt === maxMirrors || this.wrongImages === maxWrongImages;
        if (this.task.signal.aborted || !this.wasRedirected || isLast || isNoSpace(error)) throw error;
        this.task.log(
          msg`[launch.anotherMirror] asking ${withoutPassword(source)} for another mirror: ${textOf(error)}`,
        );
      }
    }
  }

  /** Text outside an inline signature is dropped, because anyone could have added it. */
  private async signedText(source: string, path: string): Promise<string> {
    if (this.image.signature !== 'inline') {
      await this.verifyDetached(source, path);
      return readText(path);
    }
    // gpgv does not find the signature in a file that was saved with a byte order mark.
    const [first = 0] = await readFile(path);
    if (first >= 0xef) await writeFile(path, await readText(path));
    return this.verify(source, path);
  }

  private verifyDetached(source: string, path: string): Promise<string> {
    return this.withSmallFile(`${source}/${this.image.signature}`, (signature) =>
      this.verify(source, path, signature),
    );
  }

  private verify(source: string, file: string, signature?: string): Promise<string> {
    return this.withScratchFile(async (keyring) => {
      await writeFile(keyring, keyringOf(this.image['signing-key'] ?? ''));
      const { text, problem } = await checkSignature({ file, signature, keyring });
      if (problem !== undefined)
        throw new RyokanError(
          'failed',
          msg`[launch.badSignature] the signature of ${this.image.id} from ${source} is not valid (${problem}). If the publisher has a new key, set 'signing-key' with 'ryokan image set'`,
        );
      this.task.log(msg`[launch.signatureValid] the signature is valid`);
      return text;
    });
  }

  private withSmallFile<T>(url: string, work: (path: string) => Promise<T>): Promise<T> {
    const assertAuthentic = (address: string) => {
      const { protocol, hostname } = new URL(address);
      if (
        isSigned(this.image) ||
        protocol === 'https:' ||
        ['127.0.0.1', '[::1]', 'localhost'].includes(hostname)
      )
        return;
      throw new RyokanError(
        'state',
        msg`[launch.insecureChecksums] ${address} is not signed and could be altered in transit. Use HTTPS, or set 'checksum' or a signature with 'ryokan image set'`,
      );
    };
    return this.withScratchFile(async (target) => {
      assertAuthentic(url);
      await download(url, { ...this.connection(), target, maxBytes: maxListBytes, onStart: assertAuthentic });
      return work(target);
    });
  }

  private async withScratchFile<T>(work: (path: string) => Promise<T>): Promise<T> {
    const path = ownStagingPath(this.folder);
    try {
      return await work(path);
    } finally {
      await rm(path, { force: true });
    }
  }

  /** The servers are not restricted, because only administrators choose them. */
  private connection() {
    return {
      signal: this.task.signal,
      proxy: datacenterOption(this.services.store, 'http_proxy'),
      onRedirect: () => {
        this.wasRedirected = true;
      },
    };
  }
}

async function sizeOf(path: string): Promise<number> {
  try {
    return (await stat(path)).size;
  } catch (error) {
    if (errorCode(error) === 'ENOENT') return 0;
    throw error;
  }
}

/**
 * Shared helpers for the driver conformance suite. Provides the storage under test, volume and file fixtures,
 * and error assertions.
 */
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { type ErrorCode, RyokanError } from '@ryokan/api/errors.ts';
import { type FileContent, fileContents } from '@ryokan/api/schema/volume-id.ts';
import { expect } from 'vitest';
import type { StorageDriver, VolumeFormat } from '../core/driver.ts';

export interface ConformanceSubject {
  readonly driver: StorageDriver;
  /** Second driver instance on the same backend, which simulates another process. */
  readonly other: StorageDriver;
  /** Writes 4 KiB filled with `byte` at `offset` in an image, as a guest would. */
  poke(name: string, offset: number, byte: number): Promise<void>;
  /** Reads the byte at `offset` in an image. */
  peek(name: string, offset: number): Promise<number>;
  /**
   * Grows an image while QEMU has it open, as for a running guest. Returns the new size that QEMU sees, in
   * bytes.
   */
  growOpen?(name: string, size: number): Promise<number>;
  /**
   * Runs `work` as a second node that shares the backend, but none of this node's devices or caches. Needed for
   * the two-node tests of a shared storage.
   */
  onOtherNode?<T>(work: (node: ConformanceNode) => Promise<T>): Promise<T>;
  cleanup(): Promise<void>;
}

export type ConformanceNode = Pick<ConformanceSubject, 'driver' | 'poke' | 'peek'>;

export const MiB = 1024 * 1024;

/** A valid file name for each content type. */
export const fileNames: Readonly<Record<FileContent, string>> = {
  iso: 'debian-12.iso',
  vztmpl: 'debian-12-standard_12.7-1_amd64.tar.zst',
  backup: 'vzdump-qemu-104-2026_01_31-10_20_30.vma.zst',
  snippets: 'user-data.yaml',
  import: 'cloud.qcow2',
};

/** Wraps the storage under test. Each test gets a new instance. */
export class Bench {
  /** `folder` is a scratch directory for files that the driver will adopt. */
  constructor(
    readonly subject: ConformanceSubject,
    readonly folder: string,
  ) {}

  get driver(): StorageDriver {
    return this.subject.driver;
  }

  /** Returns the driver's default image format. */
  defaultFormat(): VolumeFormat {
    return this.driver.capabilities.imageFormats[0] as VolumeFormat;
  }

  /** Allocates a 4 MiB image. */
  allocate(vmid: number, format = this.defaultFormat()): Promise<string> {
    return this.driver.allocate({ vmid, format, size: 4 * MiB });
  }

  /** Creates a file for the driver to adopt and returns its path. */
  async source(text = 'content'): Promise<string> {
    const path = join(this.folder, `source-${Math.random()}`);
    await writeFile(path, text);
    return path;
  }

  async adopt(content: FileContent, file = fileNames[content]): Promise<string> {
    return this.driver.adopt(content, file, await this.source());
  }

  /** Returns the file content types that the driver supports. */
  contents(): FileContent[] {
    return fileContents.filter((content) => this.driver.capabilities.content.includes(content));
  }
}

/**
 * Omits `luks` if `raw` is in the list. Drivers treat encrypted images as raw, so slow tests need not cover
 * both.
 */
export const distinctFormats = (formats: readonly VolumeFormat[]): VolumeFormat[] =>
  formats.filter((format) => format !== 'luks' || !formats.includes('raw'));

/**
 * Asserts that the action rejects with one of the given error codes and a descriptive message. Returns the
 * error.
 */
export async function expectErrorCode(
  code: ErrorCode | readonly ErrorCode[],
  action: Promise<unknown> | (() => Promise<unknown>),
): Promise<RyokanError> {
  const error = await (typeof action === 'function' ? action() : action).then(
    () => new Error(`it worked, but should fail as ${String(code)}`),
    (reason: unknown) => reason,
  );
  if (!(error instanceof RyokanError)) throw error;
  expect(typeof code === 'string' ? [code] : code).toContain(error.code);
  expect(error.message.length).toBeGreaterThan(10);
  return error;
}

/** Returns the disk number at the end of a volume name. */
export function diskNumber(volume: string): number {
  return Number(/-disk-(\d+)(?:\.\w+)?$/.exec(volume)?.[1]);
}

export function extensionOf(volume: string): string {
  return /\.\w+$/.exec(volume)?.[0] ?? '';
}

/** Builds a name from `stem` (such as `vm-100-x`) with the same prefix and extension as `volume`. */
export function nameLike(volume: string, stem: string): string {
  const extension = extensionOf(volume);
  return (extension === '.subvol' ? stem.replace(/^vm-/, 'subvol-') : stem) + extension;
}

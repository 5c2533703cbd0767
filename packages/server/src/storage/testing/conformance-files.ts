/** Conformance tests for files of all content types. Part of driver-conformance.ts. */
import { stat } from 'node:fs/promises';
import { join } from 'node:path';
import { type FileContent, fileContents } from '@ryokan/api/schema/volume-id.ts';
import { describe, expect, it } from 'vitest';
import { retryWhile } from '../../util/wait-until.ts';
import { type Bench, expectErrorCode, fileNames, MiB } from './conformance-bench.ts';

/** `getBench` returns the storage for the current test. */
export function fileChecks(getBench: () => Bench): void {
  describe('files', () => {
    it('adopts, lists and removes a file of each supported content type', async ({ skip }) => {
      const bench = getBench();
      skip(bench.contents().length === 0, 'the driver stores no files');
      for (const content of bench.contents()) {
        const path = await bench.source('12345');
        const volume = await bench.driver.adopt(content, fileNames[content], path);
        await expect(stat(path)).rejects.toThrow();
        const info = await bench.driver.info(volume);
        expect(info).toMatchObject({ name: `${content}/${fileNames[content]}`, content, size: 5 });
        expect(await bench.driver.list({ content })).toEqual([info]);
        await bench.driver.remove(volume);
        await expectErrorCode('not-found', bench.driver.info(volume));
      }
    });

    it('rejects unsupported content types and images', async () => {
      const bench = getBench();
      for (const content of [...fileContents, 'images', 'rootdir'] as const) {
        if (bench.contents().includes(content as FileContent)) continue;
        const path = await bench.source();
        await expectErrorCode('unsupported', bench.driver.adopt(content, 'debian.iso', path));
        expect((await stat(path)).isFile()).toBe(true);
      }
    });

    it('does not overwrite an existing file', async ({ skip }) => {
      const bench = getBench();
      skip(bench.contents().length === 0, 'the driver stores no files');
      for (const content of bench.contents()) {
        const volume = await bench.adopt(content);
        const path = await bench.source('other content');
        await expectErrorCode('exists', bench.driver.adopt(content, fileNames[content], path));
        expect((await stat(path)).size).toBe(13);
        expect((await bench.driver.info(volume)).size).toBe(7);
      }
    });

    it('accepts only one of two concurrent files with the same name', async ({ skip }) => {
      const bench = getBench();
      const content = bench.contents()[0];
      if (!content) return skip('the driver stores no files');
      const paths = [await bench.source('a'), await bench.source('bb')];
      const results = await Promise.allSettled([
        bench.driver.adopt(content, fileNames[content], paths[0] as string),
        bench.subject.other.adopt(content, fileNames[content], paths[1] as string),
      ]);
      expect(results.map((result) => result.status).sort()).toEqual(['fulfilled', 'rejected']);
      expect(await bench.driver.list({ content })).toHaveLength(1);
    });

    it('rejects path traversal and other invalid file names', async ({ skip }) => {
      const bench = getBench();
      const names = [
        '../x.iso',
        'a/b.iso',
        '/x.iso',
        '..',
        '.hidden.iso',
        'x\0.iso',
        'x\n.iso',
        'a b.iso',
        'x,y.iso',
        '%2e.iso',
        'ünïcode.iso',
        '日本語.iso',
        `${'x'.repeat(260)}.iso`,
        '',
      ];
      skip(bench.contents().length === 0, 'the driver stores no files');
      for (const content of bench.contents()) {
        const path = await bench.source();
        for (const bad of names) await expectErrorCode('parameter', bench.driver.adopt(content, bad, path));
        expect((await stat(path)).isFile()).toBe(true);
        expect(await bench.driver.list({ content })).toEqual([]);
      }
    });

    it('fails if the source file does not exist', async ({ skip }) => {
      const bench = getBench();
      const content = bench.contents()[0];
      if (!content) return skip('the driver stores no files');
      await expect(
        bench.driver.adopt(content, fileNames[content], join(bench.folder, 'missing')),
      ).rejects.toThrow();
      expect(await bench.driver.list({ content })).toEqual([]);
    });

    it('rejects resizing a file, snapshotting it or converting it to a base image', async ({ skip }) => {
      const bench = getBench();
      skip(bench.contents().length === 0, 'the driver stores no files');
      for (const content of bench.contents()) {
        const volume = await bench.adopt(content);
        await expectErrorCode('unsupported', bench.driver.resize(volume, MiB));
        await expectErrorCode('unsupported', bench.driver.snapshotCreate(volume, 'one'));
        await expectErrorCode('unsupported', bench.driver.makeBase(volume));
      }
    });

    it('stores notes and protection for content types that support them', async ({ skip }) => {
      const bench = getBench();
      skip(bench.contents().length === 0, 'the driver stores no files');
      for (const content of bench.contents()) {
        const volume = await bench.adopt(content);
        if (!bench.driver.capabilities.attributes.includes(content)) {
          await expectErrorCode('unsupported', bench.driver.setAttributes(volume, { notes: 'x' }));
          continue;
        }
        await bench.driver.setAttributes(volume, { notes: 'zwei\nZeilen 日本', protected: true });
        expect(await bench.driver.info(volume)).toMatchObject({
          notes: 'zwei\nZeilen 日本',
          protected: true,
        });
        // A file has no version in the first moments after a change.
        await retryWhile(
          () => true,
          async () => expect(await bench.driver.list({ content })).toEqual([await bench.driver.info(volume)]),
          { intervalMs: 50, timeoutMs: 10_000 },
        );
        await expectErrorCode('state', bench.driver.remove(volume));
        await bench.driver.setAttributes(volume, { protected: false });
        expect((await bench.driver.info(volume)).notes).toBe('zwei\nZeilen 日本');
        await bench.driver.setAttributes(volume, { notes: '' });
        expect((await bench.driver.info(volume)).notes).toBeUndefined();
        await bench.driver.remove(volume);
        expect(await bench.driver.list({ content })).toEqual([]);
      }
    });

    it('reports the VMID and creation time of a backup', async ({ skip }) => {
      const bench = getBench();
      skip(!bench.driver.capabilities.content.includes('backup'), 'the driver stores no backups');
      const volume = await bench.adopt('backup');
      expect(await bench.driver.info(volume)).toMatchObject({
        vmid: 104,
        ctime: new Date(2026, 0, 31, 10, 20, 30).getTime() / 1000,
      });
      expect(await bench.driver.list({ vmid: 104 })).toHaveLength(1);
      expect(await bench.driver.list({ vmid: 105 })).toHaveLength(0);
    });
  });
}

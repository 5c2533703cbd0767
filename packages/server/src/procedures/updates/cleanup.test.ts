import { expect, test } from 'vitest';
import { assertKernelsFit } from './boot-space.ts';
import { cleanupFindings, planCleanup } from './cleanup.ts';
import { folderWith } from './testing/folder-testbed.ts';

const release = (patch: number) => `6.12.${patch}+deb13-amd64`;
const stanza = (name: string, more = '', want = 'install') =>
  `Package: ${name}\nStatus: ${want} ok installed\nVersion: 1\nArchitecture: all\nMaintainer: a\nDescription: b\n${more}\n`;

/** Plans with the real dpkg-query, for a machine with the kernels 8 to 13. */
function planFor(running: number, files: Record<string, string> = {}, packages = '') {
  const releases = [8, 9, 10, 11, 12, 13].map(release);
  const root = folderWith({
    'var/lib/dpkg/status': releases.map((name) => stanza(`linux-image-${name}`)).join('') + packages,
    ...Object.fromEntries(
      releases.flatMap((name) => ['vmlinuz', 'initrd.img'].map((file) => [`boot/${file}-${name}`, 'data'])),
    ),
    ...files,
  });
  return planCleanup({ root, kernel: release(running), bootTimeMs: 0 });
}

test.each<[string, Parameters<typeof planFor>, number[]]>([
  ['the newest kernel runs', [13], [13, 12]],
  ['a reboot is pending', [10], [13, 10, 9]],
  ['the oldest kernel runs', [8], [13, 12, 8]],
  ['the previous kernel has no initramfs', [13, { [`boot/initrd.img-${release(12)}`]: '' }], [13, 11]],
  [
    'GRUB selects an old kernel',
    [13, { 'boot/grub/grubenv': `saved_entry=gnulinux-${release(9)}-advanced` }],
    [13, 12, 9],
  ],
  [
    'an old kernel is the last proven one',
    [13, { 'boot/grub/ryokan-kernel.env': `proven=${release(9)}` }],
    [13, 12, 9],
  ],
  ['GRUB selects by position', [10, { 'etc/default/grub': 'GRUB_DEFAULT="1>6"' }], [13, 12, 11, 10, 9]],
  ['GRUB selects its first entry', [10, { 'etc/default/grub': 'GRUB_DEFAULT=0' }], [13, 10, 9]],
  ['a package is on hold', [13, {}, stanza(`linux-headers-${release(8)}`, '', 'hold')], [13, 12, 8]],
  [
    'a package needs an old kernel',
    [13, {}, stanza('driver', `Depends: linux-image-${release(8)} (= 1)\n`)],
    [13, 12, 8],
  ],
])('keeps the needed kernels if %s', async (_title, machine, kept) => {
  const { kernels } = await planFor(...machine);
  expect(kernels.filter(({ keep }) => keep).map((kernel) => kernel.release)).toEqual(kept.map(release));
});

test('includes the headers of an old kernel and the downloaded packages', async () => {
  const common = 'linux-headers-6.12.8+deb13-common';
  const headers = stanza(`linux-headers-${release(8)}`, `Depends: ${common}\n`) + stanza(common);
  const { kernels, downloads } = await planFor(13, { 'var/cache/apt/archives/a.deb': '12345' }, headers);
  expect(kernels.at(-1)?.packages).toHaveLength(3);
  expect([kernels.at(-1)?.keep, downloads]).toEqual([undefined, 5]);
});

test('warns before /boot is full, and refuses only a new kernel that cannot fit', async () => {
  const space = (freeBytes: number) => ({ freeBytes, kernelBytes: 50, initramfsBytes: 40 });
  const plan = await planFor(13);
  expect(cleanupFindings(plan, space(90))).toEqual([]);
  expect(cleanupFindings(plan, space(60))).toMatchObject([{ id: 'boot-space', severity: 'warning' }]);
  const kernel = [{ Package: `linux-image-${release(14)}` }];
  assertKernelsFit(kernel, space(60));
  assertKernelsFit([{ Package: 'openssl' }], space(0));
  expect(() => assertKernelsFit(kernel, space(49))).toThrow('pvenode updates clean');
});

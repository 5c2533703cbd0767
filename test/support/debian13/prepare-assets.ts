/**
 * Builds the test assets that need a download, because tests on Debian 13 have no network.
 * - `guests` runs on this machine and prints the value for `RYOKAN_TEST_PREBUILT`. Guests and kernels are not
 *   under test, so both releases use the same ones.
 * - `packages` runs on Debian 13 and fetches the network tools of that release.
 */
import { dirname } from 'node:path';
import { testCacheDir } from '../images/asset-cache.ts';
import { buildDebianImage } from '../images/debian-image.ts';
import { buildInstallerIso } from '../images/installer-iso.ts';
import { buildTinyGuest } from '../images/tiny-guest.ts';
import { userModeKernel } from '../lab/user-mode-lab.ts';
import { packageFiles } from '../network/network-machine.ts';
import { findWeed } from '../storage/object-store.ts';

if (process.argv[2] === 'guests') {
  const cache = testCacheDir();
  await findWeed();
  const folders = [
    dirname((await buildTinyGuest(cache)).iso),
    dirname((await buildInstallerIso(cache)).path),
    dirname((await buildDebianImage(cache)).path),
    await userModeKernel(cache),
  ];
  process.stdout.write(folders.join(':'));
} else {
  for (const name of ['ifupdown2', 'isc-dhcp-client']) await packageFiles([name]);
}

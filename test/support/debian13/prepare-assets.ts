/**
 * Builds the test assets that need a download, because tests on Debian 13 have no network.
 * - `guests` runs on this machine and prints the value for `RYOKAN_TEST_PREBUILT`. Guests and kernels are not
 *   under test, so both releases use the same ones.
 * - `packages` runs on Debian 13 and fetches the network tools and applications of that release.
 *
 * The other arguments are the files that the tests import. An asset is built only if its builder is among them.
 */

import { dirname } from 'node:path';
import { unpackIfupdown2 } from '@ryokan/admin/lab/lab-network.ts';
import { nginxImage } from '../images/application-images.ts';
import { testCacheDir } from '../images/asset-cache.ts';
import { ensureTiny } from '../images/built-in-image.ts';
import { caddyFiles } from '../images/caddy.ts';
import { buildDebianImage } from '../images/debian-image.ts';
import { ensureDockerImage } from '../images/docker-image.ts';
import { buildInstallerIso } from '../images/installer-iso.ts';
import { buildTinyGuest } from '../images/tiny-guest.ts';
import { vmwareDebian } from '../images/vmware-debian.ts';
import { userModeKernel } from '../lab/user-mode-lab.ts';
import { packageFiles } from '../network/network-machine.ts';
import { oldRelease, oldReleaseMissing } from '../node/old-release.ts';
import { findWeed } from '../storage/object-store.ts';
import { previousRelease } from '../upgrade/previous-release.ts';

const [step, ...imported] = process.argv.slice(2);
const isImported = (module: string) => imported.includes(`test/support/${module}.ts`);

if (step === 'guests') {
  const cache = testCacheDir();
  const folders: string[] = [];
  if (isImported('storage/object-store')) await findWeed();
  if (isImported('images/built-in-image')) await ensureTiny();
  if (isImported('images/docker-image')) await ensureDockerImage();
  if (isImported('images/tiny-guest')) folders.push(dirname((await buildTinyGuest(cache)).iso));
  if (isImported('images/installer-iso')) folders.push(dirname((await buildInstallerIso(cache)).path));
  if (isImported('images/debian-image')) folders.push(dirname((await buildDebianImage(cache)).path));
  if (isImported('images/vmware-debian')) folders.push(dirname((await vmwareDebian()).disk));
  if (isImported('lab/user-mode-lab')) folders.push(await userModeKernel(cache));
  if (isImported('node/old-release') && !(await oldReleaseMissing(previousRelease)))
    folders.push(await oldRelease(cache, previousRelease));
  process.stdout.write(folders.join(':'));
} else {
  await unpackIfupdown2();
  // This builds all application images.
  if (isImported('images/application-images')) await nginxImage();
  if (isImported('images/caddy')) await caddyFiles();
  if (isImported('network/network-machine'))
    for (const name of ['ifupdown2', 'isc-dhcp-client']) await packageFiles([name]);
}

/** The image of stacks: Debian 13 with its Docker and Compose, as a container template and as a cloud image. */

import { createHash } from 'node:crypto';
import { rename } from 'node:fs/promises';
import { join } from 'node:path';
import { stackFolder } from '@ryokan/api/schema/images/stack.ts';
import { msg } from '@ryokan/api/text.ts';
import { stackUnit } from '../../guests/stack/layout.ts';
import { run } from '../../host/process/exec.ts';
import { bootFiles, defaultEngineSettings, engineSettingsFile, settingsText } from '../stack/engine-files.ts';
import type { BuiltImage } from './built-images.ts';
import { type Additions, buildDebianCloudImage, buildDebianRoot } from './debian-cloud.ts';

const revision = 1;

const docker: Additions = {
  packages: ['docker.io', 'docker-cli', 'docker-compose', 'iptables', 'xz-utils'],
  files: {
    ...bootFiles,
    [engineSettingsFile]: settingsText(defaultEngineSettings),
    // A service may publish port 53.
    'etc/systemd/resolved.conf.d/stack.conf': '[Resolve]\nDNSStubListener=no\nLLMNR=no\nMulticastDNS=no\n',
    'etc/systemd/journald.conf.d/stack.conf': '[Journal]\nSystemMaxUse=100M\n',
    // Docker waits for this unit, and a boot test has no network.
    'etc/systemd/system/systemd-networkd-wait-online.service.d/stack.conf':
      '[Service]\nExecStart=\nExecStart=-/usr/lib/systemd/systemd-networkd-wait-online --any --ipv4 --operational-state=routable --timeout=30\n',
    'etc/tmpfiles.d/stack.conf': `d ${stackFolder}\n`,
  },
  units: [stackUnit],
  sizeMiB: 1024,
};

const recipe = createHash('sha256')
  .update(JSON.stringify([revision, docker]))
  .digest('hex')
  .slice(0, 12);

export const dockerContainerImage: BuiltImage = {
  name: 'docker-container',
  recipe,
  files: ['docker.tar.zst'],
  async build(target, work, context) {
    const { root } = await buildDebianRoot(work, docker, context);
    context.step?.(0.9, msg`[imageBuild.writing] writing the image`);
    const attributes = ['--numeric-owner', '--xattrs', '--xattrs-include=security.capability'];
    // The archive is unpacked for each launch, and nobody reads these in a stack.
    const excluded = [
      './usr/share/locale/*',
      './usr/share/man/*',
      './usr/share/info/*',
      './dev/*',
      './var/cache/apt/*.bin',
    ];
    const args = [...attributes, ...excluded.map((pattern) => `--exclude=${pattern}`)];
    await run('tar', ['--zstd', ...args, '-cf', join(target, this.files[0]), '-C', root, '.'], {
      signal: context.signal,
    });
  },
};

export const dockerVmImage: BuiltImage = {
  name: 'docker-vm',
  recipe,
  files: ['docker.qcow2'],
  async build(target, work, context) {
    await rename(await buildDebianCloudImage(work, context, docker), join(target, this.files[0]));
  },
};

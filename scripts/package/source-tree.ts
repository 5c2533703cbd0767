/** Writes the tree that dpkg-buildpackage builds: debian/ from packaging/debian, and files/PACKAGE/ from dist/. */
import { cpSync, mkdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { clientCommands } from '@ryokan/admin/client-commands.ts';
import { copyProgramFiles, programFiles } from '@ryokan/admin/program-files.ts';
import { installedUnits } from '@ryokan/admin/systemd.ts';
import { packageFolder } from '@ryokan/server/host/install-layout.ts';
import { installedVersion } from '@ryokan/server/host/version.ts';
import { completionScript } from '../../packages/cli/src/completion-scripts.ts';
import { readAlternatives, unusedServices } from '../build/debian.ts';
import { inProject } from '../checkout.ts';
import { addKernelTrial } from './kernel-trial.ts';
import { manualPages } from './manual-pages.ts';
import { addNodeJs, nodeJsLicense, packagedNode } from './nodejs.ts';
import { keyringPath } from './repository.ts';
import type { SigningKey } from './signing-key.ts';
import { thirdPartyLicenses } from './third-party-licenses.ts';
import { addTinyImage } from './tiny-image.ts';

/** The entries of debian-packages.txt that only a checkout needs. The package contains compiled programs. */
export const compilerPackages = ['gcc', 'libc6-dev', 'libcrypt-dev', 'libssl-dev'];

export async function writeSourceTree(root: string, key: SigningKey): Promise<void> {
  const { SOURCE_DATE_EPOCH } = process.env;
  const date = SOURCE_DATE_EPOCH ? new Date(Number(SOURCE_DATE_EPOCH) * 1000) : new Date();
  writeDebianFolder(join(root, 'debian'), date);
  writePrograms(join(root, 'files/ryokan'));
  await addTinyImage(join(root, 'files/ryokan'));

  const manualPage = manualPages(date);
  const ryokan = { name: 'ryokan', folder: '/usr/bin', summary: 'run and manage a virtualization node' };
  for (const command of [ryokan, ...clientCommands]) {
    const { name, folder } = command;
    const files = join(root, 'files', command === ryokan ? 'ryokan' : 'ryokan-commands');
    mkdirSync(join(files, folder), { recursive: true });
    symlinkSync(`../lib/ryokan/${command === ryokan ? 'ryokan' : 'cli.cjs'}`, join(files, folder, name));
    write(join(files, `usr/share/man/man8/${name}.8`), manualPage(command));
    write(join(files, 'usr/share/bash-completion/completions', name), completionScript('bash', [name]) ?? '');
  }
  await key.exportPublicKey(join(root, 'files/ryokan-archive-keyring', keyringPath));
}

function writeDebianFolder(debian: string, date: Date): void {
  cpSync(inProject('packaging', 'debian'), debian, { recursive: true });
  const { DEBFULLNAME = 'Ryokan maintainers', DEBEMAIL = 'maintainers@ryokan.example' } = process.env;
  const maintainer = `${DEBFULLNAME} <${DEBEMAIL}>`;
  const depends = readAlternatives(inProject('packaging', 'debian-packages.txt'), '13')
    .map((names) => names.join(' | '))
    .filter((entry) => !compilerPackages.includes(entry))
    // login is essential up to Debian 12, whose lintian accepts such a dependency only with a version.
    .map((entry) => (entry === 'login' ? 'login (>= 1:4.13)' : entry));
  replaceIn(join(debian, 'control'), '@MAINTAINER@', maintainer);
  replaceIn(join(debian, 'control'), '@DEPENDS@', [...new Set(depends)].join(', '));
  const masks = Object.entries(unusedServices).map(
    ([name, units]) => `  mask_unless_installed ${name} ${units.join(' ')}`,
  );
  replaceIn(join(debian, 'ryokan.preinst'), '@MASK_UNUSED_SERVICES@', masks.join('\n'));
  const version = installedVersion();
  const time = date.toUTCString().replace('GMT', '+0000');
  write(
    join(debian, 'changelog'),
    `ryokan (${version}) trixie; urgency=medium\n\n  * See CHANGELOG.md.\n\n -- ${maintainer}  ${time}\n`,
  );
}

function writePrograms(files: string): void {
  const folder = join(files, packageFolder);
  copyProgramFiles(programFiles(inProject('dist')), folder);
  addNodeJs(files);
  addKernelTrial(files);
  replaceIn(join(folder, 'ryokan'), '\nnode=node\n', `\nnode=${packagedNode}\n`);
  for (const name of ['cli.cjs', 'cli-yaml.cjs'])
    replaceIn(join(folder, name), '#!/usr/bin/env -S node --\n', `#!${packagedNode} --\n`);
  for (const name of installedUnits) {
    const unit = readFileSync(inProject('packaging', name), 'utf8')
      .replaceAll('@RYOKAN@', '/usr/bin/ryokan')
      .replaceAll('@FOLDER@', packageFolder);
    write(join(files, 'usr/lib/systemd/system', name), unit);
  }
  write(
    join(files, 'etc/needrestart/conf.d/ryokan.conf'),
    readFileSync(inProject('packaging/debian/needrestart.conf'), 'utf8'),
  );
  write(
    join(files, 'usr/lib/sysctl.d/60-ryokan-containers.conf'),
    readFileSync(inProject('packaging/debian/sysctl.conf'), 'utf8'),
  );
  write(
    join(files, 'usr/share/doc/ryokan/third-party-licenses'),
    `${thirdPartyLicenses()}\n${nodeJsLicense()}`,
  );
  for (const name of ['CHANGELOG.md', 'CHANGELOG.ja.md'])
    cpSync(inProject(name), join(files, 'usr/share/doc/ryokan', name));
  cpSync(inProject('docs/guide'), join(files, 'usr/share/doc/ryokan/guide'), { recursive: true });
}

function write(path: string, text: string): void {
  mkdirSync(dirname(path), { recursive: true });
  writeFileSync(path, text);
}

function replaceIn(path: string, placeholder: string, value: string): void {
  const text = readFileSync(path, 'utf8');
  if (!text.includes(placeholder)) throw new Error(`${path} does not contain ${JSON.stringify(placeholder)}`);
  writeFileSync(
    path,
    text.replace(placeholder, () => value),
  );
}

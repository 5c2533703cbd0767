/** Lists the npm packages in Ryokan and the Debian packages on the ISO, with their licenses, as CycloneDX. */
import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { readTextIfPresent } from '@ryokan/server/host/files.ts';
import { run } from '@ryokan/server/host/process/exec.ts';
import { inProject } from '../checkout.ts';
import { type BaseSystem, packageFields, packageFiles } from '../iso/base-system.ts';
import { bundledPackages } from '../package/third-party-licenses.ts';

const component = (name: string, version: string, purl: string, licenses: readonly string[]) => ({
  type: 'library',
  'bom-ref': purl,
  name,
  version,
  purl,
  licenses: licenses.map((license) => ({ license: { name: license } })),
});

/** `work` is a scratch folder. */
export async function billOfMaterials(version: string, base: BaseSystem, work: string): Promise<string> {
  const npm = bundledPackages().map(({ name, version, license }) =>
    component(name, version, `pkg:npm/${name.replace('@', '%40')}@${version}`, [
      license ?? 'See /usr/share/doc/ryokan/third-party-licenses',
    ]),
  );
  const all = [...npm, ...(await debianComponents(base, join(work, 'pool')))];
  const { license } = JSON.parse(readTextIfPresent(inProject('package.json')) ?? '{}') as { license: string };
  const ryokan = component('ryokan', version, `pkg:generic/ryokan@${encodeURIComponent(version)}`, [license]);
  // Without this component, vulnerability scanners ignore all Debian packages.
  const debian = { type: 'operating-system', 'bom-ref': 'debian', name: 'debian', version: '13' };
  const document = {
    bomFormat: 'CycloneDX',
    specVersion: '1.5',
    version: 1,
    metadata: { timestamp: new Date().toISOString(), component: { ...ryokan, type: 'application' } },
    components: [debian, ...new Map(all.map((entry) => [entry.purl, entry])).values()],
  };
  return `${JSON.stringify(document, null, 1)}\n`;
}

async function debianComponents(base: BaseSystem, unpacked: string) {
  // The documentation folder of a package in the pool can be a link to that of an installed package.
  mkdirSync(unpacked);
  await run('cp', ['--archive', '--parents', 'usr/share/doc', unpacked], { cwd: base.root });
  for (const file of packageFiles(base)) await run('dpkg-deb', ['--extract', file, unpacked]);
  const fields = ['Package', 'Version', 'Architecture', 'source:Package', 'source:Version'];
  return (await packageFields(base, fields)).map((row) => debianComponent(row, unpacked));
}

function debianComponent(row: readonly string[], root: string) {
  const [name = '', version = '', arch, source = '', sourceVersion = ''] = row;
  const path = `/usr/share/doc/${name}/copyright`;
  const licenses = licensesIn(readTextIfPresent(join(root, path)) ?? '');
  // Debian's security tracker knows only source packages.
  // `upstream` is the notation of Syft, and the properties are those of Trivy.
  const qualifiers = `arch=${arch}&distro=debian-13&upstream=${encodeURIComponent(`${source}@${sourceVersion}`)}`;
  const purl = `pkg:deb/debian/${encodeURIComponent(name)}@${encodeURIComponent(version)}?${qualifiers}`;
  return {
    ...component(name, version, purl, licenses.length > 0 ? licenses : [`See ${path}`]),
    // Debian's mirrors drop the source of a version once it is superseded.
    externalReferences: [
      {
        type: 'distribution',
        comment: 'Source code',
        url: `https://snapshot.debian.org/package/${encodeURIComponent(source)}/${encodeURIComponent(sourceVersion)}/`,
      },
    ],
    properties: [
      { name: 'aquasecurity:trivy:SrcName', value: source },
      { name: 'aquasecurity:trivy:SrcVersion', value: sourceVersion },
    ],
  };
}

/** Returns the licenses of a machine-readable copyright file of Debian. Those of a free text are not guessed. */
export function licensesIn(copyright: string): string[] {
  if (!/^Format(?:-Specification)?:/im.test(copyright)) return [];
  return [...new Set([...copyright.matchAll(/^License:[ \t]*(\S.*)/gm)].map(([, name = '']) => name.trim()))];
}

/** Lists Node.js, the npm packages, and the Debian packages on the ISO and in the image tiny, with their licenses, as CycloneDX. */
import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { readTextIfPresent } from '@ryokan/server/host/files.ts';
import { run } from '@ryokan/server/host/process/exec.ts';
import type { DebianPackage } from '@ryokan/server/launch/builders/apt-download.ts';
import { shippedTinyFolder } from '@ryokan/server/launch/builders/tiny-store.ts';
import { inProject } from '../checkout.ts';
import { type BaseSystem, packageFields, packageFiles } from '../iso/base-system.ts';
import { bundledPackages } from '../package/third-party-licenses.ts';
import type { ShippedImage } from '../package/tiny-image.ts';

const component = (name: string, version: string, purl: string, licenses: readonly string[]) => ({
  type: 'library',
  'bom-ref': purl,
  name,
  version,
  purl,
  licenses: licenses.map((license) => ({ license: { name: license } })),
});

/** `work` is a scratch folder. */
export async function billOfMaterials(
  version: string,
  base: BaseSystem,
  tiny: ShippedImage,
  work: string,
): Promise<string> {
  const npm = bundledPackages().map(({ name, version, license }) =>
    component(name, version, `pkg:npm/${name.replace('@', '%40')}@${version}`, [
      license ?? 'See /usr/share/doc/ryokan/third-party-licenses',
    ]),
  );
  const inTiny = tiny.packages.map((entry) =>
    debianComponent(entry, tiny.debian.release, tiny.copyrightOf(entry), `${shippedTinyFolder}/copyright`),
  );
  const { node } = process.versions;
  const nodeJs = component('node', node, `pkg:generic/node@${node}`, ['MIT']);
  const all = [nodeJs, ...npm, ...inTiny, ...(await debianComponents(base, join(work, 'pool')))];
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
  return (await packageFields(base, fields)).map((row) => {
    const [name = '', version = '', architecture = '', source = '', sourceVersion = ''] = row;
    const path = `/usr/share/doc/${name}/copyright`;
    const copyright = readTextIfPresent(join(unpacked, path)) ?? '';
    return debianComponent({ name, version, architecture, source, sourceVersion }, '13', copyright, path);
  });
}

/** `path` is where an installed node has the text `copyright`. */
function debianComponent(
  entry: Omit<DebianPackage, 'builtUsing'>,
  release: string,
  copyright: string,
  path: string,
) {
  const { name, version, architecture, source, sourceVersion } = entry;
  const licenses = licensesIn(copyright);
  // Debian's security tracker knows only source packages.
  // `upstream` is the notation of Syft, and the properties are those of Trivy.
  const qualifiers = `arch=${architecture}&distro=debian-${release}&upstream=${encodeURIComponent(`${source}@${sourceVersion}`)}`;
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

/**
 * Templates that every node offers without a catalog. Debian is built from its packages, Ubuntu and Alpine come from
 * the LXC image server, and common applications are pulled from their registry.
 * They are listed and downloaded like catalog templates.
 */
import { existsSync } from 'node:fs';
import { parseImageReference } from '@ryokan/api/schema/images/image-reference.ts';
import { type AnyText, msg, withTexts } from '@ryokan/api/text.ts';
import type { BuildParams } from './distribution.ts';
import { type ImageName, imageServer } from './image-server.ts';
import type { OfferedTemplate } from './index-format.ts';

/** Describes how a default template is obtained. */
export type TemplateSource =
  | { readonly kind: 'build'; readonly distribution: BuildParams['distribution']; readonly suite: string }
  | ({ readonly kind: 'download' } & ImageName)
  | { readonly kind: 'pull'; readonly reference: string };

export interface DefaultTemplate {
  readonly offer: OfferedTemplate;
  readonly from: TemplateSource;
}

/** Maps Node.js architecture names to Debian's. */
const architectures: Readonly<Record<string, string>> = { x64: 'amd64', arm64: 'arm64' };

const releases = [
  { version: '13', suite: 'trixie' },
  { version: '12', suite: 'bookworm' },
] as const;

/** The flavors are those in the catalog of Proxmox VE, because installation scripts search for them. */
const prebuiltSystems = [
  { distribution: 'ubuntu', label: 'Ubuntu', flavor: 'standard', version: '26.04', release: 'resolute' },
  { distribution: 'ubuntu', label: 'Ubuntu', flavor: 'standard', version: '24.04', release: 'noble' },
  { distribution: 'ubuntu', label: 'Ubuntu', flavor: 'standard', version: '22.04', release: 'jammy' },
  { distribution: 'alpine', label: 'Alpine Linux', flavor: 'default', version: '3.24', release: '3.24' },
  { distribution: 'alpine', label: 'Alpine Linux', flavor: 'default', version: '3.23', release: '3.23' },
] as const;

interface CatalogImage {
  /** The tag points to the latest release of that version series. */
  readonly reference: string;
  readonly headline: AnyText;
  /** The folders with data that the image does not declare as volumes, in the form of a launch's `volume`. */
  readonly volumes?: readonly string[];
}

export const catalogImages: readonly CatalogImage[] = [
  {
    reference: 'docker.io/library/caddy:2',
    headline: msg`[templates.caddy] Caddy: web server with automatic HTTPS`,
    volumes: ['/data:1G', '/config:128M', '/etc/caddy:128M', '/srv'],
  },
  {
    reference: 'docker.io/library/httpd:2.4',
    headline: 'Apache HTTP Server',
    volumes: ['/usr/local/apache2/conf:128M', '/usr/local/apache2/htdocs'],
  },
  {
    reference: 'docker.io/library/mariadb:lts',
    headline: msg`[templates.mariadb] MariaDB: database server; set the variable MARIADB_ROOT_PASSWORD`,
  },
  {
    reference: 'docker.io/library/nginx:stable',
    headline: msg`[templates.nginx] nginx: web server and reverse proxy`,
    volumes: ['/etc/nginx/conf.d:128M', '/usr/share/nginx/html'],
  },
  {
    reference: 'docker.io/library/postgres:17',
    headline: msg`[templates.postgres] PostgreSQL: database server; set the variable POSTGRES_PASSWORD`,
  },
  {
    reference: 'docker.io/valkey/valkey:8',
    headline: msg`[templates.valkey] Valkey: in-memory data store`,
    volumes: ['/data'],
  },
];

/** Every version of an image has the same folders, and so has its copy in a mirror. */
export function catalogVolumes(reference = ''): readonly string[] {
  const repositoryOf = (text: string) => parseImageReference(text)?.repository;
  return (
    catalogImages.find((image) => repositoryOf(image.reference) === repositoryOf(reference))?.volumes ?? []
  );
}

/** Section names in the template list, in the style of the Proxmox VE catalog. */
const sections = { build: 'system', pull: 'oci' } as const;

export function defaultTemplates(arch = process.arch): DefaultTemplate[] {
  const architecture = architectures[arch] ?? arch;
  const systems = releases.map(({ version, suite }): DefaultTemplate => {
    const name = `debian-${version}-standard`;
    const headline = msg`[templates.debian] Debian ${version} (${suite}), built from its packages`;
    return {
      from: { kind: 'build', distribution: 'debian', suite },
      offer: {
        template: `${name}_${version}_${architecture}.tar.zst`,
        package: name,
        version,
        architecture,
        type: 'lxc',
        os: `debian-${version}`,
        section: sections.build,
        ...withTexts({ headline, description: headline }),
        source: 'http://deb.debian.org/debian',
        location: `dists/${suite}`,
      },
    };
  });
  const prebuilt = prebuiltSystems.map(
    ({ distribution, label, flavor, version, release }): DefaultTemplate => {
      const name = `${distribution}-${version}-${flavor}`;
      const headline = msg`[templates.prebuilt] ${label} ${version}, image of the Linux Containers project`;
      return {
        from: { kind: 'download', server: imageServer, distribution, release, architecture },
        offer: {
          template: `${name}_${version}_${architecture}.tar.xz`,
          package: name,
          version,
          architecture,
          type: 'lxc',
          os: `${distribution}-${version}`,
          section: sections.build,
          ...withTexts({ headline, description: headline }),
          source: imageServer,
          location: `images/${distribution}/${release}/${architecture}/default`,
        },
      };
    },
  );
  const applications = catalogImages.map(({ reference, headline }): DefaultTemplate => {
    const at = reference.lastIndexOf('/');
    const [name = '', version = ''] = reference.slice(at + 1).split(':');
    return {
      from: { kind: 'pull', reference },
      offer: {
        template: `${name}_${version}.tar`,
        package: name,
        version,
        architecture,
        type: 'oci',
        os: 'unmanaged',
        section: sections.pull,
        ...withTexts({ headline, description: headline }),
        source: `docker://${reference.slice(0, at)}`,
        location: `${name}:${version}`,
      },
    };
  });
  return [...systems.filter(isKnownSuite), ...prebuilt, ...applications];
}

/**
 * Returns false if the installed debootstrap is too old to support the release. If debootstrap is missing,
 * the template is still offered and the build reports the problem.
 */
function isKnownSuite({ from }: DefaultTemplate): boolean {
  const scripts = '/usr/share/debootstrap/scripts';
  return from.kind !== 'build' || !existsSync(scripts) || existsSync(`${scripts}/${from.suite}`);
}

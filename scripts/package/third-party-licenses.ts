/** Collects the license texts of the npm packages that the programs and the Web UI include. */
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { inProject } from '../checkout.ts';

interface LockedPackage {
  readonly version?: string;
  readonly license?: string;
  readonly dev?: boolean;
  /** A development dependency that is also an optional peer of another package, as TypeScript is. */
  readonly devOptional?: boolean;
  readonly optionalDependencies?: Readonly<Record<string, string>>;
  readonly link?: boolean;
}

export function bundledPackages(): {
  folder: string;
  name: string;
  version: string;
  license: string | undefined;
}[] {
  const lock = JSON.parse(readFileSync(inProject('package-lock.json'), 'utf8'));
  const locked = Object.entries<LockedPackage>(lock.packages);
  const tools = locked
    .filter(([, { devOptional }]) => devOptional)
    .flatMap(([folder, { optionalDependencies = {} }]) => [
      folder,
      ...Object.keys(optionalDependencies).map((name) => `node_modules/${name}`),
    ]);
  return locked
    .filter(([folder, { dev, link }]) => folder.includes('node_modules/') && !dev && !link)
    .filter(([folder]) => !tools.includes(folder) && existsSync(inProject(folder)))
    .map(([folder, { version = '', license }]) => ({
      folder,
      name: folder.split('node_modules/').at(-1) ?? '',
      version,
      license: license ?? legacyLicense(folder),
    }));
}

/** The lock file omits the deprecated field `licenses`. */
function legacyLicense(folder: string): string | undefined {
  const { licenses }: { licenses?: { type: string }[] } = JSON.parse(
    readFileSync(inProject(folder, 'package.json'), 'utf8'),
  );
  return licenses?.map(({ type }) => type).join(' OR ');
}

export function thirdPartyLicenses(): string {
  return bundledPackages()
    .map(({ folder, name, version, license }) => {
      const texts = readdirSync(inProject(folder), { withFileTypes: true })
        .filter((entry) => entry.isFile() && /^(?:licen[cs]e|copying|notice|authors)/i.test(entry.name))
        .map((entry) => readFileSync(inProject(folder, entry.name), 'utf8').trim());
      const heading = `==== ${name} ${version}${license ? ` (${license})` : ''}`;
      return `${[heading, ...texts].join('\n\n')}\n`;
    })
    .join('\n');
}

/** Collects the license texts of the npm packages that the programs and the Web UI include. */
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { inProject } from '../checkout.ts';

interface LockedPackage {
  readonly version?: string;
  readonly license?: string;
  readonly dev?: boolean;
  readonly link?: boolean;
}

export function bundledPackages(): {
  folder: string;
  name: string;
  version: string;
  license: string | undefined;
}[] {
  const lock = JSON.parse(readFileSync(inProject('package-lock.json'), 'utf8'));
  return Object.entries<LockedPackage>(lock.packages)
    .filter(([folder, { dev, link }]) => folder.includes('node_modules/') && !dev && !link)
    .filter(([folder]) => existsSync(inProject(folder)))
    .map(([folder, { version = '', license }]) => ({
      folder,
      name: folder.split('node_modules/').at(-1) ?? '',
      version,
      license,
    }));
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

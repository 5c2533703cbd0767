/** Collects the license texts of the npm packages that the programs and the Web UI include. */
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { inProject } from '../checkout.ts';

interface LockedPackage {
  readonly version?: string;
  readonly license?: string;
  readonly dev?: boolean;
  readonly link?: boolean;
}

export function thirdPartyLicenses(): string {
  const lock = JSON.parse(readFileSync(inProject('package-lock.json'), 'utf8'));
  return Object.entries<LockedPackage>(lock.packages)
    .filter(([folder, { dev, link }]) => folder.includes('node_modules/') && !dev && !link)
    .filter(([folder]) => existsSync(inProject(folder)))
    .map(([folder, { version, license }]) => {
      const texts = readdirSync(inProject(folder), { withFileTypes: true })
        .filter((entry) => entry.isFile() && /^(?:licen[cs]e|copying|notice|authors)/i.test(entry.name))
        .map((entry) => readFileSync(inProject(folder, entry.name), 'utf8').trim());
      const heading = `==== ${folder.split('node_modules/').at(-1)} ${version}${license ? ` (${license})` : ''}`;
      return `${[heading, ...texts].join('\n\n')}\n`;
    })
    .join('\n');
}

/** The Debian packages that tests need. */
import { readPackageList } from '../build/debian.ts';
import { inProject } from '../checkout.ts';

export const nodePackages = () => readPackageList(inProject('packaging', 'debian-packages.txt'));

export function integrationPackages(): string[] {
  return [...new Set([...nodePackages(), ...readPackageList(inProject('test', 'packages.txt'))])];
}

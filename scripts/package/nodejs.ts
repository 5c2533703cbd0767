/** The package includes the Node.js that builds it, because that of Debian 13 is too old. */
import { copyFileSync } from 'node:fs';
import { join } from 'node:path';
import { Problem } from '@ryokan/admin/terminal.ts';
import { readTextIfPresent } from '@ryokan/server/host/files.ts';
import { packageFolder } from '@ryokan/server/host/install-layout.ts';

export const packagedNode = join(packageFolder, 'node');

/** `files` is the root of the package's files. */
export function addNodeJs(files: string): void {
  const needsOwnLibraries = Object.entries(process.config.variables).some(
    ([name, value]) => name.startsWith('node_shared') && value === true,
  );
  if (needsOwnLibraries)
    throw new Problem(
      `${process.execPath} loads libraries that a node does not have; build the package with Node.js from nodejs.org`,
    );
  copyFileSync(process.execPath, join(files, packagedNode));
}

/** The archive from nodejs.org has the license in its top folder. */
export function nodeJsLicense(): string {
  const source = `https://github.com/nodejs/node/blob/${process.version}/LICENSE`;
  const text = readTextIfPresent(join(process.execPath, '../../LICENSE')) ?? '';
  return `==== Node.js ${process.versions.node} (MIT)\n\n${source}\n\n${text}`;
}

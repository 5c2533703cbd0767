/**
 * Builds the CLI as one minified CommonJS file, which starts 8 ms faster than an ES module. Also emits the
 * YAML library as a separate file and generates two manifests from the method registry.
 */
import { hash } from 'node:crypto';
import { mkdirSync, renameSync, writeFileSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { Script } from 'node:vm';
import type { BuildOptions, Plugin } from 'esbuild';
import type { BuiltManifest } from './src/manifest-build.ts';
import { formatManifest } from './src/manifest-file.ts';

export interface CliBuild {
  /** Path of packages/cli. */
  readonly folder: string;
  readonly outdir: string;
  /** Ryokan version. */
  readonly version: string;
}

/**
 * The first statement of every program. Node.js abandons the connection attempt to each address of a name but the
 * last after 250 ms, so a server on another continent is unreachable if its last address is IPv6 and the host has no
 * IPv6 route. Two seconds cover a satellite link and one lost packet.
 */
export const networkDefaults =
  "process.getBuiltinModule('node:net').setDefaultAutoSelectFamilyAttemptTimeout(2000);";

/** Another Node.js may come first in the user's PATH, such as Debian's. */
const versionCheck =
  "if(parseInt(process.versions.node)<26){console.error('ryokan: Node.js 26 or newer is needed, found: '+process.version);process.exit(1)}";

const common = {
  bundle: true,
  platform: 'node',
  target: 'node26',
  legalComments: 'none',
  logLevel: 'silent',
  write: false,
} as const satisfies BuildOptions;

/**
 * Writes cli.cjs, cli-main.js with its cache, cli-yaml.cjs, cli-manifest.json and cli-help.json, each atomically.
 * Errors from esbuild propagate to the caller.
 */
export async function buildCli(request: CliBuild): Promise<void> {
  const { outdir } = request;
  const [programs, main, { manifest, help }] = await Promise.all([
    bundlePrograms(request),
    bundleMain(request),
    readRegistry(request),
  ]);
  mkdirSync(outdir, { recursive: true });
  writeFileAtomically(join(outdir, 'cli-manifest.json'), formatManifest(manifest));
  writeFileAtomically(join(outdir, 'cli-help.json'), JSON.stringify(help));
  writeFileAtomically(join(outdir, 'cli-main.js'), main.source);
  writeFileAtomically(join(outdir, 'cli-main.cache'), main.cache);
  for (const file of programs) writeFileAtomically(file.path, file.contents, 0o755);
}

const commonJs = {
  ...common,
  minify: true,
  format: 'cjs',
  // Compile `import()` to `require()`, so that Node.js does not have to initialize its ES module loader.
  supported: { 'dynamic-import': false },
} as const satisfies BuildOptions;

/** Returns the two files that src/bin/loader.ts reads. */
async function bundleMain({ folder }: CliBuild): Promise<{ source: string; cache: Buffer }> {
  const { build } = await import('esbuild');
  const entryPoints = [join(folder, 'src/main.ts')];
  const { outputFiles } = await build({ ...commonJs, entryPoints, plugins: [separateYaml] });
  const code = outputFiles[0]?.text ?? '';
  const firstLine = `// ${hash('sha256', code)}\n`;
  const source = `${firstLine}(function(require,__dirname){${code}})\n`;
  return { source, cache: Buffer.concat([Buffer.from(firstLine), new Script(source).createCachedData()]) };
}

async function bundlePrograms({ folder, outdir }: CliBuild) {
  const { build } = await import('esbuild');
  const { outputFiles } = await build({
    ...commonJs,
    entryPoints: { 'cli-yaml': 'yaml', cli: join(folder, 'src/bin/loader.ts') },
    absWorkingDir: folder,
    outdir,
    outExtension: { '.js': '.cjs' },
    // The file must be executable because bin/ contains a symlink to it for each command name. Without `--`,
    // Node.js takes --env-file for itself.
    banner: { js: `#!/usr/bin/env -S node --\n${versionCheck}\n${networkDefaults}` },
  });
  return outputFiles;
}

/** Bundles and evaluates the current method registry in memory, without writing a file. */
async function readRegistry({ folder, version }: CliBuild): Promise<BuiltManifest> {
  const { build } = await import('esbuild');
  const { outputFiles } = await build({
    ...common,
    entryPoints: [join(folder, 'src/manifest-entry.ts')],
    outdir: folder,
    format: 'esm',
  });
  const code = Buffer.from(outputFiles[0]?.contents ?? []).toString('base64');
  const entry: unknown = await import(`data:text/javascript;base64,${code}`);
  const { registryManifest } = entry as { registryManifest: (version: string) => BuiltManifest };
  return registryManifest(version);
}

/** Keeps the YAML library out of the main bundle, so that it is not loaded at startup. */
const separateYaml: Plugin = {
  name: 'separate-yaml',
  setup: (build) => {
    build.onResolve({ filter: /^yaml$/ }, () => ({ path: './cli-yaml.cjs', external: true }));
  },
};

/** Writes a file atomically, because a shell may run the CLI at any time during a build. */
function writeFileAtomically(path: string, content: string | Uint8Array, mode = 0o644): void {
  const temporary = join(dirname(path), `.${basename(path)}.${process.pid}`);
  writeFileSync(temporary, content, { mode });
  renameSync(temporary, path);
}

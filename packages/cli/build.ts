/**
 * Builds the CLI as one minified CommonJS file, which starts 8 ms faster than an ES module. Also emits the
 * YAML library as a separate file and generates two manifests from the method registry.
 */
import { mkdirSync, renameSync, writeFileSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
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
 * Writes cli.cjs, cli-yaml.cjs, cli-manifest.json and cli-help.json, each atomically. Errors from esbuild
 * propagate to the caller.
 */
export async function buildCli(request: CliBuild): Promise<void> {
  const { outdir } = request;
  const [programs, { manifest, help }] = await Promise.all([bundlePrograms(request), readRegistry(request)]);
  mkdirSync(outdir, { recursive: true });
  writeFileAtomically(join(outdir, 'cli-manifest.json'), formatManifest(manifest));
  writeFileAtomically(join(outdir, 'cli-help.json'), JSON.stringify(help));
  for (const file of programs) writeFileAtomically(file.path, file.contents, 0o755);
}

async function bundlePrograms({ folder, outdir }: CliBuild) {
  const { build } = await import('esbuild');
  const { outputFiles } = await build({
    ...common,
    entryPoints: { 'cli-yaml': 'yaml', cli: join(folder, 'src/main.ts') },
    absWorkingDir: folder,
    outdir,
    outExtension: { '.js': '.cjs' },
    minify: true,
    format: 'cjs',
    // Compile `import()` to `require()`, so that Node.js does not have to initialize its ES module loader.
    supported: { 'dynamic-import': false },
    // The file must be executable because bin/ contains a symlink to it for each command name. Without `--`,
    // Node.js takes --env-file for itself.
    banner: { js: `#!/usr/bin/env -S node --\n${versionCheck}\n${networkDefaults}` },
    plugins: [separateYaml],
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
    build.onResolve({ filter: /^yaml$/ }, ({ kind }) =>
      kind === 'entry-point' ? undefined : { path: './cli-yaml.cjs', external: true },
    );
  },
};

/** Writes a file atomically, because a shell may run the CLI at any time during a build. */
function writeFileAtomically(path: string, content: string | Uint8Array, mode = 0o644): void {
  const temporary = join(dirname(path), `.${basename(path)}.${process.pid}`);
  writeFileSync(temporary, content, { mode });
  renameSync(temporary, path);
}

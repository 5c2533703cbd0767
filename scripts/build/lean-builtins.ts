/**
 * An `import` of a built-in module makes Node.js read all of its exports, including those that load further code on
 * first use. For `node:http` alone, that is a WebSocket client of 7 MB. With this plugin, a bundle reads only the
 * exports that it uses.
 */
import { isBuiltin } from 'node:module';
import type { Plugin } from 'esbuild';

const namespace = 'builtin';

export const leanBuiltins: Plugin = {
  name: 'lean-builtins',
  setup(build) {
    build.onResolve({ filter: /^(node:)?[a-z_0-9/]+$/ }, ({ path, kind }) =>
      kind === 'import-statement' && isBuiltin(path)
        ? { path: path.replace(/^(node:)?/, 'node:'), namespace }
        : undefined,
    );
    build.onLoad({ filter: /./, namespace }, ({ path }) => ({ contents: facadeOf(path) }));
  },
};

/** The calls are marked as pure, so esbuild drops those of unused exports. */
function facadeOf(id: string): string {
  const names = Object.keys(process.getBuiltinModule(id) ?? {}).filter((name) => /^[a-z_]\w*$/i.test(name));
  return [
    `const builtin = /* @__PURE__ */ process.getBuiltinModule('${id}');`,
    'export default builtin;',
    ...names.map((name) => `const $${name} = /* @__PURE__ */ Reflect.get(builtin, '${name}');`),
    `export { ${names.map((name) => `$${name} as ${name}`).join(', ')} };`,
  ].join('\n');
}

import { existsSync, readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { brotliCompressSync, constants, gzipSync } from 'node:zlib';
import react from '@vitejs/plugin-react';
import { defineConfig, type Plugin } from 'vite';
import { withoutApiDescriptions } from './scripts/api-descriptions.ts';
import { textLoading } from './scripts/text-loading.ts';

/** Writes a .gz and a .br file next to each text file of the build. The gateway serves them directly. */
function precompress(): Plugin {
  let outDir = '';
  return {
    name: 'precompress',
    apply: 'build',
    configResolved: (config) => {
      outDir = resolve(config.root, config.build.outDir);
    },
    closeBundle: () => {
      // This hook also runs after a failed build. Do not mask the original error with a missing-directory
      // error.
      if (!existsSync(outDir)) return;
      for (const name of readdirSync(outDir, { recursive: true, encoding: 'utf8' })) {
        const path = join(outDir, name);
        if (!/\.(js|css|html|svg|json)$/.test(name) || statSync(path).size < 1024) continue;
        const bytes = readFileSync(path);
        writeFileSync(`${path}.gz`, gzipSync(bytes, { level: 9 }));
        writeFileSync(
          `${path}.br`,
          brotliCompressSync(bytes, { params: { [constants.BROTLI_PARAM_QUALITY]: 10 } }),
        );
      }
    },
  };
}

/**
 * Links the font and the first dictionaries from index.html, so that they load together with the scripts instead of
 * after them. public/theme.js activates the links of the user's language.
 */
const preloadLinks = (): Plugin => ({
  name: 'preload-links',
  transformIndexHtml: (_html, { bundle = {} }) =>
    Object.values(bundle).flatMap((file) => {
      const link = (attrs: Record<string, string>) =>
        ({ tag: 'link', attrs: { ...attrs, href: `/${file.fileName}`, crossorigin: true } }) as const;
      if (file.type === 'asset')
        return file.fileName.includes('inter-latin') ? link({ rel: 'preload', as: 'font' }) : [];
      const language = /i18n\/(en|ja)(?:\/messages)?\.ts$/.exec(file.facadeModuleId ?? '')?.[1];
      return language ? link({ 'data-language': language }) : [];
    }),
});

interface Modules {
  getModuleInfo(id: string): { readonly isEntry: boolean; readonly importers: readonly string[] } | null;
}

/** Modules of the first page shown after login. */
const landingPage = /pages[\\/]datacenter[\\/](?:datacenter-page|summary)\.tsx$/;

/** Returns true if the entry point or the landing page imports the module, directly or transitively. */
function isNeededAtStartup(module: string, modules: Modules): boolean {
  const seen = new Set([module]);
  for (const id of seen) {
    const info = modules.getModuleInfo(id);
    if (info?.isEntry || landingPage.test(id)) return true;
    for (const importer of info?.importers ?? []) seen.add(importer);
  }
  return false;
}

/**
 * Splits a group of modules into two chunks, so that the first page does not wait for the whole group. One
 * chunk is needed at startup, and the other is shared by later pages.
 */
const splitChunkName = (group: string) => (id: string, modules: Modules) =>
  isNeededAtStartup(id, modules) ? group : `${group}-later`;

const api = process.env.RYOKAN_API ?? 'http://127.0.0.1:18006';

export default defineConfig({
  plugins: [
    textLoading(join(import.meta.dirname, 'src')),
    withoutApiDescriptions(),
    react(),
    preloadLinks(),
    precompress(),
  ],
  css: {
    postcss: {
      plugins: [
        {
          // These themes of PatternFly are a fifth of the styles that block the first paint.
          postcssPlugin: 'drop-unused-themes',
          Rule: (rule) => {
            if (/^:root:where\([\w.-]*-(?:high-contrast|felt|glass)\)$/.test(rule.selector)) rule.remove();
          },
        },
      ],
    },
  },
  build: {
    target: 'es2022',
    // The content security policy forbids inline assets, so emit fonts and images as separate files.
    assetsInlineLimit: 0,
    manifest: true,
    chunkSizeWarningLimit: 700,
    rolldownOptions: {
      // The UI does not read the registry of methods, so the definitions that no page uses can be dropped.
      treeshake: { manualPureFunctions: ['defineMethod', 'Type', 'Optional', 'Enum', 'Bit', 'Format'] },
      output: {
        // The gateway uses HTTP/1.1, so a few larger files load faster than many small ones. Modules shared
        // by many pages are grouped, and the rest stay in their page's chunk.
        codeSplitting: {
          groups: [
            {
              name: 'react',
              test: /node_modules[\\/](?:react|react-dom|react-router|scheduler|@tanstack|i18next|react-i18next)[\\/]/,
              priority: 3,
            },
            {
              name: splitChunkName('patternfly'),
              test: /node_modules[\\/]@patternfly[\\/]/,
              minShareCount: 4,
              priority: 2,
            },
            // The frame and the login page do not wait for the modules of the landing page.
            { name: 'frame', tags: ['$initial'], minShareCount: 2, priority: 2 },
            {
              name: splitChunkName('api'),
              test: /(?:packages[\\/]api[\\/]|@sinclair)/,
              minShareCount: 3,
              priority: 2,
            },
            {
              name: splitChunkName('common'),
              test: /packages[\\/]web[\\/]src[\\/]/,
              minShareCount: 4,
              priority: 1,
            },
          ],
        },
      },
    },
  },
  server: {
    port: 15173,
    proxy: {
      '/api2': {
        target: api,
        changeOrigin: true,
        secure: false,
        ws: true,
        // The dev server uses plain HTTP, over which some browsers reject `Secure` cookies.
        configure: (proxy) => {
          proxy.on('proxyRes', ({ headers }) => {
            const cookies = headers['set-cookie'];
            if (cookies) headers['set-cookie'] = cookies.map((cookie) => cookie.replace(/; Secure/i, ''));
          });
        },
      },
    },
  },
});

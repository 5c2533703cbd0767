/** Reads the routes, views and text keys of the Web UI from its sources, so that a new one is tested without being listed. */
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { projectRoot } from '../node/node.ts';

const sources = join(projectRoot, 'packages/web/src');
const matchesIn = (file: string, pattern: RegExp): string[] => [
  ...new Set([...readFileSync(join(sources, file), 'utf8').matchAll(pattern)].map(([, value = '']) => value)),
];
const viewsOf = (base: string, file: string) =>
  matchesIn(`pages/${file}`, /\{\s+(?:key|type): '([^']+)',\s+title/g).map((key) => `${base}/${key}`);

/** Returns a path for each route and view. Throws for a route with parameters that has no example here. */
export function allRoutes(node: string, vm: number, container: number): string[] {
  const examples: Readonly<Record<string, readonly string[]>> = {
    '/console/:kind/:id/:port?': [
      `/console/qemu/${vm}`,
      `/console/lxc/${container}`,
      `/console/qemu/${vm}/serial0`,
    ],
    '/confirm-network/:node': [`/confirm-network/${node}`],
    'datacenter/:tab?': viewsOf('/datacenter', 'datacenter/tabs.ts'),
    'node/:node/:tab?': viewsOf(`/node/${node}`, 'node/tabs.ts'),
    'storage/:node/:storage/:tab?': viewsOf(`/storage/${node}/local`, 'storage/tabs.ts'),
    'qemu/:vmid/:tab?': viewsOf(`/qemu/${vm}`, 'guest/tabs.ts'),
    'lxc/:vmid/:tab?': viewsOf(`/lxc/${container}`, 'guest/tabs.ts'),
    'account/:tab?': viewsOf('/account', 'account/account-page.tsx'),
    'api-docs/*': ['/api-docs'],
    '*': ['/no/such/page'],
  };
  return matchesIn('app.tsx', /\bpath: '([^']+)'/g).flatMap((route) => {
    const paths = /[:*]/.test(route) ? examples[route] : [join('/', route)];
    if (!paths?.length) throw new Error(`the route ${route} needs an example`);
    return paths;
  });
}

export const textKeys: ReadonlySet<string> = new Set(
  readdirSync(join(sources, 'i18n/en')).flatMap((file) =>
    matchesIn(`i18n/en/${file}`, /^ {2}'(\w+\.[^']+?)(?:_one|_other)?':/gm),
  ),
);

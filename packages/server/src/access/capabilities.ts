/** Computes the privilege summaries that the login response and GET /access/permissions return. */
import type { Privilege } from '@ryokan/api/privileges.ts';
import type { LoginResult } from './login-result.ts';
import { privilegesOnPath } from './permissions.ts';
import { networkPathsOf } from './pool-networks.ts';
import type { UserConfigView } from './user-config.ts';

type Capabilities = LoginResult['cap'];

/** Privilege name prefixes that are relevant to each area of the UI. */
const areas: Readonly<Record<string, readonly string[]>> = {
  vms: ['VM.', 'Permissions.Modify'],
  access: ['User.', 'Group.', 'Permissions.Modify'],
  storage: ['Datastore.', 'Permissions.Modify'],
  nodes: ['Sys.', 'Permissions.Modify'],
  sdn: ['SDN.', 'Permissions.Modify'],
  dc: ['Sys.Audit', 'Sys.Modify', 'SDN.'],
  mapping: ['Mapping.', 'Permissions.Modify'],
};

/** A privilege on a pool applies to the pool's guests and storages. */
const poolAreas: Readonly<Record<string, readonly string[]>> = {
  vms: ['VM.', 'Permissions.Modify', 'Pool.Teach', 'Pool.Allocate'],
  storage: ['Datastore.', 'Permissions.Modify'],
};

const basePaths = [
  '/',
  '/access',
  '/access/groups',
  '/mapping',
  '/nodes',
  '/pool',
  '/sdn',
  '/storage',
  '/vms',
];

/**
 * Returns, for each UI area, the privileges that the user has on any path in that area. The UI uses the
 * result to decide which actions to offer. It is not used for authorization.
 */
export function capabilities(config: UserConfigView, user: string): Capabilities {
  const result = new Map(Object.keys(areas).map((area) => [area, {} as Record<string, 1>]));
  for (const path of new Set([...basePaths, ...config.acl.keys()])) {
    const top = path === '/' ? 'dc' : (path.split('/')[1] ?? '');
    const targets = top === 'pool' ? Object.entries(poolAreas) : [[top, areas[top] ?? []] as const];
    for (const priv of privilegesOnPath(config, user, path).set) {
      for (const [area, prefixes] of targets) {
        const found = result.get(area);
        if (found && prefixes.some((prefix) => priv.startsWith(prefix))) found[priv] = 1;
      }
    }
  }
  return Object.fromEntries(result);
}

/**
 * Returns the user's privileges on all base paths, ACL paths and pool members. Each privilege maps to its
 * propagate flag. Paths without privileges are omitted.
 */
export function effectivePermissions(
  config: UserConfigView,
  user: string,
): Record<string, ReadonlyMap<Privilege, boolean>> {
  const result: Record<string, ReadonlyMap<Privilege, boolean>> = {};
  for (const path of knownPaths(config)) {
    const { propagate } = privilegesOnPath(config, user, path);
    if (propagate.size > 0) result[path] = propagate;
  }
  return result;
}

/**
 * Returns `PARENT/?` for each parent whose propagating privileges do not reach one of its objects, as with
 * NoAccess. The user may not see the object, so its name is not revealed.
 */
export function deniedPaths(config: UserConfigView, user: string): string[] {
  const held = (path: string) => [...privilegesOnPath(config, user, path).propagate.values()];
  return knownPaths(config).flatMap((path) => {
    const parent = path.slice(0, path.lastIndexOf('/'));
    if (!held(parent || '/').includes(true) || held(path).length > 0) return [];
    return `${basePaths.includes(path) ? path : parent}/?`;
  });
}

function knownPaths(config: UserConfigView): string[] {
  const pooled = [...config.pools.values()].flatMap((pool) => [
    ...[...pool.vms].map((vmid) => `/vms/${vmid}`),
    ...[...pool.storages].map((storage) => `/storage/${storage}`),
    ...networkPathsOf(pool),
  ]);
  return [...new Set([...basePaths, ...config.acl.keys(), ...pooled])].sort();
}

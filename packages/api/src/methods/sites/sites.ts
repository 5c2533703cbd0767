/** API methods for other sites: pairing, the common view, and the main site's part of a failover. */
import { defineMethod } from '../../method.ts';
import { Bit, Enum, Format, Null, type Static, StorageId, Texts, Type } from '../../schema/types.ts';
import {
  addressPattern,
  Fingerprint,
  Seconds,
  SiteGuest,
  SiteName,
  siteFigures,
  WithoutAnswer,
} from './values.ts';

const Optional = Type.Optional;
const site = SiteName();
const audits = { permission: { perm: '/', privs: ['Sys.Audit'] }, extension: true } as const;
const changes = { permission: { perm: '/', privs: ['Sys.Modify'] }, extension: true } as const;
/** A paired site reads backups and their keys, and can lock guests, so this is like granting permissions. */
const grants = {
  permission: { perm: '/', privs: ['Sys.Modify', 'Permissions.Modify'] },
  extension: true,
} as const;

const Addresses = (description: string) =>
  Type.String({
    pattern: `(?:${addressPattern})(?:,(?:${addressPattern})){0,7}`,
    description: `${description} HOST or HOST:PORT, separated by commas.`,
  });

const grant = {
  storage: Optional(
    Format('pve-storage-id-list', {
      description:
        'Backup storages that the other site may read, with their encryption keys. Without any, it gets only the summary.',
    }),
  ),
  'without-answer': Optional(WithoutAnswer()),
  'allow-switch': Optional(
    Type.Boolean({
      default: false,
      description: 'The other site may shut down and lock guests here for a planned switch.',
    }),
  ),
};

const SiteRow = Type.Object({
  site: Type.String(),
  type: Enum(['ryokan', 'pve']),
  state: Enum(['online', 'unreachable', 'unknown', 'invited', 'expired', 'paired'], {
    description:
      'online, unreachable, unknown: the result of the last poll. invited, expired, paired: a site that polls this one.',
  }),
  address: Optional(Type.String({ description: 'Set if this site polls the other.' })),
  url: Optional(Type.String({ description: 'Address of its Web UI.' })),
  seen: Optional(Seconds('Time of the last contact. The figures are from that time.')),
  error: Optional(Type.String()),
  texts: Texts(),
  ...Type.Partial(Type.Object(siteFigures)).properties,
  quorate: Optional(Bit()),
  guests: Optional(Type.Integer()),
  running: Optional(Type.Integer()),
  storages: Type.Array(Type.String(), { description: 'The storages here that read its backups.' }),
  access: Optional(
    Type.Object(
      {
        storage: Type.Array(Type.String()),
        'without-answer': Optional(WithoutAnswer()),
        'allow-switch': Bit(),
        failback: Optional(
          Type.Array(Type.Integer(), {
            description:
              'If set, the access covers only these guests, and ends when the site has taken them back.',
          }),
        ),
        expires: Optional(Seconds('Expiry of an unused pairing code.')),
        seen: Optional(Seconds('Time of its last contact.')),
        followed: Type.Array(Type.Integer(), { description: 'Guests of which it keeps a standby.' }),
        locked: Type.Array(Type.Integer(), {
          description: 'Guests that it has taken over, or that are released.',
        }),
        held: Type.Array(Type.Integer(), {
          description: 'Guests whose automatic start waits for its report.',
        }),
      },
      { description: 'Set if the other site may read this one.' },
    ),
  ),
});
export type SiteRow = Static<typeof SiteRow>;

export const siteList = defineMethod({
  id: 'sites.list',
  verb: 'GET',
  path: '/cluster/sites',
  description: 'Lists the other sites with their last known health and capacity.',
  params: Type.Object({
    refresh: Optional(Type.Boolean({ default: false, description: 'Poll the sites first.' })),
  }),
  returns: Type.Array(SiteRow),
  ...audits,
  cli: {
    command: 'ryokan site list',
    columns: ['site', 'type', 'state', 'address', 'seen', 'guests', 'running', 'dangers', 'warnings'],
    ifEmpty: "No other site is known. Begin with 'ryokan site invite' at the main site.",
  },
});

const SiteGuestRow = Type.Object({
  site: Type.String(),
  ...SiteGuest.properties,
  url: Type.String({ description: 'Its page in the Web UI of its site.' }),
  stale: Bit('The site is unreachable, and this is the last known state.'),
});
export type SiteGuestRow = Static<typeof SiteGuestRow>;

export const siteGuests = defineMethod({
  id: 'sites.guests',
  verb: 'GET',
  path: '/cluster/site-guests',
  description: 'Lists the guests of the other sites, as last seen.',
  params: Type.Object({ site: Optional(site) }),
  returns: Type.Array(SiteGuestRow),
  permission: { perm: '/', privs: ['Sys.Audit', 'VM.Audit'] },
  extension: true,
  cli: {
    command: 'ryokan site guests',
    columns: ['site', 'vmid', 'name', 'type', 'node', 'status', 'lock', 'last-backup'],
  },
});

export const siteInvite = defineMethod({
  id: 'sites.invite',
  verb: 'POST',
  path: '/cluster/sites/{site}/invite',
  description:
    'Creates the code with which a second site pairs with this one. It works once, within 24 hours.',
  params: Type.Object({
    site,
    ...grant,
    failback: Optional(
      Type.Boolean({
        description:
          'Lets a former main site take back the guests that have failed over from it. The access covers only these guests, includes allow-switch, and ends when they are back. By default, it shares the storage of the recovery points.',
      }),
    ),
    address: Optional(Addresses('Where the other site reaches this node. Default: its own address.')),
  }),
  returns: Type.Object({ code: Type.String(), expires: Seconds() }),
  dryRun: 'documents',
  ...grants,
  cli: { command: 'ryokan site invite', args: ['site'] },
  needsRecentLogin: true,
});

export const sitePair = defineMethod({
  id: 'sites.pair',
  verb: 'POST',
  path: '/cluster/sites/{site}/pair',
  description: 'Pairs with a main site, and adds a read-only storage for each storage that it shares.',
  params: Type.Object({
    site,
    'pairing-code': Type.String({
      maxLength: 4096,
      secret: true,
      description: 'The pairing code of the main site.',
    }),
    address: Optional(Addresses('Replaces the addresses in the code.')),
    replace: Optional(
      Type.Boolean({
        default: false,
        description: 'The site of this name was reinstalled. Its standby jobs follow the new installation.',
      }),
    ),
  }),
  returns: Type.Object({ storages: Type.Array(Type.String()) }),
  permission: {
    and: [changes.permission, { perm: '/storage', privs: ['Datastore.Allocate'] }],
  },
  extension: true,
  cli: { command: 'ryokan site pair', args: ['site', 'pairing-code'] },
});

export const siteAddPve = defineMethod({
  id: 'sites.addPve',
  verb: 'POST',
  path: '/cluster/sites/{site}/pve',
  description: 'Adds a Proxmox VE cluster to the view. It is only read.',
  params: Type.Object({
    site,
    address: Addresses('Nodes of the cluster.'),
    token: Type.String({
      pattern: '[^\\s=!]+@[\\w.-]+![\\w.-]+=[\\w-]+',
      maxLength: 512,
      secret: true,
      description: 'API token with the role PVEAuditor on /, as USER@REALM!NAME=SECRET.',
    }),
    fingerprint: Optional(Fingerprint("Fingerprint of the node's certificate, unless this host trusts it.")),
  }),
  returns: Null(),
  ...changes,
  cli: { command: 'ryokan site add-pve', args: ['site'] },
});

export const siteUpdate = defineMethod({
  id: 'sites.update',
  verb: 'PUT',
  path: '/cluster/sites/{site}',
  description: 'Changes what a second site may do here, or the address of a site that this one polls.',
  params: Type.Object({ site, ...grant, address: Optional(Addresses('Where this site reaches the other.')) }),
  returns: Null(),
  dryRun: 'documents',
  ...grants,
  cli: { command: 'ryokan site set', args: ['site'] },
});

export const siteRemove = defineMethod({
  id: 'sites.remove',
  verb: 'DELETE',
  path: '/cluster/sites/{site}',
  description:
    'Ends the pairing in both directions, and removes the storages that read the site. Guests, their locks and backups stay.',
  params: Type.Object({ site }),
  returns: Null(),
  dryRun: 'documents',
  ...changes,
  cli: { command: 'ryokan site remove', args: ['site'] },
});

export const siteRelease = defineMethod({
  id: 'sites.release',
  verb: 'POST',
  path: '/cluster/sites/{site}/release',
  description: 'Prepares a planned switch to a second site: shuts guests down, backs them up and locks them.',
  params: Type.Object({
    site,
    vmid: Optional(
      Format('pve-vmid-list', { description: 'The guests. Default: all of which the site keeps a standby.' }),
    ),
    storage: Optional(StorageId('Shared storage for the final backups. Required if there are several.')),
    'backup-only': Optional(
      Type.Boolean({ default: false, description: 'Only back the guests up, and leave them running.' }),
    ),
  }),
  returns: Type.String(),
  task: { type: 'siterelease', id: 'site' },
  permission: { perm: '/', privs: ['Sys.Modify', 'VM.PowerMgmt', 'VM.Backup'] },
  extension: true,
  cli: { command: 'ryokan site release', args: ['site'] },
});

export const siteStopWaiting = defineMethod({
  id: 'sites.stopWaiting',
  verb: 'POST',
  path: '/cluster/sites/{site}/stop-waiting',
  description:
    'Starts the guests that wait for the report of a second site. Make sure first that it has not taken them over.',
  params: Type.Object({ site }),
  returns: Null(),
  dryRun: 'documents',
  ...changes,
  cli: { command: 'ryokan site stop-waiting', args: ['site'] },
});

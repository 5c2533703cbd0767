/** The methods that a second site calls at the main site. They are all that its token permits. */
import { defineMethod } from '../../method.ts';
import { Bit, Bytes, Enum, Node, Null, type Static, StorageId, Type, Upid } from '../../schema/types.ts';
import { siteRelease } from './sites.ts';
import { addressPattern, Fingerprint, maxSiteGuests, Seconds, SiteSummary, Word } from './values.ts';

const Optional = Type.Optional;
const forSites = { permission: { user: 'site' }, extension: true } as const;
const onNode = { ...forSites, verb: 'GET', proxyTo: 'node' } as const;

const Sha256 = (description: string) => Type.String({ pattern: '[0-9a-f]{64}', description });
const Uids = (description: string) =>
  Type.String({ pattern: '(?:[\\w-]{1,64}(?:,[\\w-]{1,64})*)?', description });
const takeover = '[\\w-]{1,64}(?::\\d{1,20})?';
const BackupName = () =>
  Type.String({
    pattern: '(?:vm|ct)/[1-9]\\d{2,8}/\\d{4}-\\d\\d-\\d\\dT\\d\\d:\\d\\d:\\d\\dZ',
    description: 'Name of a backup, such as vm/100/2026-01-31T23:59:59Z.',
  });

/** A file of a backup. The pattern admits no path. */
export const BackupFileName = () =>
  Type.String({ pattern: '\\w[\\w.-]{0,127}\\.(?:blob|fidx|didx)', description: 'File of the backup.' });

export const maxNodesOfSite = 256;
export const maxListedBackups = 200_000;
export const maxBackupKeys = 64;
/** A longer file takes several requests. */
export const filePartBytes = 8 * 1024 ** 2;

export const partnerPair = defineMethod({
  id: 'partner.pair',
  verb: 'POST',
  path: '/cluster/partner',
  description: 'Redeems a pairing code, and registers the token of the calling site.',
  params: Type.Object({ 'token-hash': Sha256('SHA-256 of the secret that the site uses from now on.') }),
  returns: Null(),
  dryRun: 'documents',
  ...forSites,
});

export const partnerUnpair = defineMethod({
  id: 'partner.unpair',
  verb: 'DELETE',
  path: '/cluster/partner',
  description: 'Revokes the token of the calling site.',
  params: Type.Object({}),
  returns: Null(),
  dryRun: 'documents',
  ...forSites,
});

const PartnerStatus = Type.Object({
  summary: SiteSummary,
  authority: Fingerprint('Fingerprint of the certificate authority of the responding node.'),
  endpoints: Type.Array(
    Type.Object({ address: Type.String({ pattern: addressPattern }), fingerprint: Fingerprint() }),
    { maxItems: maxNodesOfSite },
  ),
  storages: Type.Array(
    Type.Object({ storage: Word(), key: Optional(Fingerprint('Fingerprint of its encryption key.')) }),
    { maxItems: 64 },
  ),
  failback: Optional(
    Type.Object(
      {
        guests: Type.Array(
          Type.Object({
            uid: Word(),
            vmid: Optional(
              Type.Integer({
                minimum: 100,
                maximum: 999_999_999,
                description: 'Its VMID before the failover.',
              }),
            ),
          }),
          { maxItems: maxSiteGuests },
        ),
        'token-hash': Optional(Sha256('SHA-256 of the secret with which this site polls the calling one.')),
        polls: Bit('The last of these polls has succeeded.'),
      },
      { description: 'Set while the calling site may take guests back.' },
    ),
  ),
  'needs-report': Bit('The calling site must send its report.'),
});
export type PartnerStatus = Static<typeof PartnerStatus>;

export const partnerStatus = defineMethod({
  id: 'partner.status',
  verb: 'GET',
  path: '/cluster/partner',
  description: 'Returns the summary of this site, its addresses and the storages that it shares.',
  params: Type.Object({ 'report-hash': Optional(Sha256("SHA-256 of the calling site's current report.")) }),
  returns: PartnerStatus,
  ...forSites,
});

export const partnerReport = defineMethod({
  id: 'partner.report',
  verb: 'PUT',
  path: '/cluster/partner/report',
  description:
    'Reports which guests the calling site keeps ready, and locks and pauses those that it has taken over. Guests that were not shared with it are ignored.',
  params: Type.Object({
    standby: Uids('Permanent IDs of the guests that have a standby.'),
    active: Type.String({
      pattern: `(?:${takeover}(?:,${takeover})*)?`,
      description:
        'The guests that have failed over, as ID or ID:NUMBER. Another number means another failover of the guest.',
    }),
  }),
  returns: Null(),
  dryRun: 'documents',
  ...forSites,
});

export const partnerRelink = defineMethod({
  id: 'partner.relink',
  verb: 'POST',
  path: '/cluster/partner/relink',
  description:
    'During a failback, pairs this site with the calling one again, which may have been reinstalled.',
  params: Type.Object({
    'pairing-code': Type.String({
      maxLength: 4096,
      secret: true,
      description: 'A pairing code of the calling site.',
    }),
  }),
  returns: Null(),
  ...forSites,
});

export const partnerKeys = defineMethod({
  id: 'partner.keys',
  verb: 'GET',
  path: '/cluster/partner/keys',
  description: 'Returns the encryption keys of the shared backups.',
  params: Type.Object({}),
  returns: Type.Array(Type.String({ maxLength: 4096 }), { maxItems: maxBackupKeys }),
  ...forSites,
});

export const partnerRelease = defineMethod({
  id: 'partner.release',
  verb: 'POST',
  path: '/cluster/partner/release',
  description: 'Starts the release of guests for a planned switch, if this site has granted that.',
  params: Type.Object({
    storage: StorageId(),
    uids: Uids('Permanent IDs of the guests.'),
    'backup-only': siteRelease.params.properties['backup-only'],
  }),
  returns: Type.Object({
    upid: Optional(
      Type.String({ maxLength: 512, description: 'Absent if all guests are already released.' }),
    ),
  }),
  ...forSites,
});

export const partnerReleases = defineMethod({
  id: 'partner.releases',
  verb: 'GET',
  path: '/cluster/partner/release',
  description: 'Lists the released guests with their final backups, and the state of a release.',
  params: Type.Object({ upid: Optional(Upid()) }),
  returns: Type.Object({
    running: Bit(),
    error: Optional(Type.String({ maxLength: 2000 })),
    guests: Type.Array(
      Type.Object({ uid: Word(), storage: Word(), backup: BackupName(), 'was-stopped': Bit() }),
      {
        maxItems: maxSiteGuests,
      },
    ),
  }),
  ...forSites,
});

export const partnerStorage = defineMethod({
  id: 'partner.storage',
  verb: 'GET',
  path: '/cluster/partner/storage/{storage}',
  description:
    'Returns the usage of a shared backup storage, and the nodes that must be asked for its backups.',
  params: Type.Object({ storage: StorageId() }),
  returns: Type.Object({
    total: Bytes(),
    used: Bytes(),
    avail: Bytes(),
    nodes: Type.Array(Word(), { maxItems: maxNodesOfSite }),
  }),
  ...forSites,
});

const place = { node: Node(), storage: StorageId() };

export const partnerBackups = defineMethod({
  id: 'partner.backups',
  path: '/nodes/{node}/partner/{storage}/backups',
  description: 'Lists the deduplicated backups on a shared storage.',
  params: Type.Object({ ...place, vmid: Optional(Type.Integer({ minimum: 100, maximum: 999_999_999 })) }),
  returns: Type.Array(
    Type.Object({
      backup: BackupName(),
      size: Bytes(),
      notes: Optional(Type.String({ maxLength: 1024 })),
      protected: Bit(),
      unreadable: Bit(),
      verified: Optional(Enum(['ok', 'failed'])),
      encrypted: Optional(Fingerprint('Fingerprint of the encryption key.')),
      'immutable-until': Optional(Seconds()),
    }),
    { maxItems: maxListedBackups },
  ),
  ...onNode,
});

export const partnerFile = defineMethod({
  id: 'partner.file',
  path: '/nodes/{node}/partner/{storage}/file',
  description: 'Downloads up to 8 MiB of the manifest, an index or a blob of a backup, as it is stored.',
  params: Type.Object({
    ...place,
    backup: BackupName(),
    file: BackupFileName(),
    offset: Type.Integer({ minimum: 0, description: 'Position of the first byte.' }),
  }),
  returns: Null(),
  ...onNode,
});

export const partnerChunk = defineMethod({
  id: 'partner.chunk',
  path: '/nodes/{node}/partner/{storage}/chunk',
  description: 'Downloads a chunk of a backup as it is stored: compressed, and encrypted if the backup is.',
  params: Type.Object({ ...place, backup: BackupName(), chunk: Sha256('Digest of the chunk.') }),
  returns: Null(),
  ...onNode,
});

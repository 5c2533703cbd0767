/** Other sites. See sites/README.md. In a path, `{word}` is the name that this site has given to the other. */
import { Enum, Type } from '@ryokan/api/schema/types.ts';
import { defineDocument } from './define.ts';
import { secret, setting } from './policies.ts';

const Optional = Type.Optional;
const texts = Type.Array(Type.String());

export const siteDocuments = {
  /** A site that this one polls. */
  siteLink: defineDocument({
    path: 'priv/sites/{word}.json',
    ...secret,
    onJoin: 'add',
    // A node that has left would report under the cluster's token that it follows no guests.
    onLeave: 'drop',
    schema: Type.Object({
      type: Enum(['ryokan', 'pve']),
      /** The cluster ID of a Ryokan site, or the fingerprint of the authority of a Proxmox VE cluster. */
      id: Type.String(),
      /** The addresses that the administrator has entered. */
      addresses: texts,
      /** The addresses that the site has reported. */
      nodeAddresses: texts,
      /** Fingerprints of the accepted certificates and of the authorities whose certificates are accepted. */
      pins: texts,
      /** PEM certificate of an authority that the site does not send during the handshake. */
      authority: Optional(Type.String()),
      token: Type.String(),
      /** Fingerprints of the backup keys that the site has handed over. */
      keys: texts,
    }),
    onDamage: 'refuse',
    indent: 1,
  }),
  /** A site that may poll this one. */
  sitePartner: defineDocument({
    path: 'priv/site-partners/{word}.json',
    ...secret,
    onJoin: 'add',
    schema: Type.Object({
      tokenHash: Optional(Type.String()),
      /** An unused pairing code. It expires at this time in seconds since the epoch. */
      invitation: Optional(Type.Object({ hash: Type.String(), expires: Type.Number() })),
      storages: texts,
      withoutAnswer: Optional(Enum(['start', 'wait'])),
      allowsSwitch: Type.Boolean(),
      /** If set, the access covers only the guests with these uids. See sites/failback.ts. */
      failback: Optional(texts),
    }),
    onDamage: 'refuse',
    indent: 1,
  }),
  /** The last report of such a site. Guests are named by their uid. */
  siteReport: defineDocument({
    path: 'site-reports/{word}.json',
    ...setting,
    onJoin: 'add',
    schema: Type.Object({
      /** Seconds since the epoch. */
      time: Optional(Type.Number()),
      hash: Optional(Type.String()),
      standby: texts,
      active: texts,
      /** The entries of `active` as they were reported, each with the number of its failover. */
      takeovers: Optional(texts),
      /** The reported guests that are known to have been shared with the site. See sites/shared-guests.ts. */
      shared: Optional(texts),
      /** The final backups of released guests. An entry applies while the guest has the lock from `lockedAt`. */
      released: Type.Array(
        Type.Object({
          uid: Type.String(),
          storage: Type.String(),
          backup: Type.String(),
          lockedAt: Type.Number(),
          /** The guest was not running when its release began. */
          wasStopped: Optional(Type.Boolean()),
        }),
      ),
      /** By node: the boot after which it has asked for a report, and the host's uptime in seconds at that moment. */
      boots: Type.Record(
        Type.String(),
        Type.Object({ id: Type.String(), uptime: Type.Number(), isAnswered: Type.Boolean() }),
      ),
    }),
    onDamage: 'refuse',
  }),
};

/** API methods for checking the health of the cluster's config store and for restoring it. */
import { defineMethod } from '../../method.ts';
import { Bit, Node, Null, Type } from '../../schema/types.ts';

const Optional = Type.Optional;

export const clusterHealth = defineMethod({
  id: 'cluster.config.health',
  verb: 'GET',
  path: '/cluster/config/health',
  description: 'Health of the etcd members, which store the cluster configuration. Works without a quorum.',
  params: Type.Object({}),
  returns: Type.Object({
    quorate: Bit('1: a majority of the members agrees on a leader, so that changes are possible.'),
    leader: Optional(Type.String({ description: 'Member that leads at the moment.' })),
    members: Type.Array(
      Type.Object({
        name: Type.String({ description: 'Name of the node or witness.' }),
        online: Bit('1: the member responds. The other fields are only present in this case.'),
        failure: Optional(Type.String({ description: 'Reason why the member does not respond.' })),
        vote: Optional(Bit('0: the member is still synchronizing and has no vote yet.')),
        version: Optional(Type.String({ description: 'Version of etcd.' })),
        'round-trip': Optional(
          Type.Number({ description: 'Round-trip time from this node to the member in milliseconds.' }),
        ),
        fsync: Optional(
          Type.Number({
            description:
              'Time within which 99% of the writes reached the disk during the last minutes, in milliseconds. Above 100 ms, elections and rejected changes become likely.',
          }),
        ),
        size: Optional(Type.Integer({ description: 'Size of the database file in bytes.' })),
        used: Optional(Type.Integer({ description: 'Part of the database file that is in use, in bytes.' })),
        quota: Optional(
          Type.Integer({ description: 'Size in bytes above which the cluster rejects all changes.' }),
        ),
        'certificate-expiry': Optional(
          Type.Integer({
            description: 'Expiry of the cluster certificate of the member, in seconds since the epoch.',
          }),
        ),
      }),
    ),
  }),
  permission: { perm: '/', privs: ['Sys.Audit'] },
  extension: true,
});

export const clusterFollow = defineMethod({
  id: 'cluster.config.follow',
  verb: 'POST',
  path: '/cluster/config/follow',
  description:
    "Makes this node follow a cluster configuration that was restored on another node. Called by that node itself; to restore a configuration, use 'ryokan restore-config --cluster'.",
  params: Type.Object({
    node: Node(),
    time: Type.Integer({ description: 'Time of the restore in milliseconds since the epoch.' }),
  }),
  returns: Null(),
  permission: { user: 'root' },
  extension: true,
});

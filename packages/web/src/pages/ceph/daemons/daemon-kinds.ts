/** The differences between monitors, managers and metadata servers. */
import {
  cephMdsCreate,
  cephMdsDestroy,
  cephMdsList,
  cephMgrCreate,
  cephMgrDestroy,
  cephMgrList,
  cephMonCreate,
  cephMonDestroy,
  cephMonList,
} from '@ryokan/api/methods/ceph/daemons.ts';
import { requestOf } from '../../../api/request.ts';

export const daemonKinds = {
  mon: {
    list: cephMonList,
    createLabel: 'ceph.mon.create',
    about: 'ceph.mon.about',
    create: (node: string, monid: string, address: string) =>
      requestOf(cephMonCreate, { node, monid, ...(address ? { 'mon-address': address } : {}) }),
    destroy: (node: string, monid: string) => requestOf(cephMonDestroy, { node, monid }),
  },
  mgr: {
    list: cephMgrList,
    createLabel: 'ceph.mgr.create',
    about: 'ceph.mgr.about',
    create: (node: string, id: string) => requestOf(cephMgrCreate, { node, id }),
    destroy: (node: string, id: string) => requestOf(cephMgrDestroy, { node, id }),
  },
  mds: {
    list: cephMdsList,
    createLabel: 'ceph.mds.create',
    about: 'ceph.mds.about',
    create: (node: string, name: string) => requestOf(cephMdsCreate, { node, name }),
    destroy: (node: string, name: string) => requestOf(cephMdsDestroy, { node, name }),
  },
} as const;

export type DaemonKind = keyof typeof daemonKinds;

export interface DaemonRow {
  readonly name: string;
  readonly host?: string;
  readonly addr?: string;
  readonly state: string;
  readonly quorum?: 0 | 1;
  readonly fs_name?: string;
  readonly ceph_version_short?: string;
}

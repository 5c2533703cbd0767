import { expect, it } from 'vitest';
import { readPoolStatus } from '../pool-status.ts';
import { membersOf } from './zfs.ts';

const status = `  pool: tank
 state: DEGRADED
config:

\tNAME              STATE     READ WRITE CKSUM
\ttank              DEGRADED     0     0     0
\t  mirror-0        DEGRADED     0     0     0
\t    /absent/11    ONLINE       0     0     3
\t    replacing-1   DEGRADED     0     0     0
\t      12          UNAVAIL      0     0     0  was /dev/sdb1/old
\t      /absent/13  ONLINE       0     0     0  (resilvering)
\tlogs
\t  /absent/14      FAULTED      0     9     0  too many errors
\tspares
\t  /absent/15      AVAIL
`;

it('lists the members of a resilvering pool by GUID, without its spares', () => {
  const guids = readPoolStatus(status.replaceAll('/absent/', '')).children;
  expect(membersOf(readPoolStatus(status), guids)).toMatchObject([
    { id: '11', state: 'errors' },
    { id: '12', state: 'missing', formerPath: '/dev/sdb1/old' },
    { id: '13', state: 'rebuilding' },
    { id: '14', state: 'failed' },
  ]);
});

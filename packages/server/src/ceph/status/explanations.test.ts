import { expect, it } from 'vitest';
import { explainHealthCheck } from './explanations.ts';

it.each([
  ['OSDMAP_FLAGS', 'never clears a cluster-wide flag'],
  ['OSD_FLAGS', 'ceph osd unset-group'],
  ['OSD_UNREACHABLE', 'public_network'],
  ['POOL_PG_NUM_NOT_POWER_OF_TWO', '--pg_num'],
])('gives %s a remedy that mentions "%s"', (code, expected) => {
  expect(String(explainHealthCheck(code, '').remedy)).toContain(expected);
});

import { partial } from '@ryokan/api/testing/partial.ts';
import { expect, test } from 'vitest';
import { finding } from '../host/health-check.ts';
import type { ReportedFinding } from '../host/health-reader.ts';
import { newFindingsMessage } from './messages.ts';

test('names the guests of a finding in its notification', () => {
  const found = partial<ReportedFinding>(
    finding('unprotected', 'warning', 'No backup', { guests: [100, 101] }),
  );
  expect(newFindingsMessage([found], (vmid) => `${vmid} (web)`).text).toContain(
    'Guests: 100 (web), 101 (web)',
  );
});

import { partial } from '@ryokan/api/testing/partial.ts';
import { expect, test } from 'vitest';
import type { Session } from '../../session.ts';
import { confirmConsequences } from './consequences.ts';

test.each(['template', 'migrate'])('asks before %s deletes a state in the trash', async (action) => {
  const consequences = [{ action: 'delete', kind: 'guest', id: 'a', name: 'state', detail: 'inside' }];
  const printed: string[] = [];
  const session = partial<Session>({
    api: { call: async () => ({ data: { consequences } }) },
    system: {
      askLine: async () => 'no',
      stdoutIsTerminal: true,
      err: (text: string) => void printed.push(text),
    },
  });
  const path = `/nodes/pve1/qemu/100/${action}`;
  const question = confirmConsequences(session, { verb: 'POST', path, params: {} }, path, {});
  await expect(question).rejects.toThrow('nothing was changed');
  expect(printed).toEqual(['Will be deleted:\n  state, inside\n']);
});

import { partial } from '@ryokan/api/testing/partial.ts';
import { expect, test } from 'vitest';
import type { Session } from '../../session.ts';
import { confirmConsequences } from './consequences.ts';

test('asks before a storage stops accepting the backups of a job', async () => {
  const consequences = [{ action: 'break', kind: 'job', id: 'nightly', name: 'nightly' }];
  const session = partial<Session>({
    api: { call: async () => ({ data: { consequences } }) },
    system: { askLine: async () => 'no', stdoutIsTerminal: true, err() {} },
  });
  const path = '/storage/usb';
  const question = confirmConsequences(session, { verb: 'PUT', path, params: {} }, path, { content: '' });
  await expect(question).rejects.toThrow('nothing was changed');
});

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

test('asks before a reboot starts a new kernel without a trial', async () => {
  const consequences = [
    { action: 'overwrite', kind: 'setting', id: 'kernel', name: 'kernel', detail: 'no GRUB' },
  ];
  const session = partial<Session>({
    api: { call: async () => ({ data: { consequences } }) },
    system: { askLine: async () => 'no', stdoutIsTerminal: true, err() {} },
  });
  const method = { verb: 'POST', path: '/nodes/{node}/status', params: {} } as const;
  const question = confirmConsequences(session, method, '/nodes/pve1/status', { command: 'reboot' });
  await expect(question).rejects.toThrow('nothing was changed');
});

import { userUpdate } from '@ryokan/api/methods/access/access.ts';
import { matchers } from '@ryokan/api/methods/cluster/notifications.ts';
import { replicationUpdate } from '@ryokan/api/methods/migration/replication.ts';
import { expect, test } from 'vitest';
import { parametersOf, updateOf } from './edit-request.ts';

test('converts the input to the types of the parameters and omits empty values', () => {
  const inputs = { rate: '2.5', schedule: ' */5 ', comment: ' ', disable: false };
  expect(parametersOf(replicationUpdate, inputs)).toEqual({ rate: 2.5, schedule: '*/5', disable: false });
});

test('sends the changed values, the cleared options and the digest', () => {
  const saved = { rate: 5, comment: 'old', disable: 1, schedule: '*/5', digest: 'd' };
  expect(updateOf(replicationUpdate, saved, {}, { rate: '', comment: '', disable: false })).toEqual({
    disable: false,
    delete: 'rate,comment',
    digest: 'd',
  });
});

test('does not store defaults or values that were changed back', () => {
  const edits = { rate: '5', schedule: '*/15', disable: false, comment: '' };
  expect(updateOf(replicationUpdate, { rate: 5 }, { schedule: '*/15' }, edits)).toEqual({});
});

test('clears an option in the way that the method accepts', () => {
  expect(updateOf(matchers.update, { target: ['a'] }, {}, { target: [] })).toEqual({ delete: ['target'] });
  expect(updateOf(userUpdate, { comment: 'old' }, {}, { comment: '' })).toEqual({ comment: '' });
});

test("sends the text '0' for an unset flag, whose default may be on", () => {
  expect(updateOf(replicationUpdate, {}, {}, { disable: '0' })).toEqual({ disable: false });
});

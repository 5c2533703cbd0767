import { expect, it } from 'vitest';
import { renderManual } from '../../../../scripts/manual/render.ts';
import { search } from './search.ts';

const files = renderManual();

it.each([
  ['ja', '起動しない', 'trouble.ja.html#ノードとログイン'],
  ['ja', 'コンテナが起動しません', 'trouble.ja.html#コンテナとネットワーク'],
  ['ja', 'ログインできない', 'trouble.ja.html#ノードとログイン'],
  ['ja', 'バックアップできない', 'trouble.ja.html#バックアップ'],
  ['ja', 'バックアップを復元', 'restore.ja.html'],
  ['ja', '外付けHDD', 'backup-storage.ja.html#リムーバブルディスクへのバックアップ'],
  ['en', 'restoring backups', 'restore.html'],
  ['en', 'creating users', 'users.html#add-users'],
  ['en', 'reset password', 'users.html#change-a-password'],
  ['en', 'change ip address', 'maintenance.html#change-the-ip-address-of-one-node'],
  ['en', 'gpu passthrough', 'guest-reference.html#pci-passthrough'],
])('ranks the matching section among the first three (%s): %s', (language, query, path) => {
  const matches = search(JSON.parse(String(files.get(`search.${language}.json`))), query, 3);
  expect(matches.map(({ url }) => url)).toContain(`/manual/${path}`);
});

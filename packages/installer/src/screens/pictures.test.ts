import { productVersion } from '@ryokan/api/version.ts';
import { expect, test } from 'vitest';
import { InstallError } from '../install/machine.ts';
import { keys, startScreens, type User } from './testing/screens-testbed.ts';

test.each([
  ['en', 0],
  ['ja', 1],
] as const)('every screen fits 80x24 and matches its picture: %s', async (language, column) => {
  let [succeed, fail] = [() => {}, () => {}];
  const install: User['system']['install'] = (_plan, _secrets, onProgress) =>
    new Promise((resolve, reject) => {
      onProgress({ fraction: 0.05, text: { en: 'Creating partitions', ja: 'パーティションの作成' } });
      onProgress({ fraction: 0.4, text: { en: 'Copying the system', ja: 'システムのコピー' } });
      fail = () => reject(new InstallError({ en: 'The disk is gone.', ja: 'ディスクが見つかりません。' }));
      succeed = () => resolve({ machineId: '', sshHostKeys: {} });
    });
  const user = await startScreens({ system: { install }, canShowJapanese: language === 'ja' });
  const t = (...texts: [string, string]) => texts[column];
  const pictures: string[] = [];
  const capture = () =>
    pictures.push(
      user
        .screen()
        .replace(/^.*/, (bar) => bar.replace(productVersion, 'VERSION').replace(/ {3,}/, ' | '))
        .replace(/: \d+:\d\d$/m, ': 0:00'),
    );
  const leave = async (button = t('Next', '次へ')) => {
    capture();
    await user.click(button);
  };
  if (language === 'ja') await user.choose('Language', 'jap');
  await leave();
  await leave(t('I agree', '同意する'));
  await user.click('sda');
  await user.click(t('Add a ZFS pool', '別のディスク'));
  await leave();
  await user.click('nvme0n1');
  await user.click('nvme1n1');
  await leave();
  await user.choose(t('Country', '国'), 'japan');
  await user.press(keys.enter, 'tok');
  capture();
  await user.press(keys.enter);
  await leave();
  await user.press('correct horse\rcorrect\rops@lab.internal\r');
  await user.click(t('Next', '次へ'));
  capture();
  await user.press(' horse');
  await user.click(t('Next', '次へ'));
  await leave();
  await user.press(keys.tab, 'mail.lab.internal');
  await leave();
  await user.press();
  await leave();
  await leave();
  await user.press('erase');
  await leave(t('Erase and install', '消去してインストール'));
  capture();
  fail();
  await user.press();
  await leave(t('Back', '戻る'));
  await user.click('nvme0n1');
  await user.click(t('Add a ZFS pool', '別のディスク'));
  await user.click(t('Set the sizes', 'サイズ'));
  await user.fill(t('Leave free', '残す'), '10');
  await leave();
  for (let count = 0; count < 2; count++) await user.click(t('Next', '次へ'));
  for (const label of [t('Combine', '複数'), 'eno1', 'eno2']) await user.click(label);
  await leave();
  await user.press('later', keys.enter, keys.enter);
  await user.press(keys.enter, 'erase', keys.enter, keys.enter);
  succeed();
  await user.press();
  capture();
  const all = `${pictures.join(`\n${'='.repeat(80)}\n`)}\n`;
  if (language === 'en') expect(all).toMatch(/^[ -~\n]*$/);
  await expect(all).toMatchFileSnapshot(`pictures/${language}.txt`);
});

/** The first two screens: language and hardware, and the license. */
import { readableSize } from '@ryokan/api/display/readable-size.ts';
import { gap, note, type Row } from '../form/rows.ts';
import { type Context, choiceField, type Step, withEffect } from './step.ts';

function languageRows({ draft, canShowJapanese }: Context): Row[] {
  if (!canShowJapanese) return [];
  const field = choiceField(draft, 'language', 'Language', [
    { value: 'en', label: 'English' },
    { value: 'ja', label: 'Japanese (日本語)' },
  ]);
  const proposeJapan = () => {
    if (draft.language === 'ja' && draft.country === '')
      Object.assign(draft, { country: 'jp', timezone: 'Asia/Tokyo', keyboard: 'jp' });
  };
  return [withEffect(field, proposeJapan), gap];
}

function hardwareRows({ inventory, t }: Context): Row[] {
  const { bootMode, secureBoot, memoryBytes, disks, interfaces, cpu } = inventory;
  const fact = (label: string, text: string): Row => ({ ...note(text), label });
  const extension = { intel: 'Intel VT-x', amd: 'AMD-V', other: 'VT-x / AMD-V' }[cpu?.vendor ?? 'other'];
  const missing = t(
    `${extension} is not available. Containers will work, but virtual machines will be very slow. ` +
      'Enable it in the firmware setup, or enable nested virtualization if this machine is a VM.',
    `${extension} を利用できません。コンテナは動作しますが、仮想マシンは非常に遅くなります。` +
      'ファームウェアの設定で有効にしてください。このマシンが VM の場合は、ネストされた仮想化を有効にしてください。',
  );
  const virtualization = t('Virtualization', '仮想化支援機能');
  return [
    fact(t('Boot mode', 'ブートモード'), bootMode.toUpperCase() + (secureBoot ? ', Secure Boot' : '')),
    fact(t('Memory', 'メモリ'), readableSize(memoryBytes)),
    fact(t('Disks', 'ディスク'), String(disks.filter(({ unavailable }) => !unavailable).length)),
    fact(t('Network interfaces', 'インターフェース'), String(interfaces.length)),
    ...(cpu?.virtualization ? [fact(virtualization, extension)] : []),
    ...(cpu?.virtualization === false ? [{ ...note(missing, 'warning'), label: virtualization }] : []),
  ];
}

export const welcome: Step = {
  title: (t) => t('Welcome to Ryokan', 'Ryokan へようこそ'),
  rows: (context) => [
    note(
      context.t(
        'This program installs Debian and Ryokan on this machine. It does not write to any disk until you confirm on the last screen.',
        'このマシンに Debian と Ryokan をインストールします。最後の画面で確認するまで、ディスクには何も書き込みません。',
      ),
    ),
    gap,
    ...languageRows(context),
    ...hardwareRows(context),
  ],
};

export const license: Step = {
  title: (t) => t('License', 'ライセンス'),
  action: (t) => t('I agree', '同意する'),
  rows: ({ t }) => [
    note(
      t(
        'Ryokan is free software under the Apache License, Version 2.0. You may use, change and distribute it for any purpose under the terms of that license. It is provided as is, without warranties or conditions of any kind.',
        'Ryokan は Apache License, Version 2.0 で提供されるフリーソフトウェアです。ライセンスの条件に従って、目的を問わず使用、改変、再配布できます。現状のまま提供され、いかなる保証もありません。',
      ),
    ),
    gap,
    note(
      t(
        'The installed system is Debian, whose packages have their own licenses. It includes device firmware that may be distributed but is not free software.',
        'インストールされる Debian の各パッケージには、それぞれのライセンスが適用されます。再配布は可能ですがフリーソフトウェアではないファームウェアも含まれます。',
      ),
    ),
    gap,
    note(
      t(
        'The full texts are on this ISO and on the installed node:',
        '全文は、この ISO とインストール後のノードの次の場所にあります。',
      ),
    ),
    { ...note('/usr/share/common-licenses/Apache-2.0\n/usr/share/doc/*/copyright'), indent: 2 },
  ],
};

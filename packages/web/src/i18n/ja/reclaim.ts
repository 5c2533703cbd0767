/** Japanese strings for reclaimable space and the space estimate of a backup job. */
export const reclaim = {
  'reclaim.adopt': 'バックアップを引き継ぐ',
  'reclaim.adoptBody':
    '{{storage}} にある、同じ VMID の以前のゲストのバックアップにも、{{guest}} の保持ポリシーを適用します。残したいバックアップは保護してください。',
  'reclaim.adoptPreview': '次回の保持ポリシーの適用で、{{all}} 件中 {{removed}} 件が削除されます。',
  'reclaim.checkAgain': '再確認',
  'reclaim.date': '日時',
  'reclaim.estimate':
    'ゲストごとに {{retained}} 件を保持します。ディスクが満杯の場合、圧縮前で約 {{size}} が必要です。',
  'reclaim.estimateChanges': 'バックアップ間でデータの {{share}} が変わると仮定しています。',
  'reclaim.incomplete': '確認できなかった項目があります',
  'reclaim.kindBackup': 'バックアップ',
  'reclaim.kindSetAside': '退避されたディスク',
  'reclaim.kindSnapshot': 'スナップショット',
  'reclaim.kindUnused': '未使用のディスク',
  'reclaim.last': '最後のバックアップ',
  'reclaim.lastBody':
    '削除または置き換えられたゲストの、このストレージにある最後のバックアップです。データの唯一のコピーである可能性があります。',
  'reclaim.freeUnknown':
    '{{node}} での空き容量を取得できません。ストレージがオンラインかどうかを確認してください。',
  'reclaim.mayNotFit': '容量が不足する可能性があります。{{node}} でのストレージの空き容量は {{free}} です。',
  'reclaim.none': '解放できる項目はありません',
  'reclaim.noneBody':
    '未使用または退避されたディスク、30 日以上前のスナップショット、保持ポリシーの対象外のバックアップがここに表示されます。',
  'reclaim.noneChecked': '確認できた範囲には見つかりませんでした',
  'reclaim.removeTitle': 'この項目を削除しますか?',
  'reclaim.total':
    'これらのディスクとバックアップは最大 {{size}} を使用しています。重複排除されたバックアップはデータを共有するため、解放される容量は少なくなります。',
  'reclaim.useProposal': '日次 7 件、週次 4 件、月次 6 件を保持する',
  'reclaim.active': '使用中の可能性',
  'reclaim.lastWrite': '最終書き込み',
  'reclaim.unknown': '出所不明',
  'reclaim.unknownBody':
    'このクラスタに記録のないディスクとバックアップです。同じストレージを使う別のホストが必要としている可能性があります。',
  'reclaim.unknownConfirm': 'ほかのホストで不要であることを確認しました',
} as const;

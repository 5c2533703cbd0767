/** Japanese strings for the jobs that start and shut down guests. */
export const powerJobs = {
  'powerJob.action': 'アクション',
  'powerJob.add': '電源ジョブを追加',
  'powerJob.class': 'クラス',
  'powerJob.editTitle': '電源ジョブを編集',
  'powerJob.force': '時間内にシャットダウンしないゲストを強制停止する',
  'powerJob.forceHelp':
    '保存していないデータは失われます。オフの場合、そのゲストは実行中のままになり、HA のゲストはシャットダウンされません。',
  'powerJob.help':
    'ジョブは保存したユーザーの権限で、起動順序に従って実行されます。予定時刻を 5 分以上過ぎた場合は実行されません。',
  'powerJob.noClass': 'なし',
  'powerJob.none': '電源ジョブはありません',
  'powerJob.noneBody': '電源ジョブは、ゲストやクラスをスケジュールに従って起動またはシャットダウンします。',
  'powerJob.ofClass': 'クラス {{name}}',
  'powerJob.removeBody': 'ゲストの電源の状態は変わりません。',
  'powerJob.removeTitle': '電源ジョブ {{name}} を削除しますか?',
  'powerJob.timeout': 'ゲストごとのタイムアウト (秒)',
} as const;

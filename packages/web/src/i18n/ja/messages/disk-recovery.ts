/** Japanese messages about restoring missing disks. */
export const diskRecovery = {
  'diskRecovery.backupDamaged': 'バックアップ「{0}」は破損しているためスキップします。',
  'diskRecovery.backupUnreadable': 'バックアップ「{0}」は読み取れないためスキップします: {1}',
  'diskRecovery.changed':
    '計画の作成後にゲストのディスクが変更されました。リストアをもう一度実行してください。',
  'diskRecovery.diskUnknown':
    '「{0}」が存在するかどうかを確認できません。ストレージをオンラインにするか、失われている場合はストレージを削除してください。原因: {1}',
  'diskRecovery.diskNotMounted':
    '「{0}」が存在するかどうかを確認できません。{1}マウントするか、失われている場合はリストア先のストレージ (--target-storage) を指定してください。',
  'diskRecovery.diskAccepted': 'ストレージ「{0}」は、現在そのパスにあるファイルシステムを使用します。',
  'diskRecovery.notMounted':
    'ストレージ「{0}」は {1} のファイルシステム上にあるはずですが、何もマウントされていません。',
  'diskRecovery.incomplete':
    '次のゲストのディスクがまだ不足しています: {0}。ログに示された原因を解消し、リストアをもう一度実行してください。',
  'diskRecovery.baseLost':
    'リンククローン「{0}」のベース「{1}」が失われています。そのボリュームのコピーを元の場所に戻すか、ゲストをバックアップから置き換えてください。',
  'diskRecovery.noBackup':
    'このノードのストレージには、このゲストの使用可能なバックアップがありません。バックアップのあるストレージを追加してください。',
  'diskRecovery.otherSite':
    'バックアップ「{0}」は別のサイトで作成されたものです。このゲストにほかのバックアップがない場合にのみ使用します。',
  'diskRecovery.noData': '{0}: バックアップにこのディスクのデータがありません',
  'diskRecovery.noTarget': '別のリストア先のストレージ (--target-storage) が必要です: {0}',
  'diskRecovery.notInBackup':
    'バックアップに {0} が含まれていません。ゲストを起動する前に、失われたディスクを切り離すか置き換えてください。',
  'diskRecovery.notRestored': '{0}: リストアできません。{1}',
  'diskRecovery.nothingMissing': 'このノードに、ディスクを失ったゲストはありません。',
  'diskRecovery.planned': '{0}: {1} を {3} の「{2}」からリストアします。',
  'diskRecovery.restored': '{0}: {1} を {3} の「{2}」からリストアしました。',
  'diskRecovery.restoring': '{0} を「{1}」からリストアしています',
  'diskRecovery.notStarted':
    '次のゲストは、ノードの起動時に起動する設定ではないため、起動していません: {0}。起動するには、次を実行してください: ryokan start {1}',
  'diskRecovery.results': '結果:',
  'diskRecovery.searching': '失われたディスクを探しています',
  'diskRecovery.snapshotLost': 'スナップショット「{0}」はディスクとともに失われました',
  'diskRecovery.snapshotPartlyLost':
    'スナップショット「{0}」は一部のディスクを失っているため、ロールバックできません。--force を付けて削除してください。',
  'diskRecovery.storageUnreadable':
    'ストレージ「{0}」を読み取れません。より新しいバックアップがある可能性があります: {1}',
  'diskRecovery.uncertainDisk':
    'ゲスト {0} のディスクは、バックアップ後に名前が変わったか、入れ替えられています。{1} にはバックアップ時の {2} のデータをリストアします。リストア後に内容を確認してください。',
  'diskRecovery.verifying': '「{0}」が破損していないか確認しています',
} as const;

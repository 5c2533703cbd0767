/** Japanese messages about guest snapshots. */
export const snapshot = {
  'snapshot.missing': 'スナップショット「{0}」は存在しません。',
  'snapshot.expiryInvalid':
    '「{0}」は有効期限として使用できません。12h、7d、4w のような期間、エポックからの秒数、または never を指定してください。',
  'snapshot.expiryInPast': '過去の時刻です。12h、7d、4w のように期間を指定してください。',
  'snapshot.needsRetention': 'keep-last=6 のような保持数か、keep-all=1 のどちらかを指定してください。',
  'snapshot.storageFull': 'ストレージ「{0}」の使用率が {1} % です。',
  'snapshot.hibernated': 'ゲスト {0} は休止状態のためスキップします。',
  'snapshot.deselected': 'ゲスト {0} はジョブの対象から外れました。',
  'snapshot.taking': 'ゲスト {0}: スナップショットを取得しています。',
  'snapshot.pruned': 'ゲスト {0}: スナップショット「{1}」を削除しました。',
  'snapshot.notPruned': 'ゲスト {0}: スナップショット「{1}」を削除できませんでした: {2}',
  'snapshot.noGuests': 'ジョブの対象となるゲストがありません。',
  'snapshot.pruneDeferred': 'ゲスト {0} の古いスナップショットは次回の実行まで残ります: {1}',
  'snapshot.skipped': 'ゲスト {0} のスナップショットを取得できませんでした: {1}',
  'snapshot.waits': 'ゲスト {0}: 別のタスクの終了を待っています。',
  'snapshot.stillBusy': 'ロックされたままか、別のタスクを実行中です。',
  'snapshot.runFailed':
    'ゲスト {1} 台のうち {0} 台のスナップショットを取得できませんでした。タスクのログを確認してください。',
  'snapshot.notExpired': 'スナップショット「{0}」は有効期限内です。',
  'snapshot.expiryDeferred': 'ゲストが処理中のため、スナップショット「{0}」は後で削除します。',
  'snapshot.limitUnsupported':
    'スナップショットに対応していないディスクまたはマウントポイントがあります。移動するか、ゲストを除外してください。ゲスト: {0}',
  'snapshot.limitMigration':
    'replicate=0 のローカルディスクにスナップショットがあると、コンテナや実行中の VM をレプリケーション先へマイグレーションできません。ゲスト: {0}',
  'snapshot.limitRollback':
    'ZFS で古いスナップショットにロールバックするには、それより新しいスナップショットをすべて削除する必要があります。ゲスト: {0}',
  'snapshot.limitTargetStorage':
    'スナップショットのあるローカルディスクは、同じストレージを持つノードにのみマイグレーションできます。ゲスト: {0}',
  'snapshot.jobRemedy':
    '{0} でジョブのタスクログを確認してください。タスクがないノードは、オフラインだったか、アップデートが必要です。',
  'snapshot.guestSkipped': 'スナップショットジョブはゲスト {0} をスキップします: {1}',
  'snapshot.guestSkippedRemedy': '空き容量を増やすか、ジョブの保持数を減らすか、ゲストを除外してください。',
  'snapshot.overdue': 'ゲスト {0} に期限切れのスナップショットが残っています。',
  'snapshot.overdueRemedy':
    'すぐにノードの時刻を確認してください。時刻の急な変化やノードの停止の後は、6 時間以内に削除されます。その後も残る場合は、ゲストのロックとタスクを確認してください。',
  'snapshot.leftover': 'ゲスト {0} に、どの保持ポリシーの対象でもない定期スナップショットがあります。',
  'snapshot.leftoverRemedy':
    'ゲストがジョブの対象から外れたか、取得日時が未来になっています。削除するか、有効期限を設定してください。',
  'snapshot.unknownOption': 'スナップショットジョブにオプション「{0}」はありません。',
  'snapshot.jobForbidden': 'ジョブの対象になり得るすべてのゲストに対して、権限 {0} が必要です。',
  'snapshot.invalidName': '「{0}」はスナップショット名として使用できません。',
  'snapshot.otherFormat':
    'このストレージでスナップショットに対応している形式: {0}。ディスクを移動すると変換できます。',
  'snapshot.otherStorage': 'スナップショットに対応したストレージ (btrfs など) にディスクを移動してください。',
  'snapshot.pathExcluded':
    '{0} はスナップショットに含まれません。「{1}」はノードのものであり、ロールバックしても内容は変わりません',
  'snapshot.pausedForCopy': '一時停止している間にボリュームをコピーします。',
  'snapshot.restoresHostMount':
    '「{0}」にロールバックできるのは root@pam だけです。このスナップショットはノードの「{1}」を {2} としてマウントしますが、この設定はその後に削除または変更されています。',
  'snapshot.formatUnsupported': '「{0}」(ストレージ「{1}」) は {2} 形式です。{3}',
  'snapshot.cloneIncomplete':
    'スナップショット「{0}」は不完全なため、クローンできません (snapstate = {1})。これを削除し、別のスナップショットをクローンしてください。',
  'snapshot.incomplete': 'スナップショット「{0}」は不完全なため、ロールバックできません (snapstate = {1})。',
  'snapshot.nameOnVolume':
    '「{0}」には、設定にないスナップショット「{1}」がすでに存在します。別の名前を指定してください。',
  'snapshot.noMemory':
    'スナップショット「{1}」のメモリの状態「{0}」がありません。ディスクの内容が必要な場合は、スナップショットをクローンしてください。',
  'snapshot.missingOnDisk': '「{0}」({1}) にスナップショット「{2}」がありません。',
  'snapshot.foreignDiskDetached':
    '「{0}」は別の VMID のディスクで、このゲストからは切り離されています。ロールバックすると現在のデータが失われます。このディスクもロールバックする場合は接続し直してください。そうでない場合は、スナップショットをクローンしてください。',
  'snapshot.reservedName': '「{0}」は予約されているため、スナップショット名として使用できません。',
  'snapshot.nameCharacters':
    '「{0}」はスナップショット名として使用できません。英字で始め、英数字、-、_ だけを使用してください。',
  'snapshot.exists': 'スナップショット名「{0}」はすでに使用されています。',
  'snapshot.ofTemplate': 'テンプレートのスナップショットは取得できません。',
  'snapshot.kept': '「{0}」のスナップショットを削除できませんでした: {1}',
  'snapshot.ofOtherGuest': 'ゲスト {1} に同じスナップショットがあるため、「{0}」は変更しません',
  'snapshot.memoryRemoved': 'メモリの状態「{0}」を削除しました',
  'snapshot.rolledBack': '{0} {1} をスナップショット「{2}」にロールバックしました',
  'snapshot.startedDuringRollback':
    '「{2}」へのロールバックが完了する前に {0} {1} が起動されました。ロックを解除してから、もう一度ロールバックしてください。',
  'snapshot.taken': 'スナップショット「{0}」を取得しました (ディスク: {1})',
};

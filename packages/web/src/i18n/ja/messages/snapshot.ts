/** Japanese messages about guest snapshots. */
export const snapshot = {
  'snapshot.missing': 'スナップショット「{0}」は存在しません。',
  'snapshot.invalidName': '「{0}」はスナップショット名として使用できません。',
  'snapshot.otherFormat':
    'このストレージでスナップショットに対応している形式: {0}。ディスクを移動すると変換できます。',
  'snapshot.otherStorage': 'スナップショットに対応したストレージ (btrfs など) にディスクを移動してください。',
  'snapshot.formatUnsupported': '「{0}」(ストレージ「{1}」) は {2} 形式です。{3}',
  'snapshot.cloneIncomplete':
    'スナップショット「{0}」は不完全なため、クローンできません (snapstate = {1})。これを削除し、別のスナップショットをクローンしてください',
  'snapshot.incomplete': 'スナップショット「{0}」は不完全なため、ロールバックできません (snapstate = {1})。',
  'snapshot.nameOnVolume':
    '「{0}」には、設定にないスナップショット「{1}」がすでに存在します。別の名前を指定してください',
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
  'snapshot.startedDuringRollback':
    '「{2}」へのロールバックが完了する前に {0} {1} が起動されました。ロックを解除してから、もう一度ロールバックしてください。',
  'snapshot.taken': 'スナップショット「{0}」を取得しました (ディスク: {1})',
};

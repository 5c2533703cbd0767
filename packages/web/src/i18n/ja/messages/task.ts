/** Japanese messages about tasks and locks. */
export const task = {
  'task.locked':
    '「{0}」をロックできませんでした (タイムアウト)。{1} が使用しています。そのタスクの終了を待つか、タスクを停止してください。',
  'task.waitsForGuest': 'このゲストに対する別のタスクの終了を待っています: {0}',
  'task.wouldDeadlock':
    '「{0}」をロックできません。使用中の {1} が、このタスクのロック「{2}」を待っている可能性があります。そのタスクの終了後にもう一度実行してください。',
  'task.missing': 'タスク「{0}」は存在しません。',
  'task.noProcess': 'プロセスを起動できませんでした。デーモンのログを確認してください。',
  'task.notStarted': 'タスクを開始できませんでした: {0}',
  'task.renameNotReverted':
    'ボリューム「{0}」には、割り当て直しが途中で終わった「{1}」のデータが入っていますが、元の名前はすでに使われています。',
  'task.tooMany': 'すでに {0} 件のタスクが実行中です。いくつかのタスクが終了するまで待ってください。',
  'task.unknown': 'このタスクはありません。',
  'task.vmidReused': 'VMID {0} は現在、別のゲストのものです。',
  'task.volumeSetAside': 'ボリューム「{0}」は退避されているため残しました。',
  'task.warning': '警告: {0}',
  'task.error': 'エラー: {0}',
  'task.ended': 'タスクは正常に終了しました',
  'task.endedWithWarnings': 'タスクは警告付きで終了しました (警告: {0})',
  'task.interrupted': 'タスクは停止されました',
  'task.daemonEnded': 'ノードが停止されました',
  'task.logFull': 'ログがサイズの上限に達しました。最後の {0} 行は、タスクの終了時に出力されます。',
  'task.workerEnded': 'ワーカープロセスが予期せず終了しました',
  'task.reverted': '一時的な変更と未完了の変更を元に戻しました',
  'task.revertedOthers': 'その他の変更は元に戻しました',
  'task.revertFailed': '変更を元に戻せませんでした (ノードのログを確認してください): {0}',
  'task.revertSkipped': '元に戻しませんでした: {0}',
  'task.revertDeferred': 'クラスタのクォーラムが回復してから変更を元に戻します',
  'task.revertPostponed': '可能になり次第、変更を元に戻します: {0}',
  'task.revertDropped':
    'ノードがクラスタから離脱したため、変更を元に戻しませんでした。対象はノードのログに記録されています',
  'task.undoUnknown': 'このバージョンの Ryokan が認識できない変更です。',
  'task.notCaughtUp':
    'このノードはクラスタの最新の設定を読み取れませんでした。クォーラムを確認してください。',
  'task.guestMoved': 'ゲスト {0} は現在ノード「{1}」にあります。',
  'task.volumeInUse': 'ボリューム「{0}」は、ノード「{2}」のゲスト {1} が使用しているため残しました。',
  'task.volumeUseUnknown':
    'ボリューム「{0}」は、破損している設定「{1}」から参照されている可能性があるため残しました。',
  'task.volumeBeforeRestore':
    'タスクの開始後に設定がリストアされたため、ボリューム「{0}」を残しました。どのゲストにも不要であれば削除してください。',
  'task.volumeOfOtherNode':
    'ボリューム「{0}」は共有ストレージにあり、ゲスト {1} がノード「{2}」にあるため残しました。不要な場合は削除してください。',
  'task.volumeWritten':
    'ボリューム「{0}」には「{1}」より新しいデータが含まれている可能性があるため残しました。',
  'task.copying': 'コピー中',
  'task.checksum': 'チェックサムを計算中',
  'task.restoring': 'リストア中',
  'task.copyingDisks': 'ディスクをコピー中',
  'task.copyingMemory': 'メモリをコピー中',
  'task.copyingVolume': '「{0}」をコピー中',
};

/** Japanese messages about Ceph's safety checks, restarts and flags. */
export const cephSafety = {
  'ceph.daemonsWithoutFolder':
    'このノードにフォルダがないため、次のデーモンは起動していません: {0}。OSD は「ceph-volume lvm activate --all」で有効にしてください。ほかのデーモンは、削除してから作成し直してください',
  'ceph.dataNeedsOsds':
    '一部のデータにアクセスできなくなるおそれがあります。ほかの OSD を起動し、Ceph のリカバリが終わるまでお待ちください。Ceph の応答: {0}',
  'ceph.dataOnOsds':
    '一部のデータの最後のコピーが失われるおそれがあります。OSD を out にして Ceph のリカバリが終わるまで待つか、ディスクを交換してください。Ceph の応答: {0}',
  'ceph.fileSystemNeedsMds':
    'ファイルシステムにアクセスできなくなるおそれがあります。先にスタンバイのメタデータサーバを起動または追加してください。Ceph の応答: {0}',
  'ceph.holdsDamaged':
    '停止中の Ceph デーモンの記録が壊れています。/etc/pve/{0} を削除し、noout フラグが残っていないか「ceph health detail」で確認してください。',
  'ceph.monitorsNeeded':
    '動作するモニタが {1} 台中 {0} 台だけになり、過半数を失った Ceph は停止します。先にモニタを起動または追加してください',
  'ceph.overridden': '安全確認の結果を無視して続行します: {0}',
  'ceph.overrideNeedsRoot': 'Ceph の安全確認を無視できるのは root@pam だけです。',
  'ceph.safetyUnknown': 'Ceph の状態を確認できません: {0}',
  'ceph.degradedGroupBlocks':
    '配置グループ {0} のリカバリが終わっていないため、一部のデータを使用できなくなる可能性があります。ほかの OSD を起動し、Ceph のリカバリが終わるまで待ってください',
  'ceph.strayCopies':
    'osd.{0} には、リカバリに必要な可能性のあるデータが残っています。Ceph のリカバリが終わるまで待ってください',
  'ceph.unsafe': '{0}。それでも続行する場合は、root@pam で override オプションを指定してください',
  'ceph.unsafeToDestroy': '{0} を安全に削除できません: {1}',
  'ceph.unsafeToStop': '{0} を安全に停止できません: {1}',
  'ceph.withHeld': '{0} (停止中として扱うデーモン: {1})',
  'ceph.exitedAfterStart': '{0} は起動後に終了しました。/var/log/ceph/ceph-{1}.log を確認してください。',
  'ceph.badService': 'ceph.target、osd などの種類、または osd.3 などのデーモン名を指定してください。',
  'ceph.controlFailed': '{0} の操作に失敗しました。タスクログを確認してください。',
  'ceph.daemonNotRunning': '{0} は動作していません',
  'ceph.daemonsNotBack': 'このノードの Ceph デーモンがまだ復帰していません',
  'ceph.flagCleared': 'フラグ {0} を解除しました',
  'ceph.flagSet': 'フラグ {0} を設定しました',
  'ceph.holdFailed': '停止を記録できなかったか、noout を設定できませんでした: {0}',
  'ceph.noSuchService': 'Ceph デーモン {0} はノード「{1}」にありません。',
  'ceph.nodeDaemonsUnknown': 'ノード「{0}」に Ceph デーモンがあるかどうかを確認できません: {1}',
  'ceph.nodeHasDaemons':
    'ノード「{0}」には次の Ceph デーモンが残っています: {1}。先に削除してください。ノードが故障している場合は、ほかのノードから削除できます。',
  'ceph.nodownBlocks':
    'nodown フラグが設定されているため、ゲストは停止した OSD を待ち続けます。先にフラグを解除してください',
  'ceph.notRejoined': '{0} はまだ Ceph クラスタに復帰していません',
  'ceph.nothingToRestart': '再起動するデーモンはありません',
  'ceph.nothingToResume':
    'これらのデーモンには、未完了のローリング再起動がありません。resume を付けずに実行してください。',
  'ceph.osdIdNotNumber': 'OSD の ID は数値で指定してください。',
  'ceph.remoteWarnings': 'タスク {0} で警告が記録されました',
  'ceph.restartAfterUpdate':
    'Ceph デーモンは、再起動するまで以前のバージョンで動作します。すべてのノードをアップデートしたら、mon、mgr、osd、mds の順に「pveceph restart-bulk TYPE --only-outdated」を実行してください',
  'ceph.restartHealthError': 'Ceph がエラーを報告しています ({0})。ローリング再起動の前に解消してください。',
  'ceph.restartHealthWarning':
    'Ceph が警告を報告しています ({0})。ローリング再起動の前に解消するか、force オプションを指定してください。',
  'ceph.restartPlan': '再起動するデーモン: {0}',
  'ceph.restartingDaemon': '{0} を再起動しています',
  'ceph.restartingRemotely': 'ノード「{1}」の {0} をタスク {2} で再起動しています',
  'ceph.skippedNode': 'ノード「{0}」が応答しないため、そのデーモンはスキップします',
  'ceph.skippedStopped': '{0} は動作していないため、スキップします',
  'ceph.startingDaemon': '{0} を起動しています',
  'ceph.stillRecovering': 'Ceph が {0} 個の配置グループをリカバリしています',
  'ceph.stoppingDaemon': '{0} を停止しています',
};

/** Japanese messages about guest and cluster config. */
export const config = {
  'config.modified': '設定が別のユーザーによって変更されました。再読み込みしてからやり直してください。',
  'config.noSpace':
    'ディスクに空き容量がないため、設定ストア「{0}」に書き込めません。不要なファイルを削除してください。',
  'config.nulCharacter': 'NUL 文字を含むテキストは保存できません。',
  'config.storeDamaged':
    '設定ストア「{0}」が破損しています。ノードを停止し、ryokan restore-config でバックアップをリストアしてください。',
  'config.movingToCluster': 'このノードの設定をクラスタに移しています。しばらくしてからやり直してください。',
  'config.storeLocked': '設定ストア「{0}」は別のプロセスがロックしています。',
  'config.storeFailed': '設定ストア「{0}」でエラーが発生しました: {1}',
  'config.newerFormat':
    '「{0}」は新しいバージョンの Ryokan で書き込まれています (形式 {1}、このバージョンが対応する形式は {2} まで)。そのバージョンをもう一度インストールしてください。',
  'config.foreignDatabase':
    '「{0}」は SQLite データベースですが、設定ストアではありません。元のファイルに戻すか、このファイルを別の場所に移してください。',
  'config.badCharacters':
    '「{0}」のテキストに、保存できない文字 (NUL または不完全なサロゲートペア) が含まれています。',
  'config.closed': '設定ストアは閉じられています。',
  'config.watchFailed':
    '「{0}」の変更を監視できません: {1}。inotify の上限に達している場合は、fs.inotify.max_user_watches か fs.inotify.max_user_instances を増やしてください。',
  'config.notRemovable': '「{0}」は削除できません。',
  'config.damaged': '設定「{0}」が破損しています ({1} 行目: {2})。{3}',
  'config.correctLine': 'この行を修正してください。',
  'config.correctGuest':
    'Web UI のゲストのページでこの行を修正するか、ノードで「pvesh get {0}」と「pvesh set {1} --text "$(cat FILE)"」を使用して修正するか、ゲストをリストアしてください。',
  'config.invalidKey': '「{0}」はオプション名として使用できません。',
  'config.lineBreak': '「{0}」の値に改行は使用できません。',
  'config.lineBreakInVariable': 'env: 環境変数に改行は使用できません。',
  'config.notLxcLine': '「{0}」は LXC の設定として正しくありません。',
  'config.duplicateKey': 'キー「{0}」が重複しています',
  'config.duplicateSection': 'セクション [{0}] が重複しています',
  'config.invalidSection': '「[{0}]」はセクション名として正しくありません',
  'config.notKeyValue': '「{0}」は「キー: 値」の形式ではありません',
  'config.notBackup': '{0} は config.db のバックアップではありません',
  'config.databaseClosed': 'データベース「{0}」は閉じられています',
  'config.notSqlite':
    '「{0}」は SQLite データベースではありません。正しいファイルを復元するか、このファイルを移動してください。',
  'config.databaseDamaged': 'データベース「{0}」が破損しています。バックアップからリストアしてください。',
  'config.databaseLocked': 'データベース「{0}」は別のプロセスがロックしています',
  'config.databaseNotOpened': 'データベース「{0}」を開けません: {1}',
  'config.newestBackup':
    '最新のバックアップは {0} のものです。ryokan restore-config --data {1} で復元できます。',
  'config.noBackup':
    '{0} にバックアップがありません。別の場所にある config.db のコピーを復元するか、新しいノードには別の --data フォルダを指定してください。',
  'config.lost': '{0}。上書きを防ぐため、ノードは起動しません。{1}',
  'config.isNotSqlite': '{0} は破損しています: SQLite データベースではありません',
  'config.isEmpty': 'は空です',
  'config.isMissing': 'がありません',
  'config.lostBut': '{0} {1}。一方で、{2}',
  'config.hasBackups': 'バックアップがあります',
  'config.hasRun': 'このフォルダではノードが実行されたことがあります',
  'config.hasDisks': 'ゲストのディスクイメージがあります',
  'config.damagedBecause': '{0} は破損しています ({1})',
  'config.databaseIsDamaged': '{0} は破損しています',
};

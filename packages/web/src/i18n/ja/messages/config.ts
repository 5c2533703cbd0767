/** Japanese messages about guest and cluster config. */
export const config = {
  'config.balloonAboveMemory':
    '最小メモリ ({0} MiB) がメモリ ({1} MiB) を超えているため、VM は起動できません。最小メモリ (balloon) を減らしてください。',
  'config.bridgeNotOnNode':
    '{1} のブリッジ「{0}」がノードに存在しないため、ゲストは起動できません。ブリッジを作成するか、別のブリッジを選択してください。',
  'config.cpusAboveNode':
    'ノードの CPU は {1} 個のため、vCPU が {0} 個の VM は起動できません。ソケットまたはコアを減らしてください。',
  'config.memoryAboveNode':
    'ノードのメモリは {1} MiB のため、メモリが {0} MiB の VM は起動できません。メモリを減らしてください。',
  'config.notJson': '内容が正しい JSON ではありません',
  'config.badField': 'フィールド「{0}」がないか、型が正しくありません',
  'config.recordDamaged':
    '{0} が破損しています: {1}。ファイルを修正するか、バックアップからリストアしてください。',
  'config.modified': '設定が別のユーザーによって変更されました。再読み込みしてからやり直してください。',
  'config.noSpace':
    'ディスクに空き容量がないため、設定ストア「{0}」に書き込めません。不要なファイルを削除してください。',
  'config.nulCharacter': 'NUL 文字を含むテキストは保存できません。',
  'config.pcieWithoutQ35':
    '{0} が PCI Express を使用しているため、VM は起動できません。マシンタイプを q35 にするか、PCI Express (pcie) を無効にしてください。',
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
  'config.vcpusAboveTotal':
    'ソケット × コアは {1} のため、有効な vCPU が {0} 個の VM は起動できません。有効な vCPU (vcpus) を減らしてください。',
  'config.watchFailed':
    '「{0}」の変更を監視できません: {1}。inotify の上限に達している場合は、fs.inotify.max_user_watches か fs.inotify.max_user_instances を増やしてください。',
  'config.notRemovable': '「{0}」は削除できません。',
  'config.damaged': '設定「{0}」が破損しています ({1} 行目: {2})。{3}',
  'config.correctLine': 'この行を修正してください。',
  'config.correctGuest':
    'Web UI のゲストのページでこの行を修正するか、ノードで「pvesh get {0}」と「pvesh set {1} --text "$(cat FILE)"」を使用して修正するか、ゲストをリストアしてください。',
  'config.invalidKey': '「{0}」はオプション名として使用できません。',
  'config.lineBreak': '「{0}」の値に改行は使用できません。',
  'config.notLxcLine': '「{0}」は LXC の設定として正しくありません。',
  'config.duplicateKey': 'キー「{0}」が重複しています',
  'config.damagedHeader': '「{0}」は「[セクション]」の形式ではありません',
  'config.trailingComment': 'コメントは独立した行に書いてください',
  'config.invalidValue': '「{0}」の値が正しくありません: {1}',
  'config.unknownOption': 'オプション「{0}」はこのバージョンにはないため、反映されません',
  'config.unknownType': '種類「{0}」はこのバージョンにはないため、このセクションは反映されません',
  'config.misspelled': '「{0}」は不明です。「{1}」の誤りではありませんか?',
  'config.outsideSection':
    'セクションのヘッダでも、セクション内のインデントされたオプションでもありません。セクションは空行で終わります',
  'config.definedTwice': '「{0}」が 2 回定義されています',
  'config.invalidId': '「{0}」は ID として正しくありません',
  'config.missingOption': 'オプション「{1}」がないため、「{0}」は反映されません',
  'config.beforeSection': 'この行の前に [OPTIONS] などのセクションのヘッダが必要です',
  'config.unknownHeader': '「{0}」はセクションのヘッダとして正しくありません',
  'config.accessUnknownPath': 'このバージョンにはないパスのため、このルールは効果がありません',
  'config.unusualSpace': '全角スペースまたは不可視の空白文字 ({0}) を半角スペースに置き換えてください',
  'config.indentedCephHeader':
    'セクション見出しの前の空白を削除してください。Ceph がファイル全体を読み込めなくなります',
  'config.rejectedByCeph': 'Ceph がこのファイルを読み込めません: {0}',
  'config.invalidCephLine':
    '「[セクション]」または「オプション = 値」の形式で書いてください。このままでは Ceph がファイル全体を拒否します',
  'config.invalidSecretLine':
    'セクションのヘッダまたはオプションが不明、無効、重複のいずれかであるか、インデントが正しくありません',
  'config.notJsonObject': 'ファイルは有効な JSON オブジェクトである必要があります',
  'config.notRecord': '「{0}」の形式で書いてください',
  'config.notOption': '「オプション: 値」の形式ではありません',
  'config.notUtf8': 'ファイルは UTF-8 のテキストとして保存してください。',
  'config.changeInvalid': '「{0}」が無効な内容になるため、変更は保存されませんでした: {1}',
  'config.problemInLine': '{0} 行目: {1}',
  'config.moreProblems': 'ほか {0} 件',
  'config.fileHasProblems': '設定ファイル「{0}」に反映されない行があります。修正するか削除してください: {1}',
  'config.editRefused': '{0} の編集は拒否されたため、ファイルは変更されていません。',
  'config.editRefusedRemedy':
    '該当する行と理由は /etc/pve/.refused で確認できます。修正してから保存し直してください。',
  'config.accessUnknownLine': '行の種類が不明です',
  'config.accessInvalidExpiry': '有効期限が正しくありません',
  'config.accessInvalidUser': 'ユーザー ID が正しくありません',
  'config.accessInvalidEnable': '有効フラグが正しくないため、このユーザーは無効です',
  'config.accessTokenWithoutUser': 'トークンのユーザーが存在しません',
  'config.accessInvalidRole': 'ロール ID が正しくありません',
  'config.accessBuiltinRole': '組み込みのロールは定義できません',
  'config.accessUnknownPrivilege': 'ロール「{0}」: {1} は不明な権限です',
  'config.accessInvalidGroup': 'グループ ID が正しくありません',
  'config.accessUnknownMember': 'グループ「{0}」: ユーザー「{1}」は存在しません',
  'config.accessInvalidPool': 'プール ID が正しくありません',
  'config.accessInvalidVmid': 'プール「{0}」: 「{1}」は VMID ではありません',
  'config.accessGuestInTwoPools': 'プール「{0}」: 別のプールに属するゲストがあります: {1}',
  'config.accessInvalidPath': 'パスが正しくありません',
  'config.accessInvalidPropagate': '継承フラグが正しくありません',
  'config.accessUnknownRole': '{0} のアクセスルール: ロール「{1}」は存在しません',
  'config.duplicateSection': 'セクション [{0}] が重複しています',
  'config.invalidSection': '「[{0}]」はセクション名として正しくありません',
  'config.notKeyValue': '「{0}」は「キー: 値」の形式ではありません',
  'config.notBackup': '{0} は config.db のバックアップではありません。',
  'config.databaseClosed': 'データベース「{0}」は閉じられています。',
  'config.notSqlite':
    '「{0}」は SQLite データベースではありません。正しいファイルを復元するか、このファイルを移動してください。',
  'config.databaseDamaged': 'データベース「{0}」が破損しています。バックアップからリストアしてください。',
  'config.databaseLocked': 'データベース「{0}」は別のプロセスがロックしています。',
  'config.databaseNotOpened': 'データベース「{0}」を開けません: {1}',
  'config.newestBackup':
    '最新のバックアップは {0} のものです。ryokan restore-config --data {1} で復元できます。',
  'config.noBackup':
    '{0} にバックアップがありません。別の場所にある config.db のコピーを復元するか、新しいノードには別の --data フォルダを指定してください。',
  'config.lost': '{0}。上書きを防ぐため、ノードは起動しません。{1}',
  'config.isNotSqlite': '{0} は破損しています: SQLite データベースではありません。',
  'config.isEmpty': 'は空です',
  'config.isMissing': 'がありません',
  'config.lostBut': '{0} {1}。一方で、{2}',
  'config.hasBackups': 'バックアップがあります',
  'config.hasRun': 'このフォルダではノードが実行されたことがあります',
  'config.hasDisks': 'ゲストのディスクイメージがあります',
  'config.damagedBecause': '{0} は破損しています ({1})',
  'config.databaseIsDamaged': '{0} は破損しています。',
  'config.recordHasProblems':
    'レコード「{0}」が破損しているため、操作が拒否されたり、古いバックアップの削除が停止したりすることがあります: {1}',
};

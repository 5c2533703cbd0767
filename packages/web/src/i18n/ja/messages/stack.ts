/** Japanese messages about stacks. */
export const stack = {
  'stack.commandFailed': 'ゲスト {0} でコマンドが失敗しました: {1}',
  'stack.noDocker':
    'ゲスト {0} の Docker が応答しません。ゲストの起動が終わっている場合は、「ryokan exec {1} -- journalctl -u docker」で確認してください。',
  'stack.unhealthy': 'サービス {0} がヘルスチェックに失敗しています。',
  'stack.starting': 'サービス {0} はまだヘルスチェックに成功していません。',
  'stack.restarting': 'サービス {0} が終了を繰り返しています (終了コード {1})。',
  'stack.restarted': 'サービス {0} が終了を繰り返しており、{1} 回再起動されました。',
  'stack.missing': 'サービス {0} のコンテナがありません。プロジェクトをもう一度適用してください。',
  'stack.noSuchService':
    'スタック {0} にサービス {1} のコンテナはありません。名前とプロファイルを確認してください。再起動できるサービスは {2} です。',
  'stack.noSpaceToGoBack':
    '変更に失敗したときに元に戻せないため、スタック {0} は変更されていません: {1} 空き容量を増やすか、ゲストをバックアップしてから --snapshot 0 を付けて再実行してください。',
  'stack.inBackup':
    'バックアップ中のため、スタック {0} は変更されていません。バックアップの終了後にもう一度実行してください。',
  'stack.volumeLeft':
    'サービス {1} の {0} にあるデータは使われなくなります。データはボリューム {2} に残ります。引き続き使うには、external: true と name: {3} を指定して定義したボリュームをマウントしてください。',
  'stack.backslashes':
    'ゲストではバックスラッシュがフォルダの区切りにならないため、手元のファイルではなく空のフォルダがマウントされます: {0}。./data のようにスラッシュを使ってください。',
  'stack.brokenLinks':
    '次のシンボリックリンクは、ゲストにコピーされていないファイルを指しています: {0}。各リンクをリンク先の実体に置き換えてください。',
  'stack.variablesReplaced':
    '手元の .env によって、スタックの次の変数が変更または削除されます: {0}。現在の値が別のファイルのものである場合は、--env-file でそのファイルを指定してください。',
  'stack.forwardNotRestored':
    'ポート {0} の転送を元に戻せませんでした: {1} スタックの起動後に「ryokan apply {2} --forward」を実行してください。',
  'stack.notRunning': 'サービス {0} は実行されていません。',
  'stack.exited': 'サービス {0} が終了しました (終了コード {1})。',
  'stack.nothingRuns': '実行中のサービスがありません。',
  'stack.notUnpacked':
    'ゲスト {0} にファイルを保存できませんでした。ファイルが完全であること、ディスクに空きがあることを確認してください。',
  'stack.invalidYaml':
    'Compose ファイルの {0} 行目付近が YAML として正しくありません。インデント、引用符、括弧を確認し、インデントにはスペースだけを使ってください。',
  'stack.duplicateKey': 'Compose ファイルの {0} 行目でキーが重複しています。どちらかを削除してください。',
  'stack.unknownKey':
    'Compose ファイルの {0} 行目に、Compose が認識しないトップレベルのキーがあります。サービスはキー services の下に書いてください。',
  'stack.definesNoServices':
    'Compose ファイルにサービスが定義されていません。キー services の下に、サービスを名前ごとに書いてください。',
  'stack.noImage':
    'サービス {0} に image も build もありません。どちらかを追加するか、インデントを確認してください。',
  'stack.rejected': 'Compose がプロジェクトを読み込めません。',
  'stack.rejectedBecause': 'Compose がプロジェクトを読み込めません: {0}',
  'stack.requiredVariable': 'このプロジェクトには変数 {0} の値が必要です。.env に設定してください。',
  'stack.missingFiles':
    '次のファイルはゲストに存在しないため、Docker が代わりにフォルダを作成します: {0}。プロジェクトのフォルダに置いてください。',
  'stack.missingFolders':
    'ノードのフォルダはゲストから見えないため、次のフォルダはゲストのディスク上に空の状態で作成されます: {0}',
  'stack.missingDevices':
    '次のデバイスはゲストにありません: {0}。オプション device または vpn で渡してください。',
  'stack.portsUsed':
    '次のポートは、ゲスト内の別のプログラムが使用しています: {0}。別のポートを公開してください。',
  'stack.portsShared': '複数のサービスが同じポートを公開しているため、1 つしか起動できません: {0}',
  'stack.portsRandom':
    '次のサービスは起動のたびにポートが変わるため、転送されません: {0}。8080:80 のようにポートを指定してください。',
  'stack.unsetVariables':
    '次の変数は設定されていないため、空になります: {0}。ファイル .env で設定してください。',
  'stack.subnetOverlaps':
    'ファイル内の次のサブネットはノードのネットワークと重なっているため、サービスからそのネットワークに接続できないおそれがあります: {0}',
  'stack.mayNotForward':
    'ポートを転送する権限がないため、次のポートにはノードとそのゲストからしか接続できません: {0}。管理者に依頼してください。',
  'stack.portsOfNode':
    '次のポートは Web UI などノード自身のサービスに必要なため、代わりに別のポートを転送します: {0}',
  'stack.portsOfProgram':
    '次のポートはノード上のプログラム {0} が使用しているため、代わりに別のポートを転送します: {1}',
  'stack.portsOfGuest':
    'ノードの次のポートはすでに {0} に転送されているため、代わりに別のポートを転送します: {1}',
  'stack.forwarded': 'ノードのポート {0} を {1} に転送します',
  'stack.forwardsPending':
    'ノードがルールを読み込んでいないため、ポートはまだ転送されていません。状態は「ryokan port-forward list」で、原因はノードのログで確認できます',
  'stack.notForwarded': 'ポート {0} は転送されません: {1}',
  'stack.unforwarded': 'ノードのポート {0} の転送を削除しました',
  'stack.pullFailed': 'イメージを取得できませんでした: {0}',
  'stack.notPulledByNode': 'ノードはゲストの代わりに {0} を取得できません: {1}',
  'stack.building': '{0} をビルドしています',
  'stack.buildFailed': 'イメージをビルドできませんでした。',
  'stack.startingServices': 'サービスを起動しています',
  'stack.stoppingServices': 'サービスを停止しています',
  'stack.upFailed': 'Compose がサービスを起動できませんでした。',
  'stack.waitingFor': '{0} を待っています',
  'stack.restartingDocker':
    'ノードの設定 ({0}) が変更されたため、Docker を再起動しています。サービスは動作を続けますが、接続が切れることがあります',
  'stack.dockerNeedsRestart':
    'ノードの新しい設定 ({0}) は、「ryokan restart {1}」の実行後に Docker に反映されます。live-restore が無効なため、Docker を再起動するとサービスが停止します。',
  'stack.waitingForDocker': 'Docker の起動を待っています',
  'stack.waitingForVm': 'VM の起動を待っています',
  'stack.notSettled': 'サービスが時間内に安定しませんでした。',
  'stack.noSnapshots':
    'ゲスト {0} のストレージはスナップショットに対応していないため、データを元に戻せません。ゲストをバックアップしてから、snapshot を 0 にして再実行してください。',
  'stack.renamed':
    'プロジェクト名が {0} に変わり、サービスに新しい空のボリュームが割り当てられてしまいます。「name: {1}」の行を書いて名前を維持してください。',
  'stack.busy': 'スタック {0} の別の変更がまだ終わっていません。そのタスクの終了を待ってください。',
  'stack.changedMeanwhile': '読み込んだ後にファイルが変更されました。読み込み直してください。',
  'stack.notStarted':
    'スタック {0} は起動しませんでした: {1} ゲストは残してあります。プロジェクトを修正して「ryokan apply {2} FILE」を実行してください。',
  'stack.unchanged': 'スタック {0} は変更されていません: {1}',
  'stack.upToDate': 'スタックのファイルとイメージに変更はありません',
  'stack.wentBack': 'スタック {0} を変更前の状態に戻しました: {1}',
  'stack.previousState':
    '変更前の状態はスナップショット {0} に 7 日間保持されます。元に戻すには「ryokan rollback {1} {2}」を実行してください',
  'stack.notGoneBack':
    'スタック {0} の変更に失敗し ({1})、元に戻すこともできませんでした: {2} ゲストのスナップショットと「ryokan logs {3}」を確認してください。',
  'stack.volumeNotRemounted':
    'サービス「{0}」の {1} にデータを戻せませんでした。データはボリューム {2} にあります。',
  'stack.keptInGuest':
    '次の項目はゲスト内で変更されているため、手元のコピーは使用されません: {0}。ファイルを置き換えるには「ryokan cp」を使ってください。',
  'stack.editsAside':
    'ゲスト内で編集されたファイルも、変更に失敗すると元に戻ります。編集内容は {0} に残ります: {1}',
  'stack.resumesChange': '途中で止まったスタック {0} の変更を再開します',
  'stack.postponed':
    'ノードがシャットダウン中のため、スタック {0} の変更は途中で止まりました。ノードの次回の起動後に、変更を完了するか元に戻します。',
  'stack.tooLateToGoBack':
    'スナップショット {0} の作成から 1 日以上経過しているため、自動ではロールバックしません。',
  'stack.forwardLater':
    '新しいポートはまだ転送されていません。「ryokan apply {0} --forward」を実行してください。',
  'stack.interrupted': '変更が途中で止まりました。',
  'stack.justStarted': 'サービス {0} は起動したばかりです。',
  'stack.onlyRunning':
    '次のサービスにはヘルスチェックがないため、{0} 秒間動作したことだけを確認しました: {1}。この後に終了すると、ゲストの状態が異常になります。「ryokan list {2}」で確認できます。',
  'stack.healthy': 'すべてのサービスが起動しました',
  'stack.notStack':
    'ゲスト {0} はスタックではありません。「ryokan launch ./compose.yaml NAME」で作成してください。',
  'stack.stopped': 'スタック {0} は実行されていません。先に起動してください。',
};

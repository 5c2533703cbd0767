/** Japanese messages about the updates of guests. */
export const patch = {
  'patch.allSkipped': '選択したゲストがすべてスキップされました。タスクのログを確認してください。',
  'patch.disksReplaced':
    '前回の確認のあとで、ゲストがロールバックまたはリストアされました。もう一度確認してください。',
  'patch.guestFull':
    'アップデートにはゲストの {2} に {0} と予備の {1} が必要ですが、df が示す現在の空き容量は {3} しかないため、開始しませんでした。ゲストのファイルを削除するか、ディスクを拡張してください。',
  'patch.unresolved': '{0} の前回のアップデートが失敗したままです。',
  'patch.unresolvedRemedy':
    '「ryokan updates {0}」で元に戻す方法を確認できます。ゲストを修復してもう一度アップデートするか、「ryokan updates {1} --accept」で現状のまま使うこともできます。',
  'patch.watching': 'サービスが動き続けることを確認しています',
  'patch.badReport': 'ゲストから有効なアップデートの一覧が返されませんでした。',
  'patch.checkFailed': '確認できなかったゲストが {0} 台あります。',
  'patch.checkedGuests': 'ゲスト {1} 台のうち {0} 台を確認しました',
  'patch.changed': 'アップデートでパッケージが変更されました。もう一度確認してください。',
  'patch.runLost':
    '処理が途中で終了しました。ノードの再起動などが原因です。「ryokan updates」で各ゲストの状態を確認してください。',
  'patch.keepsSnapshot': '失敗したアップデートの前のスナップショット「{0}」を、引き続き復旧に使います',
  'patch.checking': 'パッケージ一覧の更新中',
  'patch.checkingGuests': 'アップデートを確認しています',
  'patch.downloading': 'パッケージのダウンロード中',
  'patch.endless':
    'パッケージマネージャーが {0} 時間以内に終了しませんでした。出力は「ryokan updates {1} --log」で確認できます。',
  'patch.failed': '失敗',
  'patch.foreignImage':
    'このゲストのイメージはほかのユーザーが変更できるため、ゲストを名前で指定した場合にだけアップデートします。',
  'patch.guestsOrAll': 'ゲストと「all」のどちらか一方を指定してください。',
  'patch.heldCount': 'apt が保留中: {0} 個',
  'patch.imageCount': 'イメージ: {0} 個',
  'patch.imagesPending': '新しいイメージ: {0} 個',
  'patch.installing': 'パッケージのインストール中',
  'patch.interrupted':
    'アップデートが途中で終了しました。ゲストではパッケージマネージャーがまだ動いている可能性があります。',
  'patch.judgesAgain': '前回のアップデートが正常に終了していないため、ゲストの動作をもう一度確認します',
  'patch.listing': '未適用のアップデートの確認中',
  'patch.needsReboot': 'ゲストの再起動が必要です',
  'patch.neverChecked': 'まだ確認していません',
  'patch.noGuests': 'ゲストが選択されていません',
  'patch.noManager':
    'ゲストに apt、dnf、apk のいずれもありません。ゲスト自身のツールでアップデートしてください。',
  'patch.noServiceList': 'ゲストの systemd からサービスの一覧を取得できませんでした (終了コード {0})。',
  'patch.noSources':
    'ゲストにパッケージの取得元が設定されていません。ディストリビューションの取得元を追加してください。',
  'patch.noWayBack': '元に戻す手段を確保できないため、アップデートを開始しませんでした: {0}。',
  'patch.nodeOffline': 'ゲストのノードが応答しません',
  'patch.notBack': 'ゲストが再起動後に応答しません: {0}。',
  'patch.notRunning': 'ゲストが実行されていません。先に起動してください。',
  'patch.notStarted':
    'パッケージマネージャーを起動できませんでした (終了コード {0})。ゲストの /run に空きがあること、SELinux がゲストエージェントによるプログラムの実行を許可していることを確認してください。',
  'patch.nothingToInstall': 'インストールするものはありません',
  'patch.offerRollback':
    '{0}。元に戻すには「ryokan rollback {1} {2}」を実行してください。アップデートの開始以降の変更はすべて破棄されます。',
  'patch.oldNode':
    'ノード「{0}」はゲストのアップデートに対応していません。先にノードをアップグレードしてください。',
  'patch.packageCount': 'パッケージ: {0} 個',
  'patch.packagesPending': '未適用のパッケージのアップデート: {0} 個',
  'patch.packagesSkipped': 'パッケージはアップデートしません: {0}',
  'patch.portsClosed': 'アップデート前に開いていた次の TCP ポートが閉じています: {0}。',
  'patch.rebootDue': '再起動が必要',
  'patch.rebooting': 'ゲストを再起動しています',
  'patch.repairOrAccept':
    '{0}。ゲストを修復するか、「ryokan updates {1} --accept」で現在の状態のままにしてください。',
  'patch.reportDone': 'ゲストのアップデートが完了しました (アップデート {0} 台、スキップ {1} 台)',
  'patch.reportFailed': 'ゲストのアップデートに失敗しました',
  'patch.reportTooLong': 'ゲストのアップデートの一覧が 8 MiB を超えています。',
  'patch.runStopped': '{0} で処理を停止しました: {1}。',
  'patch.servicesBack': 'アップデート前のサービスとポートは正常に動いています',
  'patch.silent':
    '{1}に、パッケージマネージャーの出力が {0} 秒間ありませんでした。まだ動いている可能性があります。出力は「ryokan updates {2} --log」で確認できます。',
  'patch.skipped': 'スキップ: {0}',
  'patch.stale': '最後の確認から {0} 日以上たっています',
  'patch.stepFailed':
    '{1}に、パッケージマネージャーが終了コード {0} で失敗しました。出力は「ryokan updates {2} --log」で確認できます。',
  'patch.stepLost': '{0}に、ゲストが停止または再起動したか、パッケージマネージャーが強制終了されました。',
  'patch.stillBusy':
    'ゲストで以前のアップグレードがまだ実行中です。出力は「ryokan updates {0} --log」で確認できます。応答がない場合は、ゲストをロールバックするか再起動してください。',
  'patch.stillPending': '未適用のアップデートが {0} 個残っています',
  'patch.stillUpdating': 'ゲスト {0} のアップデートはまだ終了していません。',
  'patch.tooManyImages':
    'スタックのイメージが {0} 個を超えています。「ryokan apply {1} --pull」でアップデートしてください。',
  'patch.tooManySnapshots':
    'ゲストには期限付きのスナップショットが {0} 個あります。さらに取得するには VM.Snapshot が必要です。',
  'patch.unitsDown': 'アップデート前に動いていた次のサービスが停止しています: {0}。',
  'patch.unitsRestart': '次のサービスが再起動を繰り返しています: {0}。',
  'patch.unknown': '不明: {0}',
  'patch.unreachable': '{1}に、ゲストが {0} 秒間応答しませんでした: {2}。',
  'patch.untouched': '未処理',
  'patch.upToDate': 'パッケージは最新です',
  'patch.updated': 'アップデート済み',
  'patch.updatingGuest': '{0} をアップデートしています',
  'patch.waitsForEarlier': 'ゲストで実行中のアップグレードの終了を待っています',
  'patch.waitsForServices': 'ゲストのサービスの起動を待っています',
};

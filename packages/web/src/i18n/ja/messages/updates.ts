/** Japanese messages about package updates, repositories and cluster updates. */
export const updates = {
  'updates.lostCephDaemons':
    '次の Ceph デーモンが再起動後に復帰していません: {0}。起動するか、削除してください',
  'updates.sharesMachine':
    'ノード「{0}」はマシンをほかのノードと共有しているため (データが通常のフォルダにありません)、パッケージを管理しません。マシン上で apt を使用してください。',
  'updates.available': '利用可能なアップデート: {0} 件',
  'updates.refreshFailed': 'パッケージリストを更新できませんでした: {0}',
  'updates.alreadyInstalling':
    'ノード「{0}」はすでにアップデートをインストールしています。完了するまでお待ちください。',
  'updates.removesEssential':
    'このアップデートは Ryokan に必要なパッケージを削除します: {0}。リポジトリを確認してください。',
  'updates.removesPackages':
    'このアップデートは次のパッケージを削除します: {0}。許可する場合は allow-removals オプションを指定してください。',
  'updates.changed':
    '一覧の表示後に、利用可能なアップデートが変わりました。内容を確認してからやり直してください。',
  'updates.keptBack':
    '次のパッケージは、保留またはピン留めされているか、依存関係を満たせないため、アップデートされません: {0}',
  'updates.bootShortage': '/boot の空き容量は {0} ですが、カーネルのアップデートには約 {1} が必要です。',
  'updates.cleanupRemedy':
    '「pvenode updates clean」で、古いカーネルとダウンロード済みのパッケージを削除してください。',
  'updates.bootFull': '何もインストールしていません。{0}。{1}',
  'updates.bootRemedy':
    '/boot のほかのファイルを削除するか、/boot を拡張してください。各カーネルを残す理由は「pvenode updates cleanable」で確認できます。',
  'updates.cleanable': '古いカーネルとダウンロード済みのパッケージが {0} を使用しています。',
  'updates.kernelsChanged':
    '一覧の表示後に、削除対象のカーネルが変わりました。内容を確認してからやり直してください。',
  'updates.downloadsRemoved': 'ダウンロード済みのパッケージ ({0}) を削除しました。',
  'updates.noOldKernels': '削除できる古いカーネルはありません。',
  'updates.removingKernel': 'カーネル {0} を削除しています。',
  'updates.kernelNotRemoved': 'dpkg がカーネル {0} を削除できませんでした。タスクのログを確認してください。',
  'updates.sourcesRejected':
    'apt が読み込めなくなるため、リポジトリを変更しませんでした: {0}。先にファイルを修正してください。',
  'updates.nothingToInstall': 'インストールするアップデートはありません。',
  'updates.downloadDeferred':
    '以前のインストールが完了していないため、何もダウンロードしませんでした。次回のインストールで、残りの処理を完了してからアップデートをダウンロードします。',
  'updates.bootPartitionsOutdated':
    "一部の EFI システムパーティションでブートローダーを更新できなかったため、ディスクが故障するとノードが起動しないおそれがあります。'ryokan-update-boot-partitions' を実行して原因を確認してください。",
  'updates.installing':
    'アップデートをインストールしています。タスクを停止してもインストールは続行されます。',
  'updates.installFailed': 'apt でアップデートをインストールできませんでした。タスクログを確認してください。',
  'updates.rebootToFinish': 'アップデートを完了するには、ノードを再起動してください。',
  'updates.broken':
    '次のパッケージのインストールが完了していません: {0}。ログに示された原因を解消してから、もう一度インストールしてください。',
  'updates.kernelRemedy':
    '/boot の空き容量を確保し、そのカーネルのヘッダをインストールしてください。その後、モジュールがない場合は dkms autoinstall -k VERSION を実行し、続けて update-initramfs -c -k VERSION を実行してください。',
  'updates.trialRunning':
    'カーネル {0} は試験起動中です。ネットワークが動作しない場合、ノードはカーネル {1} に戻ります。ゲストは試験の終了後に起動します。',
  'updates.trialFailed': 'カーネル {0} の試験起動に失敗したため、ノードはカーネル {1} を使用します: {2}',
  'updates.trialPending':
    '次回の再起動で、カーネル {0} を試験起動します。デーモンかネットワークが動作しない場合、ノードは自動でカーネル {1} に戻ります。',
  'updates.trialSkipped': 'カーネル {0} は承認済みのため、次回の再起動では試験なしで起動します。',
  'updates.trialUnavailable':
    '新しいカーネルが動作しなくても、ノードは以前のカーネルに自動では戻れません ({0})。ノードのコンソールを使えることを確認してください。',
  'updates.trialReplaced': 'アップデートによって実行中のカーネルが上書きされました',
  'updates.trialNeedsPackage': 'Ryokan が Debian パッケージからインストールされていません',
  'updates.trialNeedsGrub': 'このマシンは GRUB で起動していません',
  'updates.trialNeedsMenu': '「update-grub」で GRUB のメニューに試験起動が追加されていません',
  'updates.trialOwnDefault': 'GRUB の設定か「grub-reboot」でカーネルが指定されています',
  'updates.trialNoFallback': '最後に正常に動作したカーネルが削除されています',
  'updates.trialNoPlace': 'GRUB が EFI システムパーティションにも /boot にも書き込めません',
  'updates.trialDidNotBoot': '起動しませんでした',
  'updates.trialUnwritable': 'GRUB がどのディスクにも試験を記録できなかったため、起動していません',
  'updates.trialInterrupted': '試験中にマシンがクラッシュしたか、再起動されました',
  'updates.trialNoDaemon': 'デーモンが起動しませんでした',
  'updates.trialNoGateway': 'ゲートウェイが応答しませんでした',
  'updates.trialNoModule': 'ストレージのモジュール {0} を読み込めませんでした',
  'updates.trialNoDisks': 'コントローラ {0} のディスクが見つかりませんでした',
  'updates.trialFailedMayBoot':
    'カーネル {0} は試験起動に失敗しましたが、次回の再起動で起動する可能性があります。理由: {1}。',
  'updates.trialRemoveRemedy':
    '再起動する前に、そのカーネルを削除するか、GRUB が別のカーネルを選択することを確認してください。',
  'updates.trialNoLink': '{0} がリンクアップしませんでした',
  'updates.trialRemedy':
    'より新しいカーネルを待つか、原因を取り除いてから「pvenode updates retry-kernel」を実行し、再起動してください。ログを書き込める段階まで起動していれば、「journalctl --boot -1」で確認できます。',
  'updates.runningKernel': '実行中のカーネル {0}',
  'updates.noNewKernel': 'このノードに新しいカーネルはありません。',
  'updates.trialUnchanged': '何も変更していません。{0}',
  'updates.trialHold': 'ノードの新しいカーネルが試験起動中です',
  'updates.trialStopsUpdate':
    '新しいカーネルが動作しません。{0}。このまま再開すると、ノードは以前のカーネルを使い続けます。もう一度試す場合は、先にそのノードで「pvenode updates retry-kernel」を実行してください。',
  'updates.kernelIncomplete':
    'カーネル {0} に {1} がありません。再起動する前に、/boot の空き容量と dkms status を確認してください。',
  'updates.cephNotReady': 'Ceph は現在このノードの停止に耐えられません: {0}',
  'updates.unknownHandle': '不明なリポジトリです。次のいずれかを指定してください: {0}',
  'updates.notDebian':
    'このマシンは Debian のリリースではありません。/etc/apt のファイルを直接編集してください。',
  'updates.noRepository': '「{1}」のインデックス {0} にリポジトリはありません。',
  'updates.noTransaction': 'apt のログに、{0} に開始されたトランザクションはありません。',
  'updates.noChangelog': 'パッケージ「{0}」の変更履歴はインストールされていません。',
  'updates.changelogFailed': '「{0}」の変更履歴をダウンロードできませんでした: {1}',
  'updates.recordDamaged':
    'クラスタアップデートの記録が破損しています。ryokan cluster update cancel を実行してください。',
  'updates.noRun': '未完了のクラスタアップデートはありません。',
  'updates.runExists':
    '未完了のクラスタアップデートがあります。ryokan cluster update status で確認し、再開またはキャンセルしてください。',
  'updates.timedOut': '{0} 秒待ちましたが解消されませんでした: {1}',
  'updates.usesLocal': 'このノードの {0} を使用しています',
  'updates.noTarget': '実行できるノードがほかにありません',
  'updates.checkBlocked':
    'apt または dpkg がまだ実行中です。進まない場合は、確認の入力待ちや止まっているスクリプトがないか、その出力を確認してください。',
  'updates.checkPaused':
    'apt または dpkg が実行中のため、アップデートに関する検出項目はその開始前のものです。',
  'updates.checkPausedRemedy': 'インストールが完了するまでお待ちください。',
  'updates.noMemory': '空きメモリが十分なノードがほかにありません',
  'updates.guestUnchecked': 'ゲスト {0} をマイグレーションできるか確認できませんでした: {1}',
  'updates.guestStuck':
    'ゲスト {0} をマイグレーションできません: {1}。原因を解消するか、ゲストをシャットダウンするか、shutdown-guests オプションを指定してください。',
  'updates.noNodes':
    'ノードが指定されていません。すべてのノードをアップデートするには、この指定を省略してください。',
  'updates.noCluster':
    'クラスタアップデートには 2 台以上のノードが必要です。代わりに pvenode updates install を実行してください。',
  'updates.quorumNeeded':
    'ノード「{0}」の再起動中にクォーラムが失われます。ほかのノードを起動するか、ウィットネスを追加してください。',
  'updates.nodeUnknown': 'ノードに問い合わせできませんでした。オフラインの可能性があります: {0}',
  'updates.onNode': 'ノード「{0}」: {1}',
  'updates.waiting': '待機中: {0}',
  'updates.taskRunning': 'ノード「{1}」でタスク {0} が実行中です',
  'updates.stillRunning': '次のゲストがまだノード上で実行中です: {0}',
  'updates.maintenancePending': 'HA がまだメンテナンスモードを切り替えていません',
  'updates.staysInMaintenance': 'ノード「{0}」はメンテナンスモードのため、ゲストは戻りません。',
  'updates.startsGuest': 'ゲスト {0} を起動しています',
  'updates.stopsGuest': 'ゲスト {0} をシャットダウンしています',
  'updates.haMoves': 'HA による {0} のマイグレーションを待っています',
  'updates.haNotReturned':
    'HA はゲストをノード {0} に戻せませんでした。原因はマイグレーションまたは起動のタスクのログで確認できます。',
  'updates.haStuck': 'HA は {0} をマイグレーションしませんでした。ha-manager status を確認してください。',
  'updates.stepDrain': 'ゲストを退避しています',
  'updates.stepInstall': 'タスク {0} でアップデートをインストールしています',
  'updates.stepReboot': '再起動しています',
  'updates.notBack': 'ノードの再起動が完了していません',
  'updates.coordinatorLost': '進行役のノード「{0}」が {1} 分間オフラインのままです。',
  'updates.finalCheckFailed': '最新の状態かどうかを確認できませんでした: {0}',
  'updates.stillPending':
    '未適用のアップデートが {0} 件残っています。「ryokan cluster update」をもう一度実行してください。',
  'updates.nodeRemoved':
    'ノード「{0}」はすでにクラスタにないため、アップデートされません。そのゲストは現在のノードに残ります。',
  'updates.stepBack': '再起動が完了しました',
  'updates.stepReturn': '検証が完了しました。ゲストを戻しています',
  'updates.notInCluster': 'ノードがクラスタに復帰していません',
  'updates.lostInterface': 'ネットワークインターフェース {0} がありません',
  'updates.lostLink': 'ネットワークインターフェース {0} に、リンクアップしているポートがありません',
  'updates.lostStorage': 'ストレージ「{0}」がアクティブではありません',
  'updates.continuesLater': '再起動後、新しいタスクがアップデートを続行します。',
  'updates.clusterDone': 'クラスタアップデートが完了しました。',
  'updates.takenOver': 'クラスタアップデートはキャンセルされたか、別のタスクで再開されました。',
  'updates.downloads': '{0} でアップデートをダウンロードしています',
  'updates.stillRuns': 'クラスタアップデートはノード「{0}」でまだ実行中です。',
  'updates.recordOutdated': 'アップデート中に設定がリストアされたか、ノードがクラスタを離脱しました。',
  'updates.diesRepeatedly': 'アップデートのタスクが繰り返し異常終了しました。',
  'updates.heldPending':
    '保留されているアップデートが {0} 件あります。セキュリティアップデートが含まれている可能性があります。',
  'updates.heldRemedy':
    'apt-mark unhold で保留を解除するか、apt-cache policy NAME で確認できるピンや APT::Default-Release を削除するか、依存関係を解決してください。',
  'updates.noSecurityRepository':
    'インストールされているリリースのセキュリティリポジトリが有効になっていないため、セキュリティアップデートを検出できません。',
  'updates.securityRepositoryRemedy':
    'ノードのリポジトリページで Debian Security を追加し、pvenode updates refresh を実行してください。',
  'updates.returnedStopped': 'ゲスト {0} は、アップデート前には動作していましたが、現在は停止しています',
  'updates.securityPending': '未適用のセキュリティアップデートが {0} 件あります。',
  'updates.installRemedy':
    'pvenode updates install を実行してください。クラスタでは ryokan cluster update を使用します。',
  'updates.historyRemedy': 'インストール時の出力は、ノードの「アップデート」ページの履歴で確認できます。',
  'updates.listsOutdated':
    'パッケージリストがないか古いため、セキュリティアップデートを見落とす可能性があります。',
  'updates.refreshRemedy': 'リポジトリを確認し、pvenode updates refresh を実行してください。',
  'updates.rebootRequired': 'アップデートを完了するには再起動が必要です。',
  'updates.rebootRemedy':
    'ノードを再起動してください。クラスタでは、ryokan cluster update が先にゲストを退避します。',
  'updates.runUnfinished': 'クラスタアップデートが途中で停止しています。',
  'updates.resumeRemedy':
    'ryokan cluster update resume または ryokan cluster update cancel を実行してください。',
};

/** Japanese messages of the health checks. */
export const health = {
  'health.jobCannotEncrypt':
    'バックアップジョブ「{0}」は、暗号化されたディスクを持つ次の VM をバックアップできません: {1}。',
  'health.noSuchFinding': '検出項目「{0}」はありません。現在の検出項目は ryokan doctor で確認できます。',
  'health.downgraded': '警告は解除されましたが、次の推奨事項が残っています: {0}',
  'health.deviceMissing': '障害のあるデバイスが認識されなくなりました。直前の状態: {0}',
  'health.deviceMissingRemedy':
    '完全に故障した可能性があります。意図して撤去した場合は、この検出項目をミュートすると解消されます。',
  'health.dataFolderReadOnly':
    '{0} のファイルシステムが読み取り専用のため、ノードはタスクの実行や変更の保存ができません。',
  'health.heartbeatUrl': 'http:// または https:// で始まる URL を指定してください。',
  'health.heartbeatWithheld': '配信も保存もできない通知があるため、送信を止めています。',
  'health.heartbeatFails': 'ハートビートが {0} に届いていません。',
  'health.heartbeatRemedy':
    '監視サービスを確認するか、ryokan health heartbeat enable で URL を修正してください。',
  'health.recovered':
    '{3} に障害が発生したノード「{2}」の HA ゲスト {1} 台のうち、{0} 台を復旧しました。ほかのノードで実行中です。',
  'health.recoveredRemedy':
    'ノードを修理して起動してください。それまで、HA の対象外のゲストは停止したままです。',
  'health.crashedUnseen':
    'Ryokan の停止中に、QEMU が強制終了されたかクラッシュしました。ノードのカーネルログを確認してから、ゲストを起動してください。',
  'health.initFailed':
    'コンテナの init プロセスが予期せず終了しました ({0})。ノードのカーネルログでメモリ不足の有無を確認してから、コンテナを起動してください。',
  'health.bootStartFailed':
    '自動起動に失敗しました ({0})。原因を取り除いてゲストを起動するか、「自動起動」を無効にしてください。',
  'health.rebootedUnseen':
    'Ryokan の停止中にコンテナが再起動しようとして、停止したままになっています。もう一度起動してください。',
  'health.rebootFailed':
    '再起動したコンテナが起動しませんでした ({0})。原因を取り除いてから起動してください。',
  'health.recoveryKeyRemedy':
    'root として「vzdump recovery-key」を実行し、キーをクラスタの外に保管してください。',
  'health.recoveryKeyUnclaimed':
    '暗号化されたディスクまたはバックアップがありますが、ノードのリカバリキーがまだ保管されていません。設定を失うと、それらの鍵も失われます。',
  'health.volumeReadOnly': 'CT {1} のボリューム {0} に書き込めません。',
  'health.volumeReadOnlyRemedy':
    'ストレージを確認してください。その後、コンテナを停止して pct fsck {0} --device {1} を実行してください。',
  'health.volumeFull': 'CT {1} のボリューム {0} の使用率が {2} % です。',
  'health.volumeUsage': '容量: {0} %、inode: {1} %',
  'health.volumeFullRemedy':
    'コンテナ内のファイルを削除するか、ボリュームを拡張してください: pct resize {0} {1} +2G',
  'health.noUplink':
    'ブリッジ「{0}」に使用できるアップリンクがないため ({1})、ゲストがネットワークに接続できません。',
  'health.noUplinkRemedy':
    'リンクとスイッチのポートを確認してください。ifup {0} を実行すると、設定されたポートが再接続されます。',
  'health.jobWarned': '{0} ジョブ「{1}」の前回の実行で警告が発生しました。',
  'health.jobFailed': '{0} ジョブ「{1}」の前回の実行は、失敗したか一部が完了しませんでした。',
  'health.jobOverdue': '{0} ジョブ「{1}」で、{2} に予定されていた実行の結果がありません。',
  'health.jobOverdueRemedy':
    'タスクが応答しない場合は停止してください。それ以外の場合は、ノードが稼働している時刻を指定してください。',
  'health.notMuted': '検出項目「{0}」はミュートされていません。',
  'health.summaryNoRun':
    'このスケジュールには次回の実行日時がありません。「mon 08:00」のように指定してください。',
  'health.notRunYet': 'ヘルスチェックはまだ実行されていません。',
  'health.checkHangs': '{0} 分以上実行されたままです。',
  'health.checkRuns': 'まだ実行中です。',
  'health.unchecked': 'チェック「{0}」の結果がありません。',
  'health.uncheckedRemedy': '原因を取り除いてから、ryokan doctor --refresh 1 を実行してください。',
  'health.nodeUnknown': 'ノード「{0}」の状態は不明です。',
  'health.nodeUnsupported':
    'ノード「{0}」は {1} より前のリリースで動作しているため、ほかのノードと連携できません。',
  'health.nodeUnsupportedRemedy':
    'そのノードの Ryokan をすぐにアップグレードするか、ノードの電源を切ってください。',
  'health.nodeOffline': 'ノードが応答しません。',
  'health.nodeSilentRemedy':
    'ノードを起動するか、ネットワーク接続を復旧してください。ノードを今後使用しない場合は、pvecm delnode {0} を実行してください。',
  'health.clusterUnchecked':
    'バックアップ、レプリカ、HA のチェックを実行するノード「{0}」から結果が返らないため、これらの状態は不明です。',
  'health.clocks': 'ノード間で時刻がずれています。',
  'health.clocksRemedy':
    'すべてのノードで時刻同期 (chrony) を設定してください。30 秒ずれると、ノード間のリクエストが拒否されます。',
  'health.versions': 'ノードによって {0} のバージョンが異なります。',
  'health.versionsRemedy':
    '残りのノードをアップデートしてください。それまでは、ゲストのマイグレーションは古いバージョンから新しいバージョンの方向にだけ行ってください。',
  'health.backupRemedy':
    '最後のバックアップタスクのログを確認して原因を取り除き、すぐにゲストをバックアップしてください。',
  'guest.byVmid': 'ゲスト {0}',
  'health.backupDamaged': '{0} のバックアップはすべて破損しています。',
  'health.backupDamagedOn': '{0} のストレージ「{1}」にある最後のバックアップは破損しています。',
  'health.backupDamagedOnEvidence': '破損したバックアップ: {0}。最後の正常なバックアップ: {1}。',
  'health.backupDamagedRemedy':
    'バックアップ先のストレージのディスクを確認してから、ゲストを今すぐバックアップし、新しいバックアップを検証してください。',
  'health.backupUnreadable': '{0} のバックアップを読み取れません。',
  'health.backupUnreadableRemedy':
    'バックアップ先のストレージが利用できることを確認し、バックアップを検証してください。',
  'health.backupMisdated': '{0} の最後のバックアップは日時が未来になっているため、経過時間を判定できません。',
  'health.backupMisdatedOn':
    '{0} のストレージ「{1}」にある最後のバックアップは日時が未来になっているため、経過時間を判定できません。',
  'health.backupMisdatedOnRemedy':
    '各ノードの時刻を確認し、ゲストを別のストレージにバックアップしてください。その後、日時が誤っているバックアップを削除してから、ジョブを実行してください。',
  'health.backupMisdatedRemedy':
    '各ノードの時刻を確認してから、ゲストを今すぐバックアップし、タスクの警告を確認してください。',
  'health.backupMissing': '{0} のバックアップがなくなっています。',
  'health.backupMissingRemedy':
    'すぐにゲストをバックアップしてください。バックアップが削除された原因と、ストレージの設定でこのノードのバックアップが対象外になっていないかも確認してください。',
  'health.noGoodBackup': '成功したバックアップの記録はありません。',
  'health.lastGoodBackup': '最後に成功したバックアップ: {0}。',
  'health.backupFailed': '{0} の最後のバックアップは失敗しました。',
  'health.jobStorageDisabled': 'バックアップジョブが使用するストレージ「{0}」は無効になっています。',
  'health.jobStorageRemedy': 'ストレージを有効にするか、ジョブで別のストレージを選択してください。',
  'health.jobStorageRestricted':
    'バックアップジョブが使用するストレージ「{0}」は、対象のゲストがある次のノードでは使用できません: {1}。',
  'health.jobStorageRestrictedRemedy':
    'ストレージにノードを追加するか、そのノードのゲストを別のジョブでバックアップしてください。',
  'health.jobStorageUnusable':
    'バックアップジョブが使用するストレージ「{0}」は、存在しないか、バックアップを保存できません。',
  'health.jobStorageUnusableRemedy':
    'ジョブで、コンテンツタイプに「backup」を含むストレージを選択してください。',
  'health.backupFailedOn': '{0} のストレージ「{1}」への最後のバックアップは失敗しました。',
  'health.backupMissingOn': 'ストレージ「{0}」に、{1} の使用できるバックアップがなくなっています。',
  'health.backupMissingOnRemedy':
    'このストレージへのジョブをすぐに実行し、バックアップが削除された原因や破損した原因を調べてください。',
  'health.backupOverdueOn': '{0} のストレージ「{1}」へのバックアップが予定どおりに作成されていません。',
  'health.backupsUnlisted':
    'ストレージ「{0}」のバックアップの一覧を取得できないため、バックアップが残っているかどうかを確認できません。',
  'health.backupsUnlistedRemedy':
    'このストレージを使うノードがすべてオンラインであること、各ノードでストレージを利用できることを確認してください。',
  'health.otherNode':
    '対象に指定しているジョブが別のノードに限定されているため、バックアップされないゲストがあります。',
  'health.otherNodeRemedy': 'ジョブをすべてのノードで実行するか、ゲストを元のノードに戻してください。',
  'health.withError': '{0}エラー: {1}',
  'health.backupNone': '{0} はバックアップジョブの対象ですが、バックアップがまだありません。',
  'health.backupNoneRemedy': 'ジョブを今すぐ実行するか、次回の実行を待ってください。',
  'health.backupOverdue': '{0} のバックアップが予定どおりに作成されていません。',
  'health.backupDue': '{0}次のバックアップは {1} の予定でした。',
  'health.votesPending': 'クラスタの {1} メンバーのうち、投票しているのは {0} メンバーだけです。',
  'health.noVoteFrom': '票がないメンバー: {0}',
  'health.unfinished': 'チェック「{0}」はまだ実行中のため、前回の結果を表示しています。',
  'health.unfinishedRemedy': '数分待ってから「ryokan doctor」を実行してください。',
  'health.guestList': 'ゲスト: {0}',
  'health.defaultJobChanged':
    'このジョブは変更されているため、保存先は自動では切り替わりません。ジョブで、別のディスクまたは別のマシンのバックアップストレージを選択してください。',
  'health.defaultJobContent':
    'ストレージ「{0}」ではバックアップが許可されていません。「pvesm set {1} --content {2}」で許可すると、ジョブの保存先が切り替わります。',
  'health.defaultJobDisabled':
    'ストレージ「{0}」は無効です。「pvesm set {1} --disable 0」で有効にしてください。',
  'health.defaultJobForeign':
    'ストレージ「{0}」には、ほかのホストやプログラムのものと思われるバックアップがあります。別のストレージを追加するか、ジョブでこのストレージを選択してください。',
  'health.defaultJobHasGuests':
    'ストレージ「{0}」は、ゲストのディスクと同じファイルシステムにあります。バックアップ専用のストレージを追加するか、ジョブでこのストレージを選択してください。',
  'health.defaultJobNotShared':
    'ストレージ「{0}」は、すべてのノードで共有されていません。すべてのノードで使えるようにするか、このストレージがあるノードごとにジョブを追加してください。',
  'health.defaultJobOffline': 'ストレージ「{0}」を利用できません: {1}',
  'health.defaultJobPending':
    'ジョブの保存先は、1 時間以内にストレージ「{0}」に切り替わります。すぐに切り替えるには、ジョブでこのストレージを選択してください。',
  'health.defaultJobRead':
    'サイト「{0}」がこのストレージからバックアップを読み取っているため、ジョブの保存先は切り替わりません。別のディスク上のバックアップストレージをそのサイトと共有してジョブで選択し、そのサイトのスタンバイジョブのソースにも指定してください。',
  'health.defaultJobRemovable':
    'ストレージ「{0}」は、USB ディスクまたはリムーバブルディスク上にあります。常に接続しておく場合は、ジョブでこのストレージを選択してください。',
  'health.defaultJobSameDisk': 'ストレージ「{0}」もシステムディスク上にあります。',
  'health.defaultJobSlow': 'ストレージ「{0}」からまだ応答がありません。',
  'health.defaultJobType': 'ストレージ「{0}」は種類が「{1}」のため、バックアップを保存できません。',
  'health.defaultJobOnSystemDisk':
    '既定のバックアップジョブは、ストレージ「local」に保存します。システムディスクが故障すると、そのバックアップも失われます。',
  'health.defaultJobOnSystemDiskRemedy':
    '別のディスクまたは別のマシンにバックアップストレージを追加してください。クラスタでは共有ストレージが必要です。ジョブを変更していなければ、保存先は自動的にそのストレージに切り替わります。',
  'health.sameDisk':
    'ストレージ「{0}」のバックアップは、ゲストと同じディスクまたは同じ Ceph クラスタにあります。',
  'health.sameDiskRemedy':
    '1 つの障害で両方を失わないように、別のディスクまたは別のマシンにバックアップしてください。',
  'health.someWithoutJob': 'どのバックアップジョブの対象にもなっていないゲストがあります。',
  'health.allWithoutJob': 'バックアップジョブの対象になっているゲストがありません。',
  'health.withoutJobRemedy': '「保護 → バックアップ」で、ゲストを有効なジョブに追加してください。',
  'health.noDiskBackedUp':
    'すべてのディスクが除外されているため、バックアップに設定しか含まれないゲストがあります。',
  'health.noDiskBackedUpRemedy': 'データのあるディスクで、オプション「backup」を有効にしてください。',
  'health.someDisksMissing': '前回のバックアップに一部のディスクが含まれていないゲストがあります。',
  'health.someDisksMissingRemedy':
    'データのあるディスクでオプション「backup」を有効にしてから、ゲストをバックアップしてください。該当するディスクは、各ゲストのサマリーに表示されます。',
  'health.untracked': 'dumpdir に保存されたバックアップは、作成日時を確認できません。',
  'health.untrackedRemedy': 'フォルダをストレージとして追加し、ジョブでそのストレージを選択してください。',
  'health.bootTestRemedy':
    'バックアップジョブで起動テストを有効にするか、バックアップを手動でテストしてください。',
  'health.bootTestFailed': '{0} のバックアップは、起動テストに失敗しました。',
  'health.lastBootTest': '最後の起動テスト: {0}。',
  'health.bootTestFailedRemedy':
    'テストのログを確認して原因を取り除き、バックアップとテストをやり直してください。',
  'health.bootTestOld': '{0} の最後の起動テストから {1} 日以上経過しています。',
  'health.neverTested': 'バックアップの起動テストを一度も行っていないゲストがあります。',
  'health.noReplica': 'レプリカはまだありません。',
  'health.lastReplica': '最後のレプリカ: {0}。',
  'health.replicaOutdated': 'ノード「{1}」にある {0} のレプリカは最新ではありません。',
  'health.replicaDisabledRemedy': 'ジョブを有効にしてください: pvesr enable {0}',
  'health.replicaNoRunRemedy':
    'ジョブのスケジュールに次回の実行がありません。pvesr update {0} --schedule で変更してください。',
  'health.replicaRemedy': '原因を取り除いてから、ジョブを実行してください: pvesr schedule-now {0}',
  'health.replicaNotStartedRemedy':
    '初回の実行が {0} から開始されていません。ゲストのノードがオンラインかどうかと、ロックや別のジョブが実行を妨げていないかを確認してください。',
  'health.replicaFirstRunRemedy': 'ジョブの初回の実行が終わるまで待ってください。',
  'health.noQuorum': 'このノードにはクォーラムがないため、ゲストの起動や変更はできません。',
  'health.noAnswerFrom': '応答がないメンバー: {0}',
  'health.quorumRemedy': '応答がないメンバーを起動するか、メンバー間のネットワークを復旧してください。',
  'health.singleVote': 'ノード「{0}」に障害が発生すると、クラスタはクォーラムを失います。',
  'health.clusterLinkDown':
    '一部のノード間でクラスタネットワーク {0} が切断されており、もう一方のネットワークだけで通信しています。',
  'health.clusterLinkEvidence': 'ノード「{0}」から接続できないノード: {1}',
  'health.clusterLinkRemedy': 'そのネットワークの配線、スイッチ、アドレスを確認してください。',
  'health.singleVoteEvidence': 'ノードが 2 台の場合、投票権を持つのはどちらか 1 台だけです。',
  'health.singleVoteRemedy':
    '3 台目のノードを追加するか、pvecm qdevice setup でウィットネスを追加してください。',
  'health.votesMissing': 'クラスタの票は {1} 票中 {0} 票です。クォーラムには {2} 票が必要です。',
  'health.haRemedy': '原因を取り除いてください。現在の状態は ha-manager status で確認できます。',
  'health.haError': '{0} に障害が発生しました。HA による再起動は行われません。',
  'health.haRecovery': '{0} は停止しており、HA は実行できるノードを待っています。',
  'health.haRecoveryRemedy':
    '元のノードを起動するか、ほかのノードで実行できない原因を取り除いてください。その後、HA がゲストを起動します。',
  'health.noFailover': '{0} は、ほかのノードにフェイルオーバーできません。',
  'health.noHaCapacity':
    'ノード「{0}」に障害が発生した場合、その HA ゲストを引き継ぐためのメモリがほかのノードに足りません。',
  'health.capacityAlone': 'HA ゲストを引き継げるオンラインのノードがほかにありません。',
  'health.noCapacity':
    'ノード「{0}」に障害が発生した場合、そのすべてのゲストを引き継ぐためのメモリがほかのノードに足りません。',
  'health.capacityEvidence':
    'ゲストには {0} が必要ですが、ほかのノードの未割り当てメモリは {1} です。{2} 分のゲストがどのノードにも収まりません。',
  'health.capacityRemedy': 'メモリまたはノードを追加するか、ゲストのメモリを減らしてください。',
  'health.smartUnreadable': 'ディスク {0} の SMART データを読み取れません。',
  'health.smartUnreadableRemedy':
    'smartctl -a {0} を実行してください。RAID コントローラ配下のディスクは、コントローラの監視機能で確認してください。',
  'health.smartNoSize': 'ディスクがサイズ 0 を報告しています。',
  'health.smartFailed': 'ディスク {0} が故障の兆候を報告しています。',
  'health.smartErrors': 'ディスク {0} がメディアエラーを報告しています。',
  'health.smartWorn': 'ディスク {0} の書き込み寿命は残り {1} % です。',
  'health.smartRemedy': 'このディスク上のゲストのバックアップを確認し、ディスクを交換してください。',
  'health.poolDegraded': '{0} プール「{1}」は縮退しています。',
  'health.poolErrors': '{0} プール「{1}」でエラーが発生しています。',
  'health.poolRemedy': 'バックアップを確認してから、{0} で故障したディスクを特定し、交換してください。',
  'health.lunsReadOnlyRemedy': 'サーバ側で、空き容量と LUN の書き込み禁止の設定を確認してください。',
  'health.lvmDiskUnwritable': 'ストレージ「{0}」のディスクが書き込み禁止になっているか、見つかりません。',
  'health.lvmDiskUnwritableRemedy':
    '「pvs」と「journalctl -k」で原因を確認してください。SSD の寿命や SAN の容量不足で、ディスクが読み取り専用になることがあります。',
  'health.lvmUnwritable': 'LVM ボリュームグループ「{0}」のボリュームに書き込めません。',
  'health.lvmUnwritableRemedy':
    'journalctl -k で原因を確認してください。シンプールがいっぱいの場合は拡張してください。メタデータが破損している場合は、バックアップを確認してから man lvmthin を参照してください。',
  'health.disksUnknown': 'ストレージ「{0}」にゲストのディスクが存在するかどうかを確認できません。',
  'health.disksUnknownRemedy':
    'このノードでストレージを利用できるようにしてください。ストレージが失われた場合は、「vzdump missing-disks」でバックアップからリストアできる内容を確認できます。',
  'health.duplicateMac':
    '複数の実行中のゲストが MAC アドレス {0} を使用しているため、通信が不安定になります。',
  'health.duplicateMacApart':
    '複数の実行中のゲストが、別々のブリッジまたは VLAN で MAC アドレス {0} を使用しています。',
  'health.duplicateMacRemedy':
    '1 台を除くすべてのゲストでネットワークデバイスを編集し、MAC アドレスを空にして新しいアドレスを割り当ててください。',
  'health.guestDisksMissing': '{0} のディスクがストレージに存在しません。',
  'health.guestDisksMissingRemedy':
    'ゲストが実行中の場合は、停止する前にデータをコピーしてください。「vzdump missing-disks」で、バックアップからリストアできる内容を確認できます。',
  'health.vmFileSystemFull': '{0} のファイルシステムの使用率が {1} % です。',
  'health.vmFileSystemFullRemedy':
    'VM 内のファイルを削除するか、「qm disk resize」でディスクを拡張してからファイルシステムを拡張してください。',
  'health.vmFileSystems': 'ゲストエージェントの報告: {0}',
  'health.guestDown': '{0} は、エラーのため動作していません。',
  'health.guestImpaired': '{0} は正常に動作していません。',
  'health.bondDegraded': 'ボンド「{0}」で動作しているリンクは {2} 本中 {1} 本です。',
  'health.bondMissing': 'ボンド「{0}」は設定されていますが、存在しません。',
  'health.bondMissingRemedy': 'ノードで ifup {0} を実行し、表示されたエラーを修正してください。',
  'health.bondRemedy': 'リンク、スイッチのポート、およびその LACP 設定を確認してください。',
  'health.passwordRemedy': 'pveum passwd admin@pve を実行してください。',
  'health.fileRemedy': '{0} を編集してください。',
  'health.cephKeys':
    '実行中の VM が Ceph ストレージの鍵を保持しています。その VM から脱出した攻撃者は、プールのすべてのディスクにアクセスできます。',
  'health.cephKeysOptOut':
    'pvesm set STORAGE --delete krbd で「krbd 0」を削除してから、VM を再起動するかマイグレーションしてください。',
  'health.cephKeysRemedy':
    'VM を再起動するかマイグレーションしてください。その後も表示される VM については、カーネルがディスクをマップできなかった理由がそのタスクのログに記録されています。',
  'health.guestConfigRemedy':
    '/etc/pve にあるゲストの設定ファイルを修正するか、ゲストをバックアップからリストアしてください。',
  'health.diskSpaceRemedy': '容量を使用しているファイルは、du -xh --max-depth=2 {0} で確認できます。',
  'health.errorsRemedy':
    'デーモンのログを添えてエラーを報告してください。件数はデーモンを再起動するとリセットされます。',
  'health.bridgeRemedy':
    'ノードのネットワークにブリッジを追加するか、ryokan nat-bridge create を実行してください。',
  'health.firewallRemedy': '原因を取り除いてから、pve-firewall compile でルールを確認してください。',
  'health.kvmRemedy':
    '原因を解消してください。多くの場合、ファームウェアの仮想化支援機能か、ホストのネストされた仮想化が無効になっています。その後、ryokan accelerator auto を実行してください。',
  'health.storeSilent': 'このノードの etcd メンバーが応答しないため、その状態は不明です。',
  'health.storeDamaged':
    'etcd がメンバーの設定ストアの破損を検出したため、すべての変更を拒否しています。該当するメンバーは etcd のログで確認できます。',
  'health.storeRemedy': '原因を取り除いてから、pvesh get /cluster/config/health で値を確認してください。',
  'health.clusterCertificateRemedy': 'ノードで pvecm updatecerts --force を実行してください。',
  'health.storageUsed': '{1} のうち {0} を使用しています。',
  'health.storageRemedy': '容量を使用しているボリュームは、pvesm list {0} で確認できます。',
  'health.storageReadOnly': 'ストレージ「{0}」は読み取り専用のため、書き込めません。',
  'health.storageReadOnlyRemedy':
    'journalctl -k でディスクのエラーを確認してください。ファイルシステムを修復してから、書き込み可能な状態でマウントし直してください。',
  'health.storageInodes':
    'ストレージ「{0}」は inode の {1} % を使用しています。inode がなくなると、空き容量があってもファイルを作成できません。',
  'health.storageInodesRemedy':
    '不要なファイルを削除するか、ファイルシステムを拡張してください。使用状況は df -i で確認できます。',
  'health.bucketExpiry':
    'ストレージ「{1}」のバケットでは、ライフサイクルルール「{0}」によりオブジェクトが期限切れになります。新しいバックアップも変更のないデータを古いバックアップと共有しているため、リストアできなくなります。',
  'health.bucketExpiryRemedy':
    'ルールから現行オブジェクトの有効期限を削除し、代わりにストレージに保持ポリシーを設定してください。',
  'health.bucketArchive':
    'ストレージ「{0}」のバケットは、オブジェクトをストレージクラス {1} に移動します。このクラスからはバックアップをリストアできず、新しいバックアップはそのデータを再度アップロードする必要があります。',
  'health.bucketArchiveRemedy':
    'バケットのライフサイクルルールから移行の設定を削除するか、すぐに読み取れるクラスを選んでください。アーカイブ済みのオブジェクトは、サービスのツールで元に戻してください。',
  'health.bucketVersions':
    'ストレージ「{0}」のバケットではバージョニングが有効ですが、古いバージョンを削除するライフサイクルルールを確認できません。削除したバックアップのデータにも課金され続けます。',
  'health.bucketVersionsRemedy':
    '非現行バージョンだけを (たとえば 30 日後に) 削除するライフサイクルルールを追加してください。',
  'health.storageUnavailable': 'ストレージ「{0}」を利用できません。',
  'health.storageUnavailableRemedy':
    'エラーの内容は、ノードで pvesm list {0} を実行すると確認できます。ストレージを復旧するか、無効にしてください。',
};

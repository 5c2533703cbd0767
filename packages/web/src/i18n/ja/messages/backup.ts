/** Japanese messages about backups and restores. */
export const backup = {
  'backup.archiveNotEncrypted':
    'VM {0} には暗号化されたディスクがありますが、この保存先には暗号化されないアーカイブしか保存できません。ストレージにバックアップするか、暗号化せずに書き出す場合は「decrypt」を設定してください。',
  'backup.archiveSize': 'アーカイブのサイズ: {0}',
  'backup.archiveStarts': 'vzdump アーカイブ「{0}」を作成しています',
  'backup.attributesLost':
    '{0} 個の拡張属性をリストアできませんでした。一部の属性には、特権コンテナまたは別のストレージが必要です。最初のエラー: {1}',
  'backup.badCluster': 'ディスクの一部が重複しているか、どのディスクにも属していません。',
  'backup.bytesWritten': '書き込んだバイト数: {0} ({1}、{2})',
  'backup.failedAt': '失敗した時刻: {0}',
  'backup.finishedAt': 'バックアップの終了時刻: {0}',
  'backup.hadToBackUp': '{0}: {2} のうち {1} を {4} 秒でバックアップしました (圧縮後 {3})',
  'backup.jobStorageGone':
    "ストレージ '{0}' が存在しないか、無効になっているか、バックアップを保存できません。別のストレージを選択してください。",
  'backup.badExtent': 'セクションのヘッダが破損しています。',
  'backup.badHeader': 'ヘッダが破損しています',
  'backup.badPath': 'バックアップ内のパスではありません。',
  'backup.blobDamaged': 'バックアップの一部が破損しています。別のバックアップをリストアしてください。',
  'backup.bootTestFailed': 'ゲスト {0} の起動テストに失敗しました: {1}',
  'backup.chunkDamaged':
    'データストアのチャンク「{0}」が破損しています。別のバックアップをリストアしてください。',
  'backup.chunkQuarantined':
    'このバックアップが使用しているチャンク「{0}」の破損が、実行中の検証で見つかりました。バックアップをもう一度実行してください。',
  'backup.chunkMissing':
    'データストアのチャンク「{0}」がありません。別のバックアップをリストアしてください。',
  'backup.chunkVanished':
    'このバックアップが使用していたチャンク「{0}」がストレージから消えました。もう一度バックアップしてください。',
  'backup.complete': '「{0}」に問題はありません',
  'backup.changedData': '前回のバックアップから変更',
  'backup.configLineProblem': 'バックアップ内の設定、{0} 行目: {1}',
  'backup.configProblem': 'バックアップ内の設定: {0}',
  'backup.configRestored':
    '{0} {1} の設定をバックアップからリストアしました。ドライブ、マウントポイント、ファイアウォールのルールは変更していません',
  'backup.consoleEnded': '「{0}」が表示される前にゲストが終了しました。',
  'backup.containerEnded': 'コンテナは起動後に自動的に終了しました。',
  'backup.copied': '「{0}」をストレージ「{1}」にコピーしました (新規データ {2})',
  'backup.copiesFirst':
    'I/O スレッドを使うディスクがあるため、先にすべてのディスクをストレージ「{0}」にコピーします',
  'backup.copyFailed':
    '{0} 件のバックアップを「{1}」にコピーできませんでした。理由はログを確認してください。',
  'backup.diskKeysMissing': '暗号化されたディスクの鍵がありません。設定をコピーからリストアしてください。',
  'backup.hookLeftProcess':
    'フックスクリプトがフェーズ {0} でバックグラウンドプロセスを残しました。バックアップはこのプロセスの終了を待ちません。スクリプトに「wait」を追加するか、プロセスの出力をリダイレクトしてください',
  'backup.keyNotSaved':
    'バックアップの鍵をストレージ「{0}」に保存できませんでした: {1}。ストレージを修復するか、ストレージに「encryption-key」を設定してください。',
  'backup.namedStorageFull':
    'バックアップストレージ「{0}」に空き容量がありません。古いバックアップを削除するか、別のストレージを選択してください。',
  'backup.namespaceWithoutChunks':
    '「{0}」は名前空間ですが、上位にデータストアの「.chunks」ディレクトリがありません。データストア全体をマウントするかコピーしてください。',
  'backup.loginKeyNotCopied': 'ゲストへのログインに使う SSH 鍵をバックアップできませんでした: {0}',
  'backup.osdKeysNotRead': '新しい暗号化 OSD の鍵を Ceph のモニタから取得できませんでした: {0}',
  'backup.needsRecoveryKey':
    'VM {0} には暗号化されたディスクがあります。このノードを失うと、ストレージ「{1}」のバックアップの復号にはノードのリカバリキーが必要ですが、キーはまだノード上にしかありません。root として「vzdump recovery-key」を実行し、キーを別の場所に保管してください。',
  'backup.noEncryptedVolumes':
    'ディスク「{0}」は暗号化されていますが、ストレージ「{1}」には暗号化されたディスクを保存できません。別のストレージを選択してください。',
  'backup.nothingToCopy': 'ストレージ「{0}」には、選択したゲストの重複排除バックアップがありません',
  'backup.pruneNotAllowed':
    'ストレージ「{0}」のユーザーにはサーバ上のバックアップを削除する権限がないため、保持ポリシーは適用されませんでした。保持ポリシーを解除して削除をサーバに任せるか、ユーザーに DatastorePowerUser ロールを付与してください',
  'backup.queuedAgain': 'ゲストがマイグレーション中または削除中のため、もう一度順番を待ちます',
  'backup.recoveryKeyUnclaimed':
    'この設定を開くにはノードのリカバリキーが必要ですが、キーはまだノード上にしかありません。root として「vzdump recovery-key」を実行し、キーを別の場所に保管してください',
  'backup.runsUnreadable':
    '「{1}」が破損しているため、ノード「{0}」の実行結果を読み取れません。そのノードのバックアップタスクを確認してください。このファイルは次回の実行時に置き換えられます。',
  'backup.markerIgnored': 'マーカーは VM にのみ適用されます。コンテナの確認にはスクリプトを使用してください',
  'backup.attributeUnread': 'CT {0} のバックアップには、一部の属性または ACL が含まれていません: {1}',
  'backup.pathTooLong':
    'CT {0} には、「/{1}」で始まる 4 KiB 以上のパスがあります。このバックアップのリストアには --ignore-unpack-errors が必要で、これらのパスはスキップされます。パスを短くするか、除外してください',
  'backup.copyHidden':
    '「{1}」の日付の方が新しいため、「{0}」はコピーされませんでした。そのバックアップは、日付が未来であるか、別のゲストのものです。削除するか、別のストレージにコピーしてください',
  'backup.copyTimeTaken':
    'ストレージ「{0}」にある読み取れないバックアップまたは未完了のバックアップが妨げになっています。そのバックアップを削除してください。',
  'backup.copyUnreadable':
    '「{0}」は読み取れないため、コピー済みとはみなしません: {1}。ストレージを修復するか、このバックアップを削除してください',
  'backup.copyThere':
    '「{0}」はこのノードのフォルダではありません。ノード「{1}」でバックアップをコピーしてください。',
  'backup.cutOff': '途中で終わっています',
  'backup.hasGap': '一部のファイルがゼロに置き換わっています',
  'backup.damaged':
    'バックアップが展開後の {0} バイト目で破損しています: {1}。別のバックアップをリストアしてください。',
  'backup.damagedParts': '破損: {0}',
  'backup.datedInFuture':
    'このゲストの以前のバックアップの日付が未来のため、「{0}」の日付も未来になりました。保持ポリシーは、これらをすべて同じ日のバックアップとして扱います。時計を確認し、日付が誤っているバックアップを削除してください',
  'backup.decompressorFailed':
    '{0} が最後まで実行されなかったため、バックアップを展開できませんでした: {1}。プログラムがインストールされていることと、ノードに空きメモリがあることを確認してください。',
  'backup.devSkipped': 'コンテナの /dev は起動のたびに作成されるため、/dev 内のファイルはリストアされません',
  'backup.diskExcluded': '対象外のディスク: 「{0}」「{1}」 (backup=no)',
  'backup.diskIncluded': '対象のディスク: 「{0}」「{1}」',
  'backup.deviceNotMapped':
    'バックアップには「{0}」が含まれていますが、設定に対応するディスクがないため、リストアされません。このデータが必要な場合は、バックアップを残しておいてください',
  'backup.comparingNote': '比較中',
  'backup.differentialFiles': 'ファイル: {0} 個を書き込み ({1})、{2} 個を削除しました',
  'backup.differentialFolderInWay':
    '「/{0}」はバックアップではファイルですが、現在は除外されたファイルまたはマウントポイントを含むディレクトリです。ディレクトリの名前を変更してから、もう一度リストアしてください。',
  'backup.differentialKnown': '{0}: 「{1}」の内容は判明しているため、読み取りを省略します',
  'backup.differentialLarger':
    '{0}: ディスクのサイズは {1} のままです。バックアップのサイズ {2} を超える部分は消去されます',
  'backup.differentialLayout':
    'ID マッピングまたはボリュームの位置が異なるため、CT {0} のファイルをバックアップと比較できません。代わりに「pct restore」に --force 1 を付けてコンテナを置き換えてください。',
  'backup.differentialLeavesDisk':
    '未完了のリストアが「{0}」を途中まで書き込んでいますが、このバックアップではそのディスクは上書きされません。先にそのリストアを完了するか、スナップショットにロールバックしてください。',
  'backup.differentialMisplaced':
    'バックアップが破損しています。エントリ「/{0}」が重複しているか、位置が正しくありません。別のバックアップをリストアしてください。',
  'backup.differentialNeedsDatastore':
    '差分リストアには重複排除されたバックアップが必要ですが、「{0}」はアーカイブです。代わりに「qmrestore」または「pct restore」に --force 1 を付けてゲストを置き換えてください。',
  'backup.differentialNoJournal':
    'このバックアップは Proxmox VE または初期のリリースで作成されたため、除外したファイルが記録されていません。代わりに「pct restore」に --force 1 を付けてコンテナを置き換えてください。',
  'backup.differentialNeedsSnapshot':
    "現在の状態を残すスナップショットを取得できないため、ディスクは変更していません ({0})。'qmrestore' または 'pct restore' に --force 1 を付けてゲストを置き換えると、現在のディスクはごみ箱に移動します。元に戻せなくても上書きする場合は、--snapshot 0 を付けてください。",
  'backup.differentialOtherGuest':
    '「{0}」は別のゲストのバックアップです。それでも {1} {2} のディスクを上書きするには、--allow-identity-mismatch 1 を付けてください。',
  'backup.differentialReads': '{0}: 「{1}」をバックアップと比較しています',
  'backup.differentialSnapshotKept':
    'リストア前の状態はスナップショット「{0}」に残っています。不要になったら削除してください',
  'backup.differentialUnfinished':
    '{0} {1} はリストアの途中のため起動できません。完了するには、次のコマンドを実行してください: vzdump restore-differential {2} {3}',
  'backup.differentialWritten': '{0}: {2} 個のチャンクのうち {1} 個が異なり、{3} を書き込みました',
  'backup.diskMissing':
    'バックアップが破損しています: ディスク「{0}」がありません。別のバックアップをリストアしてください。',
  'backup.diskStored': '{0}: {1}、{2} ({3})、保存 {4}',
  'backup.diskNotIncluded': '{0}: このディスクはバックアップに含まれていません',
  'backup.diskNotShown': 'バックアップ内のディスクを開けません: {0}',
  'backup.diskOfVm': '1 つのディスクのリストアは、仮想マシンのバックアップでのみ使用できます。',
  'backup.diskRestored': 'バックアップの「{0}」を VM {1} の未使用ディスクとしてリストアしました: 「{2}」',
  'backup.emptySelection':
    '選択条件に一致するゲストがありません。ID、プール、タグ、ノードを確認してください。',
  'backup.encrypted':
    'バックアップは、ストレージにない鍵で暗号化されています。「pvesm set STORAGE --encryption-key」で鍵を設定してから、再試行してください。',
  'backup.endedEarly': '起動が完了する前にゲストが自動的に終了しました。',
  'backup.everythingExcluded':
    'すべてのファイルが除外されているため、CT {0} はバックアップされませんでした。「exclude-path」と .pxarexclude ファイルを確認してください。',
  'backup.fileAmbiguous':
    '名前に改行を含むファイルがあるため、複数のファイルが「{0}」と表示されています。フォルダごとダウンロードしてください。',
  'backup.fileIncomplete':
    '「{0}」は {1} バイトありますが、バックアップから読み取れたのは {2} バイトです。フォルダごとダウンロードするか、ディスク全体をリストアしてください。',
  'backup.fileNeedsGuest':
    '「{0}」はリンクであるか、Windows でしか読み取れないファイル (EFS、重複除去、CompactOS、クラウドファイル) のため、ダウンロードできません。ディスクをリストアしてください。',
  'backup.filesNotExtracted':
    '{0} 個のファイルはゲストの OS がないと読み取れないため、{1} に名前だけを記載しました。これらのファイルが必要な場合は、ディスクをリストアしてください',
  'backup.fileSystemFailed': 'バックアップ内のファイルを読み取れません: {0}',
  'backup.fileTooLarge':
    '「{0}」は {1} バイトあります。バックアップに保存できるのは {2} バイトまでです。仮想マシンのメモを短くしてください。',
  'backup.filesStored': 'ファイル: {0}、保存 {1}',
  'backup.filesUnchanged': '{0} は前回のバックアップから変更されていないため、読み取りませんでした',
  'backup.filesUnreadable': 'CT {0} のファイルを読み取れませんでした: {1}',
  'backup.fullClonesOnly': 'このテンプレートでは完全クローンのみ作成できます: {0}',
  'backup.groupBooting': '起動しています',
  'backup.groupEnded': 'ゲストは起動後に自ら停止しました。',
  'backup.groupNoMemory':
    '{0} のメモリが必要ですが、このノードには {1} しか残っていません。同時にテストするゲストを減らすか、メモリを増設してください。',
  'backup.groupPreparing': 'ゲスト {0} をコピーしています',
  'backup.groupRestoring': '「{0}」を一時ゲスト {1} として隔離ネットワーク上にリストアしています',
  'backup.groupUnconfirmed':
    'VM {0} は実行中ですが、起動の完了を報告するゲストエージェントがありません。スクリーンショットを確認してください',
  'backup.groupUp': 'ゲスト {0} は {1} 秒後に起動を完了しました',
  'backup.guestDone': '{0} {1} のバックアップが完了しました ({2})',
  'backup.guestElsewhere': 'INFO: ゲスト {0} はノード「{1}」にあるため、スキップします',
  'backup.cancelled': 'バックアップはキャンセルされました',
  'backup.jobCancelled': 'エラー: バックアップジョブはキャンセルされました',
  'backup.guestFailed': 'エラー: {0} のバックアップに失敗しました: {1}',
  'backup.guestMoved':
    'ゲスト {0} は順番が来る前にマイグレーションされたため、ノード「{1}」がバックアップします ({2})',
  'backup.guestName': '{0} の名前: {1}',
  'backup.guestOutsideJob':
    'ゲスト {0} はノード「{1}」にあり、このジョブはこのノードに限定されているため、スキップします。ノードの限定を解除してください',
  'backup.guestShutDown': 'バックアップ中にゲストがシャットダウンしたため、停止処理を行います',
  'backup.guestStarts': '{0} {1} ({2}) のバックアップを開始します',
  'backup.guestStatus': '状態 = {0}',
  'backup.hookscriptMissing':
    'フックスクリプト「{0}」はこのノードで使用できません。ゲストを起動する前に、スクリプトを追加するか、オプション「hookscript」を削除してください。',
  'backup.hostDiskSkipped':
    '{0}: 「{1}」はノードのデバイスまたはファイルのため、バックアップされません。問題がなければ、ディスクに backup=0 を設定してください。',
  'backup.hostMountSkipped':
    '{0}: 「{1}」はノードのディレクトリまたはデバイスのため、バックアップされません。ファイルはノード側でバックアップし、マウントポイントから backup=1 を削除してください。',
  'backup.indexDamaged':
    'バックアップのインデックスが破損しています。別のバックアップをリストアしてください。',
  'backup.fileMismatch':
    'バックアップが破損しています。「{0}」がマニフェストと一致しません。別のバックアップをリストアしてください。',
  'backup.indexBlocksCollection':
    'インデックス「{0}」が破損しているため、使用中のチャンクを判別できません。そのバックアップを削除してください。',
  'backup.abandonedDiscarded':
    '途中で停止したまま完了しなかったバックアップ「{0}」をストレージ「{1}」から破棄しました',
  'backup.baseIncomplete':
    '前回のバックアップのデータがストレージ「{0}」から失われていたため、このバックアップに必要なデータを保存し直しました',
  'backup.lossChecking': 'ストレージ「{0}」にすべてのバックアップのデータが残っているか確認しています',
  'backup.lossFound':
    '次のバックアップは、データの一部がストレージから失われたため破損しています: {0}。データが削除された原因を調べてから、ゲストをもう一度バックアップしてください',
  'backup.lossKnown': '次のバックアップは破損したままです: {0}',
  'backup.lossRepaired': '次のバックアップは、すべてのデータが再びそろいました: {0}',
  'backup.lossUnchecked': '次のバックアップのデータがすべて残っているか確認できません: {0}。原因: {1}',
  'backup.lossCheckFailed':
    'ストレージ「{0}」にすべてのバックアップのデータが残っているか確認できません: {1}',
  'backup.startedAt': 'バックアップの開始時刻: {0}',
  'backup.storageRisk': '{0}{1}',
  'backup.waitsForOtherSite': 'ストレージ「{0}」をロックしている別のノードまたはクラスタを待っています',
  'backup.nameTakenByOtherSite':
    '別のサイトが同時に同じ名前「{0}」でバックアップを開始しました。そのサイトをアップグレードしてから、バックアップをもう一度実行してください。',
  'backup.discarded':
    'バックアップ「{0}」は、ストレージへの書き込みが長時間止まっていたため破棄されました。バックアップをもう一度実行してください。',
  'backup.indexMissing':
    'バックアップが破損しています: 「{0}」がありません。別のバックアップをリストアしてください。',
  'backup.firstStorageNotPruned':
    'ストレージ「{0}」にある、このジョブの以前のバックアップを整理できませんでした: {1}',
  'backup.inheritedKeyMissing':
    'ゲスト {0} が移動元から引き継いだ鍵がありません。ストレージに「encryption-key」を設定するか、暗号化せずにバックアップする場合は「decrypt」を指定してください。',
  'backup.inheritedNeedsRecoveryKey':
    'ストレージ「{1}」にあるゲスト {0} のバックアップは、移動元から引き継いだ鍵で暗号化されます。この鍵の復元に必要なノードのリカバリキーは、まだノード上にしかありません。root として「vzdump recovery-key」を実行し、キーを別の場所に保管してください',
  'backup.info': '{0}',
  'backup.jobNotStarted': 'ジョブを開始できませんでした。{0}',
  'backup.jobPartlyStarted': '一部のノードでジョブを開始できませんでした。ほかのノードでは実行中です。{0}',
  'backup.problemOnNode': 'ノード「{0}」: {1}',
  'backup.jobDone': 'バックアップジョブが正常に完了しました',
  'backup.jobStarts': 'バックアップジョブを開始します: ストレージ {0}、モード {1}',
  'backup.jobWithoutGuests': 'ゲストを ID、プール、タグ、またはすべてで選択してください。',
  'backup.lastArchiveUnreadable':
    '前回のバックアップの一部を使用できないため、変更のないファイルの一部を読み取り直します。前回のバックアップを検証してください。原因: {0}',
  'backup.journalUnreadable':
    '前回のバックアップの変更ジャーナルを使用できないため、すべてのファイルを読み取ります。前回のバックアップを検証してください。原因: {0}',
  'backup.spaceFreeing': 'ストレージ「{0}」で、削除したバックアップの領域を解放しています',
  'backup.spaceLeftToServer':
    '「{1}」は Proxmox Backup Server のデータストアであるため、ストレージ「{0}」の領域は解放されませんでした。そのサーバでガベージコレクションを実行してください。どのサーバも使用していない場合は、ディレクトリ内の「.lock」ファイルを削除し、このディレクトリをバックアップ先とするストレージで古いバックアップの削除を実行してください',
  'backup.storageReserve':
    'バックアップストレージ「{0}」の空き容量が残りわずかです。同じファイルシステム上のゲストやノードのために {1} の空き容量と inode を残すため、バックアップを中止しました。古いバックアップを削除するか、別のストレージを選択してください。',
  'backup.unfinishedNotRemoved': 'ストレージ「{0}」の未完了のバックアップを削除できませんでした: {1}',
  'backup.verificationNotStored': '検証の結果を保存できませんでした: {0}',
  'backup.keyPassphrase':
    '鍵にパスフレーズがあります。先に「proxmox-backup-client key change-passphrase --kdf none」で外してください。',
  'backup.liveOtherBackup':
    '「{0}」は、VM {1} のライブリストアを開始したバックアップとデータまたは暗号化鍵が異なります。「{2}」またはその同一のコピーから再開してください。',
  'backup.liveRestore': '仮想マシンを起動しました。ディスクのリストアは続行中です',
  'backup.liveRestoreFailed':
    'ライブリストアは完了していません: {0}。VM {1} は停止しており、書き込まれたデータは保持されています。次のコマンドで再開してください: qmrestore {2} {3} --live-restore 1',
  'backup.liveResumeHint':
    'このタスクが完了しなかった場合、VM {0} は停止し、書き込まれたデータは保持されます。バックアップを削除せずに、次のコマンドで再開してください: qmrestore {1} {2} --live-restore 1',
  'backup.missingClusters': '「{0}」の一部がありません。',
  'backup.mode': 'バックアップモード: {0}',
  'backup.snapshotIsCopy': '「{0}」のスナップショットはボリューム全体のコピーになります。',
  'backup.modeFailure': 'このモードは利用できません: {0}',
  'backup.notesNotSet': 'バックアップは完了しましたが、メモを保存できませんでした: {0}',
  'backup.fleecingOn': '{0}: フリーシングイメージをストレージ「{1}」に作成しました',
  'backup.fleecingRefused': '{0}: ストレージ「{1}」にフリーシングイメージを作成できません: {2}',
  'backup.withoutFleecing':
    '{0}: フリーシングなしでバックアップします。保存先が遅いとゲストの書き込みも遅くなることがあり、保存先が応答しなくなるとバックアップは失敗します',
  'backup.targetTooSlow':
    '保存先の処理が追いつかないため、ゲストの書き込みを優先してバックアップを中止しました。保存先を確認するか、フリーシングイメージを使用してください: --fleecing 1,storage=NAME',
  'backup.fleecingNoSpace': '{0}: ストレージ「{1}」には、フリーシングイメージに使える空き容量がありません',
  'backup.fleecingOnTarget':
    '{0}: ストレージ「{1}」は保存先と同時に応答しなくなるおそれがあるため、フリーシングイメージには使用しません',
  'backup.scratchTooSmall': '「{0}」には、ファイルの一時コピー ({1}) に必要な空き容量がありません',
  'backup.noScratchSpace':
    'ノードに CT {0} のファイルの一時コピーを置く空き容量がないため、このままではアップロードが終わるまでコンテナが一時停止します。--tmpdir でフォルダを指定するか、--mode stop を使用するか、スナップショットに対応したストレージにコンテナを移動してください。',
  'backup.suspendedThroughout':
    'ノードにファイルの一時コピーを置く空き容量がないため、バックアップが完了するまでコンテナを一時停止します。これを避けるには、--tmpdir でフォルダを指定するか、スナップショットに対応したストレージにコンテナを移動してください',
  'backup.neededByLiveRestore':
    'バックアップ「{0}」は、完了していないリストアに必要なため削除できません。先にリストアを完了するか、そのゲストを削除してください。',
  'backup.restoreNoSpace':
    'リストアにはストレージ「{1}」に {0} が必要ですが、使用できるのは {2} だけです。ゲストは変更されていません。空き容量を増やすか、別のストレージを選択してください。',
  'backup.removeFirstConflict':
    'force の指定が必要です。また、keep-replaced や ignore-unpack-errors とは併用できません。',
  'backup.verifiesFirst': 'ディスクを削除する前に、バックアップ全体を検証しています',
  'backup.removesFirst':
    'バックアップに問題はありません。このタスクが完了しなかった場合、リストアをやり直すまでゲスト {0} はディスクがない状態になります。その間、このバックアップは削除されません',
  'backup.noSpaceForBoth':
    '{0} (ストレージに新旧両方のディスクを置けない場合は、--remove-first を指定すると、バックアップを検証し、現在のディスクを削除してからリストアします)',
  'backup.noNewVolumes':
    'ストレージ「{0}」にはボリュームを作成できません。別のストレージを選択してください。',
  'backup.verifyingNote': '検証中',
  'backup.liveAfterOther':
    '現在のディスクが別のバックアップに依存しているため、VM {0} はリストアの完了後に起動します',
  'backup.liveAfterRestore':
    'バックアップから直接起動するには qcow2 イメージが必要ですが、ストレージ「{1}」は対応していないため、VM {0} はリストアの完了後に起動します',
  'backup.volumeTooSmall':
    'バックアップ「{0}」のファイルがコンテナのボリュームに収まりません。--rootfs ストレージ:サイズ または --mpN ストレージ:サイズ,mp=パス で、より大きいボリュームを指定してください。',
  'backup.volumeFull':
    'リストア後、「{0}」のボリュームに空き容量がないため、CT {1} のプログラムは書き込めません。pct resize で拡張してください。',
  'backup.filesMayNotFit':
    '{0}: {1} 個のファイル ({2}) は {3} のボリュームに収まらない可能性があります。ゲストは変更されていません。--{4} で、より大きいサイズを指定してください。',
  'backup.notUnpackable':
    'バックアップ「{0}」を展開できません: {1}。別のバックアップをリストアするか、--ignore-unpack-errors を指定して残りのファイルをリストアしてください。',
  'backup.nameRepeated': '名前「/{0}」の重複',
  'backup.fileNotRestorable':
    '「/{0}」は、パスが長すぎるか、非特権コンテナでは使用できない所有者または種類であるため、リストアできません。ゲストは変更されていません。--ignore-unpack-errors を指定して別のストレージにリストアしてください。',
  'backup.momentLost':
    'ストレージ「{0}」の一時イメージに、ゲストが上書きするデータを保存できませんでした。別のストレージを指定してください: --fleecing storage=NAME',
  'backup.mountExcluded': '対象外のマウントポイント: {0} (「{1}」)',
  'backup.mountHidesFiles':
    'ノードのディレクトリまたはデバイスをマウントすると、リストアした「{0}」のファイルが見えなくなります。ボリューム (ストレージ:サイズ) にリストアしてから、マウントポイントを変更してください。',
  'backup.mountInDev':
    '{0}: /dev 内にマウントされているため、新しいボリュームは空です。ファイルを取り出すには、ファイルリストアを使用してください',
  'backup.mountIncluded': '対象のマウントポイント: {0} (「{1}」)',
  'backup.optionNeedsDeduplicate':
    'このバックアップはアーカイブであるため、ストレージ「{1}」のオプション「{0}」は適用されません。そのストレージに「deduplicate」を設定してください',
  'backup.mountRetained':
    '{0}: このボリュームはバックアップに含まれていないため、現在のボリュームを引き続き使用します',
  'backup.retainedUnavailable':
    '{0}: このボリュームがないと、コンテナを起動できません。ボリュームを失った場合は、マウントポイントに新しいボリュームを割り当ててください。原因: {1}',
  'backup.newVolumeOnly':
    'リストア先には新しいボリュームだけを指定できます。ストレージ:サイズ (GiB) の形式で指定してください。',
  'backup.noChecksums':
    'アーカイブには比較するチェックサムがありません。「vzdump boot-test」で確認してください。',
  'backup.nestedSubvolume': 'スナップショットには btrfs サブボリューム「{0}」のファイルが含まれません。',
  'backup.noConfig': 'ファイルにゲストの設定がないため、バックアップではありません。',
  'backup.archiveExists': 'アーカイブ「{0}」はすでに存在します。',
  'backup.defaultsLine': '/etc/vzdump.conf の {0} 行目は適用されません: {1}',
  'backup.defaultsRequestOnly': '「{0}」はバックアップまたはジョブにのみ指定できます',
  'backup.defaultsSyntax': '「オプション: 値」の形式で記述してください',
  'backup.destinationConflict': 'オプション「{0}」と「{1}」は同時に指定できません。',
  'backup.invalidOption': '{0}: {1}',
  'backup.noReader': 'パイプを読み取るプロセスがないため、バックアップを送信できません。',
  'backup.relativeDumpdir': '絶対パスを指定してください。',
  'backup.scriptName': '絶対パス、または local:snippets/backup.sh のようなスニペットを指定してください。',
  'backup.scriptNotRunnable': 'フックスクリプト「{0}」が存在しないか、実行できません。',
  'backup.sendsToStdout': 'アーカイブを標準出力に送信しています',
  'backup.stdoutOneGuest': 'このノードのゲストを 1 つだけ選択してください。',
  'backup.unclosedQuote': '引用符が閉じられていません',
  'backup.noFile': 'バックアップ「{0}」は存在しません。',
  'backup.noFiles': 'ストレージ「{0}」にはバックアップファイルを保存できません。',
  'backup.noGuests': 'ゲストが選択されていません。ID、プール、タグ、または all を指定してください。',
  'backup.noGuestsHere': 'このノードには対象のゲストがありません',
  'backup.noOtherDisk':
    'ディスクはバックアップからリストアされます。ほかのディスクは後から追加してください。',
  'backup.noOverlay':
    'ストレージ「{0}」は qcow2 形式に対応していないため、バックアップから直接起動できません。種類が dir、nfs、cifs のストレージを選択してください。',
  'backup.noSchedule': 'ジョブにはスケジュールが必要です。例: 「daily」',
  'backup.nodesOmitted':
    'INFO: 選択されたゲストのうち、ほかのノードにあるもの ({1} の {0} 台) は、この実行の対象外です。各ノードで、またはすべてのノードを対象とするジョブでバックアップしてください',
  'backup.noRoomToUnpack':
    'ディスクをノードのデータフォルダに展開できません。空き容量は {0} です。空き容量を増やすか、「vzdump restore-disk」でディスクをリストアしてください。',
  'backup.notBootTested':
    '起動を報告できるゲストエージェントがないため、ゲスト {0} のバックアップの起動テストは行っていません',
  'backup.notUnpacked':
    '「{0}」はアーカイブ内のディスクのため、ファイルを読み取る前に展開が必要です: pvesh create /nodes/NODE/vzdump/unpack-disk --volume VOLUME --disk {1}',
  'backup.nothingToTest': 'ゲスト {0} のバックアップがストレージ「{1}」にありません',
  'backup.nothingToUnpack': '「{0}」は仮想マシンのアーカイブではありません。ファイルはそのまま読み取れます。',
  'backup.noScreenReader':
    '画面のテキストの読み取りに必要なパッケージ tesseract-ocr がインストールされていません。ノードで apt install tesseract-ocr を実行してください。',
  'backup.noScreenshot': 'スクリーンショットを取得できませんでした: {0}',
  'backup.noSign':
    '仮想マシンに、起動完了を報告するゲストエージェントがありません。シリアルコンソール (marker) か画面 (screen-marker) に表示されるテキスト、またはスクリプトを指定してください。',
  'backup.noStdout': 'このオプションはコマンドラインでのみ使用できます。',
  'backup.dumpdirNotMounted':
    '{0} にバックアップできません。{1} に何もマウントされていません。ディスクをマウントするか、別のフォルダを指定してください。',
  'backup.noTmpdir': 'このフォルダはノードに存在しません。',
  'backup.copiesFiles': '実行中のコンテナのファイルを「{0}」にコピーしています',
  'backup.filesNotCopied': 'バックアップのためにファイルをコピーできませんでした: {0}',
  'backup.noStdin':
    '標準入力からバックアップを読み取れるのは qmrestore と pct restore だけです。ファイルまたはボリュームを指定してください。',
  'backup.noSuchDisk': 'バックアップにディスク「{0}」はありません。含まれるディスク: {1}',
  'backup.noSuchFile': '「{0}」はバックアップ内のファイルまたはフォルダではありません。',
  'backup.nodeCopied': 'ノード「{0}」の設定を暗号化して保存しました',
  'backup.nodeFetches': 'ノード「{0}」がバックアップを取得しています: {1}',
  'backup.nodeNotCopied': 'ノードの設定をバックアップできませんでした: {0}',
  'backup.notBackup': '「{0}」はバックアップではありません。',
  'backup.archivesNotCopied':
    'ストレージ「{0}」は新しいバックアップをアーカイブとして保存しますが、アーカイブはコピーされません。このストレージで「deduplicate」を有効にしてください。',
  'backup.notCopied': 'バックアップはコピーされませんでした: {0}',
  'backup.notCopyable':
    'バックアップのコピーには、重複排除されたバックアップを保存する 2 つのストレージが必要です。「{0}」で「deduplicate」を有効にするか、種類が pbs のストレージを選択してください。',
  'backup.notKey':
    'バックアップの暗号化鍵ではありません。JSON ファイルの内容を指定するか、新しい鍵を作成する場合は「autogen」を指定してください。',
  'backup.notLive':
    'live-restore には重複排除されたバックアップが必要です。このアーカイブは live-restore なしでリストアするか、次回以降のためにストレージで「deduplicate」を有効にしてください。',
  'backup.notMasterKey': '{0} ビット以上の RSA 公開鍵 (PEM 形式) ではありません。',
  'backup.notMounted': '実行中のコンテナの「{0}」がマウントされていません。',
  'backup.readingArchive':
    '古いバックアップを削除する前に、「{0}」({1}) を読み取って完全であることを確認しています',
  'backup.archiveZeroed':
    'アーカイブの一部がゼロで上書きされており、バックアップは破損しています。アーカイブをコピーし直すか、別のバックアップをリストアしてください。',
  'backup.defaultJobFallback': 'ストレージ「{1}」を利用できないため、今回は「{0}」に保存します: {2}',
  'backup.notNotified': '通知を送信できませんでした: {0}',
  'backup.notRemoved': 'バックアップ「{0}」を削除できませんでした: {1}',
  'backup.notRestorable': 'バックアップ「{0}」はリストアできません: {1}',
  'backup.notUp': 'ゲストは {0} 秒以内に起動しませんでした。最後の状態はスクリーンショットで確認できます。',
  'backup.notVma': 'VMA アーカイブの形式ではありません。',
  'backup.notWritten': 'バックアップを書き込めませんでした: {0}',
  'backup.notesEscape': '不明なエスケープ「{0}」です。使用できるもの: \\n と \\\\',
  'backup.notesLines': '改行には \\n を使用してください。',
  'backup.notesVariable': '不明な変数「{0}」です。使用できるもの: {1}',
  'backup.ofContainer': 'これはコンテナのバックアップです。pct restore でリストアしてください。',
  'backup.ofVm': 'これは仮想マシンのバックアップです。qmrestore でリストアしてください。',
  'backup.oneFailed': 'ジョブエラー: {0} をバックアップできませんでした: {1}',
  'backup.putBackCopied': '{0} をコピーしました',
  'backup.putBackDone': '{0} をリストアしました',
  'backup.putBackFailed': '{0} を CT {1} に書き戻せませんでした: {2}',
  'backup.putBackKept':
    '置き換える前のファイルは {0} にあります。不要になったら、このフォルダを削除してください',
  'backup.putBackNotContainer':
    '書き戻せるのはコンテナのファイルだけです。ファイルをダウンロードしてください。',
  'backup.putBackPlacing': 'ファイルを元の場所に移動しています',
  'backup.putBackStopped':
    'CT {0} は実行中ではありません。先に起動するか、ファイルをダウンロードしてください。',
  'backup.otherGuest':
    '{0} {1} をリストアできません: この ID は別の種類のゲスト、または別のノードのゲストが使用しています。別の ID を選択してください。',
  'backup.otherGuestReplaced':
    'バックアップは別のゲストのものであるため、現在のディスクは残します。--allow-identity-mismatch を指定すると削除されます',
  'backup.overlayNotConverted':
    'VM {0} のリストアは完了していますが、「{1}」は raw に変換されていません。このストレージでスナップショットを使うには変換が必要です: {2}。次のコマンドを実行してください: qm disk move {3} {4} {5} --format raw --delete 1',
  'backup.ownerUnknown': 'バックアップ「{0}」は設定を読み取れないため、保持ポリシーの対象外です: {1}',
  'backup.pendingJournal':
    'ファイルシステムのジャーナルが再生されていないため、最近の変更が欠けているか、不完全な場合があります。必要な場合はディスクをリストアしてください',
  'backup.pxarExcluded': '.pxarexclude により、{0} 個のファイルまたはディレクトリを除外しました',
  'backup.removed': 'バックアップ「{0}」を削除しました',
  'backup.replaceProtected': '{0} {1} をリストアできません: 保護されています。先に保護を解除してください。',
  'backup.replaceRunning': '{0} {1} をリストアできません: {2} {3} は実行中です。先に停止してください。',
  'backup.replaceTemplate': '{0} {1} をリストアできません: テンプレートです。別の ID を選択してください。',
  'backup.replacedNotRemoved': '置き換えられたボリューム「{0}」を削除できませんでした: {1}',
  'backup.replacedRemoved': '置き換えられたボリューム「{0}」を削除しました',
  'backup.restoringDisk': '{0}: {1} を「{2}」にリストアしています',
  'backup.restoringForTest': '「{0}」を一時ゲスト {1} としてネットワークなしでリストアしています',
  'backup.retainedOwners':
    "{0}: リストアしたコンテナは ID マッピングが異なるため、このボリュームのファイルの所有者が変わり、アクセスできない可能性があります。ノード上で 'pct mount' を使って所有者を修正してください",
  'backup.rootMount':
    '{0}: ノードのディレクトリやデバイスをリストアできるのは root@pam だけのため、除外しました',
  'backup.rootNotIncluded':
    'rootfs: 「{0}」はストレージのボリュームではなかったため、Ryokan ではバックアップされません。新しいルートボリュームを確認し、足りないファイルをコピーしてください',
  'backup.rootNotVolume':
    'CT {0}: ルートファイルシステムはストレージのボリュームではないため、バックアップされません。ノード上でそのファイルをバックアップしてください',
  'backup.rootPath': 'パスを指定してファイルをリストアできるのは root だけです。',
  'backup.scratchSilent':
    '一時イメージのある「{0}」が応答しません。ゲストは動作を続け、バックアップは応答が戻ってから終了します',
  'backup.scriptPassed': '「{0}」はゲストが正常であることを確認しました',
  'backup.selectionConflict':
    '1 つのジョブでこのオプションと「{0}」を併用することはできません。選択条件ごとにジョブを作成してください。',
  'backup.testOnlyCopiesNothing':
    'test-only の実行ではバックアップを作成しないため、「{0}」には何もコピーされません。どちらかのオプションを削除してください。',
  'backup.selectionIgnored':
    '「{0}」は「{1}」と併用できないため、「{0}」で指定したゲストだけが対象になります。残りのゲストは別途バックアップしてください。',
  'backup.signature':
    'バックアップのファイル一覧が署名と一致しません。別のバックアップをリストアしてください。',
  'backup.sizeAssumed':
    '{0}: このボリュームにはサイズの上限がありませんでしたが、ストレージ「{1}」ではサイズが必要なため {2} GiB にします。別のサイズにするには --{3} を指定してください',
  'backup.snapshotStarts': '「{1}」に重複排除バックアップ「{0}」を作成しています',
  'backup.someFailed': 'ジョブエラー: {0} をバックアップできませんでした。理由はログにあります。',
  'backup.spaceFreed': 'ストレージ「{1}」で {0} を解放しました',
  'backup.spaceNotFreed': 'ストレージ「{0}」で、削除したバックアップの領域を解放できませんでした: {1}',
  'backup.upkeepDeferred':
    'まもなく別のタスクがストレージ「{0}」の未使用の領域を解放し、バックアップを確認します。',
  'backup.spaceWaits': 'ストレージ「{0}」の領域は、実行中のバックアップの完了後に解放されます: {1}',
  'backup.shutDown': 'ゲストがシャットダウンしました',
  'backup.shuttingDown': 'ゲストをシャットダウンしています (最大 {0} 秒待機します)',
  'backup.startsAgain': 'ゲストを再び起動しています',
  'backup.startsAgainEarly': 'ゲストを再び起動します。バックアップは続行します',
  'backup.stateNotStored': 'ゲスト {0} のバックアップの状態を保存できませんでした: {1}',
  'backup.suspendedFor': 'コンテナを {0} 秒間一時停止しました',
  'backup.tested': '{0} 件のバックアップをテストしました',
  'backup.testsFailed': '{0} のバックアップはテストに合格しませんでした。理由はログを確認してください。',
  'backup.tooMany':
    '保持ポリシーによりバックアップは最大 {0} 個で、remove=0 のため古いバックアップは削除されません。1 つ削除するか、remove=0 を指定せずにバックアップしてください。',
  'backup.transferred': '{0} を {1} 秒で転送しました ({2})',
  'backup.twoSchedules': 'schedule と starttime はどちらか一方を指定してください。',
  'backup.verifiesAfterDamage': '以前のバックアップが破損していたため、新しいバックアップを検証しています',
  'backup.sharesDamage':
    'ストレージ「{1}」のバックアップ「{0}」は破損しているため、保持ポリシーの数に含めません。サーバでバックアップを検証してから、ゲストをもう一度バックアップしてください。',
  'backup.damageUnknown':
    '「{0}」を検証できず、ほかのバックアップも同じ破損を含む可能性があるため、古いバックアップは削除しません: {1}',
  'backup.inheritedDamage':
    '新しいバックアップ「{0}」も破損しています。バックアップサーバ上にある場合は、サーバで検証して破損したチャンクを退避してください。その後、ゲストをもう一度バックアップしてください。',
  'backup.pruneUnknownGuests':
    'このクラスタに記録のないゲストのバックアップ ({0} 件) は保持ポリシーの対象外です。削除するには pvesm reclaimable を参照してください。',
  'backup.pruneKeptForJob':
    "ジョブ '{0}' が保持するバックアップは削除しません。これらにもこの保持ポリシーを適用するには、--job {1} を指定してください。",
  'backup.pruneSpreadsDamage':
    '「{0}」は破損しており、それ以降のバックアップも同じ破損を含む可能性があるため、このゲストの古いバックアップは削除しません。サーバでバックアップを検証してください',
  'backup.pruneMaybeNeeded':
    '未完了のリストアが使用している可能性があるため、古いバックアップは削除しません。ヘルスチェックに表示される /etc/pve/backup-state の破損したファイルを修正するか削除してください',
  'backup.pruneIncomplete':
    'バックアップ「{0}」は不完全なため、保持ポリシーの数に含めません: {1}。ゲストをもう一度バックアップするか、そのバックアップを削除してください',
  'backup.archiveTruncated': 'アーカイブの末尾が欠けています',
  'backup.partLost': '「{0}」が存在しないか、破損しています',
  'backup.pruneUnreadable':
    '「{0}」を読み取れないため、このゲストの古いバックアップは削除しません: {1}。ストレージを修復するか、そのバックアップを削除してください',
  'backup.unknownFileSystem':
    'このファイルシステムは読み取れません。対応しているのは ext2 から ext4、XFS、btrfs、NTFS、FAT、APFS、HFS+、SquashFS です。代わりに、バックアップから仮想マシンを起動してください (live-restore)。',
  'backup.unsupportedLogicalVolume':
    '論理ボリューム「{0}」は、このディスクの 1 つのパーティションに収まるリニアボリュームではないため、読み取れません。ファイルが必要な場合はディスクをリストアしてください。',
  'backup.truncatedPartition':
    'パーティション {0} はディスクの末尾を超えているため、読み取れません。ディスクをリストアし、パーティションテーブルを修復してください。',
  'backup.triesSuspend': '代わりにモード「suspend」を使用します',
  'backup.unpackFailed':
    'バックアップが破損しているため展開できません: {0}。別のバックアップをリストアしてください。',
  'backup.unusedSpace': 'このうち {0} は未使用です ({1}%)',
  'backup.upAfter': 'ゲストは {0} 秒で起動しました',
  'backup.verifyUnreadable':
    '「{0}」の読み取りに失敗したため、バックアップを検証できませんでした: {1}。何も変更していません。ストレージを確認してから、もう一度検証してください。',
  'backup.verifyFailed':
    'バックアップ「{0}」が破損しています ({1})。別のバックアップを使用し、ゲストをもう一度バックアップしてください。',
  'backup.vmaVersion': '形式のバージョン {0} には対応していません。',
  'backup.volumeHidden':
    '{0}: 同じパスまたは親のパスにマウントされた {1} によってファイルが隠れているため、このボリュームはバックアップされません。どちらかのパスを変更してください',
  'backup.volumeAllExcluded':
    '{0}: このボリュームのファイルはすべてバックアップから除外されています。「exclude-path」と .pxarexclude ファイルを確認するか、マウントポイントに backup=0 を設定してください',
  'backup.volumeDoesNotFit':
    '{0}: ボリューム「{1}」({2}) を含めると容量が足りないため、このボリュームはバックアップされません。空き容量を増やすか、マウントポイントに backup=0 を設定してください。原因: {3}',
  'backup.lastCopyKept': '「{0}」は、除外されたボリュームの最後のバックアップのため、保持します',
  'backup.lastCopyUnknown':
    'ボリュームの唯一のコピーが含まれている可能性があるため、古いバックアップは削除しません: {0}',
  'backup.restoredAsCopy':
    '元のゲストがゲスト {0} として存在するため、リストアしたゲストには新しい MAC アドレスと識別情報を割り当てます',
  'backup.identifiersKept':
    '元のゲストがゲスト {0} として存在するため、ゲスト {1} の MAC アドレスと識別情報は変更しません',
  'backup.copyDisconnected':
    'ゲスト {1} が同じアドレス {2} を使用しているため、{0} をリンク切断にしました。アドレスを変更してから、ネットワークデバイスを接続してください',
  'backup.identityNotRenewed':
    'コンテナのマシン ID と SSH ホスト鍵が、元のコンテナと同じままの可能性があります。起動する前に置き換えてください。原因: {0}',
  'backup.volumeUnavailable': '{0}: ボリューム「{1}」は利用できないため、バックアップされません: {2}',
  'backup.leftOut': 'このバックアップに含まれないもの: {0}',
  'backup.noSizeLimit': 'サイズ制限なし',
  'backup.volumeNotCopied': '「{0}」をコピーできませんでした: {1}',
  'backup.volumeNotIncluded':
    '{0}: このボリュームはバックアップに含まれていないため、空のボリュームを作成しました',
  'backup.keptOutsideTrash': '「{0}」はごみ箱に移動できないため、削除するまで未使用ディスクとして残ります',
  'backup.volumePreserved': '「{0}」はバックアップで置き換えられないため、未使用ディスクとして残します',
  'backup.waitsForMigration': 'ゲスト {0} はマイグレーション中です。完了後にバックアップします',
  'backup.originalStorageMissing':
    'バックアップ内のディスクはストレージ「{0}」にありましたが、このストレージは存在しません。ディスクのストレージを選択してください。',
  'backup.discMissing': '{0}: ディスク「{1}」は存在しないため、ドライブを空にしました',
  'backup.waitsForTask': 'ゲストの別のタスクの完了を待っています ({0})',
  'backup.waitsForOther': 'このノードで実行中の別のバックアップの完了を待っています ({0})',
  'backup.usedData': '使用中',
  'recovery.keyClaimed':
    'ノードのリカバリキーは表示済みのため、もう一度表示することはできません。紛失または漏えいした場合は、「vzdump recovery-key --replace 1」で新しいキーを作成してください。',
  'backup.maybeNeeded':
    '未完了のライブリストアが使用している可能性があるため、バックアップ「{0}」は削除できません。先に、ヘルスチェックに表示される /etc/pve/backup-state の破損したファイルを修正するか削除してください。',
};

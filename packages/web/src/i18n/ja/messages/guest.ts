/** Japanese messages about config, clones and disks that apply to both VMs and containers. */
export const guest = {
  'guest.foreignBaseImage':
    '「{1}」はゲスト {2} のものであるため、「{0}」をベースイメージにできません。ディスクを切り離すか、移動してこのゲスト専用のコピーを作成してください。',
  'guest.membershipOtherPort':
    'ポート {0} は使用できなくなったため、ポート {1} をゲストのポート {2} に転送します。',
  'guest.pendingApplied': '保留中の変更を適用しました',
  'guest.removedBeforeBackup': '{0} は順番が来る前に削除されたため、バックアップしません。',
  'guest.replicaNotAttachable':
    '{0}: 「{1}」は、ゲスト {2} がノード「{3}」で使用しているディスクのコピーです。先にそのゲストをこのノードにマイグレーションするか、import-from でディスクをコピーしてください。',
  'guest.stillPending': '変更は次回の起動まで保留されます: {0}',
  'guest.volumeNotShareable':
    '{0}: 「{1}」はゲスト {2} のものです。ベースイメージ、cloud-init ドライブ、暗号化されたディスクは、ほかのゲストに接続できません。クローンするか、割り当て直してください。',
  'guest.alreadyTemplate': '{0} はすでにテンプレートです。',
  'guest.baseMade': '「{0}」をベースイメージ「{1}」に変換しました',
  'guest.bulkWarned': 'ゲスト {0}: 完了しましたが、警告があります。タスク {1} を確認してください',
  'guest.bulkDelay': 'ゲスト {0}: {1} 秒待機します (起動遅延)',
  'guest.bulkDone': 'ゲスト {0}: 完了しました',
  'guest.bulkFailed': 'ゲスト {0}: {1}',
  'guest.bulkGone': 'ゲスト {0} はすでに存在しません',
  'guest.bulkNotOnNode':
    'ゲスト {0} はノード「{1}」にないため、スキップしました。VMID とノードを確認してください。',
  'guest.bulkNotPossible': 'ゲスト {0}: コンテナではこの操作を実行できません',
  'guest.bulkStep': 'ゲスト {0}',
  'guest.changeApplied': '{0}: 実行中のゲストに適用しました',
  'guest.changeUnconfirmed':
    'ディスクの移動またはロールバックの途中でクォーラムが失われ、どのデータが最新かをこのノードでは判断できないため、{0} {1} を起動できません。クォーラムを回復してください。',
  'guest.changeWaits': '{0}: ゲストの再起動後に適用されます: {1}',
  'guest.cloneTargetStorage':
    'ストレージ「{0}」はノード「{1}」と共有されていません。共有ストレージにフルクローンを作成するか、クローンの作成後にマイグレーションしてください。',
  'guest.damagedLineKeepsVolumes': '設定の {0} 行目: {1}。この行だけが参照するボリュームは削除されません。',
  'guest.diskAttachedTwice':
    'ノード「{1}」のゲスト {0} にもディスク「{2}」が接続されています。2 つのゲストが 1 つのディスクに書き込むと、データが破損します。どちらか一方だけを実行するか、ディスクを切り離してください',
  'guest.diskMissing': 'ディスク「{0}」は存在しません。',
  'guest.staleUnusedEntry':
    'ゲスト {1} の「{0}」にボリュームの古い名前が残っています。このエントリを削除してください: {2}',
  'guest.diskReassigned': '{1} の「{0}」を {3} の「{2}」に割り当てました',
  'guest.diskToContainer': '{0} はコンテナなので、仮想マシンのディスクは接続できません。',
  'guest.vmidUsedBefore':
    'VMID {0} は以前に使用されており、データセンターのオプション next-id により再利用できません。別の VMID を選択してください。',
  'guest.exists': '{0} {1} を作成できません。この VMID はノード「{4}」ですでに使用されています。',
  'guest.reassignIncomplete':
    'ライブリストアが完了していないため、「{0}」は不完全です。VM {1} に接続した状態で、次のコマンドで再開してください: qmrestore {2} {3} --live-restore 1',
  'guest.waitsForRestore': '{0} {1} はまだ起動できません。{2}。',
  'guest.frozenByHa':
    "{0} {1} は HA の管理下にあり、HA が無効になっているため、起動しませんでした。'ha-manager crm-command arm-ha' で有効にしてください",
  'guest.leftToHa': "{0} {1} は HA の管理下にあるため、起動しませんでした。'{2}' を使用してください",
  'guest.keptByHa':
    "{0} {1} は HA が再び起動するため、シャットダウンしませんでした。'{2}' を使用してください",
  'guest.hasShutDown': '{0} {1} がシャットダウンしました',
  'guest.hookExitCode': '終了コード {0}',
  'guest.hookKilled': '{0} で強制終了されました',
  'guest.hookNotStarted': '起動できませんでした ({0})',
  'guest.hookTimeout': '{0} 秒以内に終了しなかったため、強制終了しました',
  'guest.hookscriptContent': 'コンテンツの種類が snippets ではなく「{0}」です。',
  'guest.hookscriptCopy':
    'Proxmox VE とは異なり、実行されるのはスクリプトの専用コピーです。そのフォルダには、root@pam がオプションを設定した時点でスクリプトに名前が書かれていたファイルしかありません。ほかのファイルは絶対パスで指定するか、オプションを設定し直してください',
  'guest.hookscriptFailed': 'ゲスト {1} のフックスクリプト「{0}」がフェーズ {2} で失敗しました: {3}',
  'guest.hookscriptInterpreter': '1 行目でインタープリタ (例: #!/bin/sh) が指定されていません。',
  'guest.hookscriptUnusable': 'hookscript: 「{0}」は使用できません: {1}',
  'guest.hotplugProblem':
    '実行中のゲストには反映できませんでした: {0} 変更は保存済みで、ゲストの再起動後に反映されます。',
  'guest.ignoredMembers': '{0}: 「{1}」はこのバージョンにはないため、反映されません',
  'guest.invalidValues': '{0} の設定に正しくない値があります: {1}',
  'guest.mountNotCloned': '「{1}」はノードのものであるため、{0} はクローンに含まれません',
  'guest.linkedCloneOption':
    'リンククローンはテンプレートと同じストレージに作成されるため、「{0}」は指定できません。',
  'guest.restoreAnother': 'または、別のバックアップをリストアしてください',
  'guest.restoreUnfinished':
    '差分リストアによるディスクの書き込みが完了していないため、{0} はロックされています (rollback)。そのタスクがすでに終了している場合は、「vzdump restore-differential {1} VMID」で完了してください。{2}',
  'guest.rollBackRestore': '元に戻すには、スナップショット「{0}」にロールバックしてください',
  'guest.locked': '{0} は別の操作によってロックされています ({1})。',
  'guest.mayRunElsewhere':
    'クラスタにクォーラムがないため、{0} {1} が別のノードで実行中かどうかを確認できません ({2})。同時に 2 つ実行すると、データが壊れます。クォーラムを回復してください。ほかで実行されていないことが確実な場合は、without-quorum オプションを指定して起動してください。',
  'guest.missing': 'ゲスト {0} は存在しません。',
  'guest.moveSnapshotted': 'スナップショットが「{0}」を使用しているため、移動元のディスクは削除できません。',
  'guest.moveTargetMissing': '移動先のストレージ (storage) かゲスト (target-vmid) を指定してください。',
  'guest.moveTargetTwice': '移動先には storage と target-vmid のどちらか一方だけを指定してください。',
  'guest.movedMeanwhile': 'ゲスト {0} は同時に変更されました。再試行してください。',
  'guest.named': '{0} {1}',
  'guest.noDnsServer':
    'ノードの DNS サーバにはゲストから到達できないため、ゲストに DNS サーバが設定されません。ゲストのオプション「nameserver」を設定してください',
  'guest.noBaseImage':
    '「{0}」のストレージは {1} イメージのリンククローンに対応していません。ディスクを別のストレージに移動してください。',
  'guest.storageFull':
    'ストレージ「{0}」に空きがありません。空きを増やすか、ゲストのディスクを別のストレージに移動してから、もう一度実行してください。',
  'guest.storageFullCause': '{0} ({1})',
  'guest.noCommand': '実行するプログラムを指定してください。',
  'guest.noConfiguration': '設定ファイル「{0}」は存在しません。',
  'guest.noDisk': '{1} {2} にディスク「{0}」は存在しません。',
  'guest.noFormat':
    'ストレージ「{0}」は、このノードの {1} で使用できるディスク形式に対応していません。別のストレージを選択してください。',
  'guest.noFreeVmid': '範囲 [{0}, {1}) に空いている VMID がありません。',
  'guest.noLinkedClone':
    '「{0}」はリンククローンに対応していません。フルクローンを作成するか、先にゲストをテンプレートに変換してください。',
  'guest.notDamaged':
    '{0} {1} の設定は破損していません。通常のオプションとして変更してください (PUT …/config)。',
  'guest.notRecovered': '{0} {1} を復旧できませんでした: {2}',
  'guest.notRestored': '{0} 以前の状態にも戻せませんでした: {1} ゲストを再起動すると元に戻ります。',
  'guest.notShutDown': '{0} {1} をシャットダウンできませんでした: {2}',
  'guest.bulkStartEnded': 'ノードがシャットダウン中のため、残りのゲストは起動しません',
  'guest.waitsForCeph': 'Ceph のストレージ「{0}」が使用可能になるのを待っています',
  'guest.notStartedInBulk': '{0} {1} を起動できませんでした: {2}',
  'guest.ofOption': '{0}: {1}',
  'guest.olderVolume':
    '{0} {1}: 「{2}」はゲストより古いためスキップしました。ストレージの管理者は、このゲストだけを再スキャンすると追加できます。',
  'guest.membershipNotRestored': '{0}を元に戻せませんでした: {1}',
  'guest.membershipOfJob': 'ジョブ「{0}」への所属',
  'guest.membershipOfPool': 'プール「{0}」への所属',
  'guest.membershipOfPort': 'ポート {0}/{1} の転送',
  'guest.membershipRestored': '{0}を元に戻しました',
  'guest.membershipsNotSaved':
    'あとでリストアするときのために、ゲストのプール、ジョブ、ポート転送を記録することができませんでした: {0}',
  'guest.partlyRemoved':
    '{0} {1} の一部を削除できませんでした: {2} 残ったディスクは設定に記録されています。もう一度削除してください。',
  'guest.problemOf': '{0} {1}: {2}',
  'guest.reassignBase': '「{0}」はリンククローンのベースイメージです。代わりにゲストをクローンしてください。',
  'guest.reassignOtherNode':
    '2 つのゲストは同じノードにある必要があります ({1} と {2})。先にどちらかをマイグレーションしてください。',
  'guest.reassignRunning':
    '実行中のゲストのディスクは付け替えられません。先に {3} {4} の「{2}」を切り離してください。',
  'guest.reassignSnapshotted':
    'スナップショットが使用しているディスクは付け替えられません。先に {1} {2} のスナップショットを削除するか、ゲストをクローンしてください。',
  'guest.reassignTemplate': '{1} {2} はテンプレートなので、ディスクを付け替えられません。',
  'guest.reassignToItself': '移動先には別のゲストを指定してください。',
  'guest.recovered': '{0} {1} はノード {2} に移りました',
  'guest.recoveredUnprepared':
    '{0} {1} はノード {2} に移りましたが、ディスクを準備できませんでした。次回の起動時に再試行します。原因: {3}',
  'guest.recoveredWithoutPending':
    '{0} {1} は、保留中の次のディスクをこのノードで使用できないため、まだ起動できません: {2}。これらのディスクなしで起動するには、先に「{3}」を実行してください',
  'guest.recoveredWithoutMemory':
    'VM {0} は休止状態ですが、保存されたメモリ「{1}」がノード「{2}」に残っているため、このノードでは再開できません。電源断の後と同じようにディスクから起動するには、「{3}」を実行してください',
  'guest.repairDamaged': '新しい設定にも誤りがあるため、変更しませんでした: {0}',
  'guest.repairSections':
    '設定ファイル内の保留中の変更とスナップショットを変更できるのは root@pam だけです。',
  'guest.rescanNotAdded': '「{0}」は追加されませんでした: {1}',
  'guest.rescanAdded': '「{0}」を未使用ディスクとして追加しました',
  'guest.rescanInUse': '「{0}」を削除しました: 「{1}」は使用中です',
  'guest.rescanSize': '「{0}」のサイズは {1} です',
  'guest.rescanned': '{0} {1}: {2}',
  'guest.reservedTags': '次のタグを追加・削除できるのは管理者 (/ に対する Sys.Modify) だけです: {0}',
  'guest.riskDiskless': 'ディスクがないため、どのノードでも実行できます。',
  'guest.riskHa': '高可用性 (HA) で管理されています。',
  'guest.riskHostDisk': 'ディスク {0} にはすべてのノードからアクセスできます。',
  'guest.riskReplica': '別のノードにレプリケーションされています。',
  'guest.riskShared': 'ストレージ「{0}」はノード間で共有されています。',
  'guest.sameStorage': '「{0}」はすでにこのストレージに同じ形式で保存されています。',
  'guest.scriptFailed': 'フックスクリプト「{0}」が失敗しました ({1}): {2}',
  'guest.setAndRemoved': '「{0}」の設定と削除を同時に指定することはできません。',
  'guest.skipped': '{0} {1} をスキップしました: {2}',
  'guest.startHeld': '{0} {1} はまだ起動しません。理由: {2}',
  'guest.startedInBulk': '{0} {1} を起動しました',
  'guest.targetDiskTaken':
    '{1} {2} ではディスク「{0}」がすでに使用されています。別の名前を指定してください。',
  'guest.templatePending':
    '{0} には保留中の変更があり、テンプレートには反映されません。変更を元に戻すか、ゲストを一度起動して停止してください。',
  'guest.templateRunning': '{0} は実行中のため、テンプレートに変換できません。先に停止してください。',
  'guest.templateUnfinished':
    '{1} {2} の「{0}」はテンプレートへの変換が完了しなかったため、すでにベースイメージになっています。「{3} template {4}」で変換を完了してから、クローンを起動してください。',
  'guest.templateWithSnapshots':
    '{0} にはスナップショットがあるため、テンプレートに変換できません。先にスナップショットを削除してください。',
  'guest.tooManyUnused': '未使用のディスクが多すぎます。先に未使用のディスクを削除してください。',
  'guest.unknownOption': 'オプション「{0}」は存在しません。',
  'guest.vmidTaken': 'VMID {1} はすでに使用されています。',
  'guest.volumeToVm': '{0} は仮想マシンなので、コンテナのボリュームは接続できません。',
};

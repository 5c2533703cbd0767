/** Japanese messages about SANs and multipath. */
export const san = {
  'san.absent': 'このノードから LUN {0} が見えません。',
  'san.absentRemedy':
    'ストレージ装置でこのノードのアクセスを許可し、「pvesm san rescan」を実行してください。不要な LUN であれば、そのストレージとマルチパスのエントリを削除してください。',
  'san.ambiguousWwid':
    '別のターゲットにも WWID が {0} の LUN があります。同じディスクであれば、先に WWID をマルチパスの設定に追加してください。別のディスクであれば、ストレージ装置で ID を変更してください。',
  'san.braces': 'セクションは、名前と開き波かっこの行で始め、閉じ波かっこだけの行で終えてください',
  'san.checkingNodes': '各ノードで LUN を確認しています',
  'san.choose': '「{0}」に次のいずれかを指定してください: {1}',
  'san.connecting': 'ストレージ装置に接続しています',
  'san.degraded': 'LUN {0} で使用できるパスは {2} 本中 {1} 本です。',
  'san.duplicateName': 'ノード {0} のイニシエータ名が重複しています。',
  'san.duplicateNameRemedy': '{0} でノードごとに異なる名前を設定し、ノードを再起動してください。',
  'san.entryExists': 'マルチパスのエントリ「{0}」はすでに存在します。',
  'san.eraseNeedsRoot': 'LUN を消去できるのは root@pam だけです。',
  'san.foreignFile': '{0} は Ryokan が作成したファイルではありません。ファイル名を変更してください。',
  'san.groupNotSeen':
    'ノード「{0}」から新しいボリュームグループ「{1}」が見えません。LVM のフィルタを確認し、この名前を「vgname」に指定してセットアップをやり直してください。',
  'san.grown': 'ストレージは LUN {1} の全容量 {0} を使用します',
  'san.guestPaused':
    'ディスク {0}: SAN へのパスがすべて切断されています。ゲストは一時停止中で、パスが回復すると自動的に再開します',
  'san.holdsData':
    'LUN {0} は空ではありません ({1})。データを消去するには、「erase」に WWID を指定してください。',
  'san.holdsGroup':
    'LUN {0} にはボリュームグループ「{1}」があります。ほかのクラスタが使用していないことを確認し、データを残す場合は「vgname」にこの名前を、消去する場合は「erase」に WWID を指定してください。',
  'san.holdsVmfs':
    'LUN {0} は VMware のデータストア (VMFS) です。ESXi ホストがこの LUN 上の VM を実行している可能性があります。それらをすべて消去するには、「erase」に WWID を指定してください。',
  'san.inUse': 'LUN {0} は使用中です: {1}。先に停止、アンマウント、または非アクティブ化してください。',
  'san.labNode': 'テスト用ラボのノードは、ホストの SAN を管理しません。',
  'san.lastPath': 'LUN {0} は使用中で、ほかに使用できるパスがありません: {1}',
  'san.multipathdFailed':
    '「multipathd {0}」が失敗しました ({1})。「systemctl status multipathd」を確認してください。',
  'san.nameTaken': '「{0}」は別の LUN のエイリアスまたは WWID です。',
  'san.noController': 'コントローラ「{0}」は存在しないか、別の接続のものです。',
  'san.noEntry': 'マルチパスのエントリ「{0}」は存在しません。',
  'san.noFailover': 'LUN {0} にはマルチパスデバイスがないため、別のパスに切り替えられません。',
  'san.noFailoverRemedy':
    'multipath-tools をインストールし、WWID をマルチパスの設定に追加してください。LUN が使用中の場合は、その後ノードを再起動してください。',
  'san.noHostNqn':
    'このノードの NVMe の識別情報が /etc/nvme/hostnqn と /etc/nvme/hostid にありません。パッケージ「nvme-cli」を再インストールしてください。',
  'san.noLuns':
    'ストレージ装置はこのノードに LUN を公開していません。すべてのノードに LUN を割り当ててください。',
  'san.noMap':
    'LUN {0} のマルチパスデバイスが作成されませんでした。multipath.conf で除外されていないこと、どのパスも使用中でないことを確認してください。',
  'san.noNativeMultipath':
    'NVMe のマルチパスが無効です。「nvme_core.multipath=N」を削除し、ノードを再起動してください。',
  'san.noNvmeDriver': 'NVMe over TCP のカーネルモジュールを読み込めません: {0}',
  'san.noPath': 'LUN {0} に使用できるパスがありません。',
  'san.noTarget':
    '{0} は、該当するターゲットをこのノードに公開していません。「pvesm san status」に表示されるイニシエータ名を、ストレージ装置で許可してください。',
  'san.nodeList': 'クラスタのノードだけを、「{0}」を含めて指定してください。',
  'san.groupExported':
    'ボリュームグループはエクスポートされています。接続しているホストで「vgimport {0}」を実行してください。',
  'san.furtherDisks':
    'ボリュームグループ「{0}」には、ほかにも物理ボリュームがあります。すべてのノードから冗長なパスで接続できることを確認してください。',
  'san.thinPool':
    'シンプール「{0}」はノード間で共有できないため、そのディスクはこのストレージに表示されません。使用するには、1 台のノードで「lvchange -ay {1}/{2}」を実行し、そのノードに限定した LVM-thin ストレージを追加してください。',
  'san.nodePaths': 'ノード「{0}」で LUN を確認しました。使用できるパス: {1} 本',
  'san.notApplied': 'このノードでは、マルチパスが設定どおりに動作していません。',
  'san.notAppliedRemedy': '原因を取り除き、「pvesm san rescan」を実行してください。',
  'san.notConnected': '「{0}」に接続していません: {1}',
  'san.notOnLun': 'ストレージ「{0}」は、このノードの LUN 全体を使うボリュームグループではありません。',
  'san.notScsi': '「{0}」は SCSI ディスクの WWID ではありません。NVMe にはマルチパスのエントリは不要です。',
  'san.offersImages':
    'ストレージ「{0}」は、このターゲットの LUN をゲストのディスクとして提供しています。先にコンテンツを「none」にしてください。',
  'san.unknownData':
    'LUN「{0}」には種類の分からないデータがあります。消去するには、「pvesm san setup」に --erase を指定してください。',
  'san.onNode': 'ノード「{0}」: {1}',
  'san.otherSize': 'ノード「{0}」では、LUN {1} のサイズが {2} になっていません。先にパスを修復してください。',
  'san.pathRemedy':
    '配線、スイッチ、ストレージ装置のポートを確認してください。修復したパスは自動的に復帰します。',
  'san.portalUnreachable': 'ポータル {0} に接続できません。アドレスとネットワークを確認してください。',
  'san.rescanned': '使用できるパスがある LUN: {0} 個',
  'san.acceptsWrites': 'ストレージ装置が、登録済みのノードの書き込みを受け付ける',
  'san.arrayFailed':
    'ストレージ装置が /dev/{0} でのテストに合格しなかったため、ゲストは引き続きノードをリセットします。期待した動作: {1} ({2})',
  'san.arrayUntested':
    '先にストレージ装置のテストが必要です。pvesm san test-reservations {0} を実行すると、テストの後でこのオプションが設定されます。',
  'san.canPreempt': 'ストレージ装置が、LUN の予約とノードのコマンドの中止に対応している',
  'san.foreignReservation':
    'ほかのホストが LUN {0} に登録しているか、予約しています。sg_persist または nvme resv-report で確認し、先にそのホストのアクセスを解除してください。',
  'san.keysPersist': 'ストレージ装置が、電源断の後もキーを保持する',
  'san.lunUnreachable': 'このノードには LUN へのパスがありません。',
  'san.notLockedOut':
    'ストレージ装置がノード「{0}」を遮断しませんでした。sg_persist または nvme resv-report で /dev/{1} のキーと予約を確認してください。',
  'san.notRegistered':
    'ストレージ「{0}」はオフラインです: このノードは LUN に登録されていません。遮断されたノードは、クォーラムが回復し、以前のゲストが終了すると再登録します。それ以外の原因は、デーモンのログで確認してください。',
  'san.peersNotRegistered':
    '次のノードが LUN {0} に登録されていません: {1}。ノードがオンラインであること、LUN を認識していること、iSCSI ではパッケージ sg3-utils があること、NVMe ではホスト ID がノードごとに異なることを確認してください。',
  'san.rejectsWrites': 'ストレージ装置が、キーのないノードの書き込みを拒否する',
  'san.reservationsEnabled':
    'ストレージ装置はテストに合格しました。ストレージ「{0}」上の HA ゲストは、障害時に凍結されます',
  'san.reservationsInUse':
    'ノード「{0}」はすでに LUN {1} に登録されています。テストをやり直すには、{2} を無効にして、すべてのノードがオンラインになるまで待ってください。',
  'san.reservationsNeedIdleNode':
    'このテストでは、このノードからストレージ「{0}」への書き込みを一時的に遮断します。ゲストやタスクがこのストレージを使用していないノードで実行してください。',
  'san.reservationsNeedOneLun':
    'ストレージ「{0}」は 1 つの LUN 上にあり、そのすべてのパスが正常でなければなりません。',
  'san.reservationsNeedSan':
    'ストレージ「{0}」は、base が iSCSI の LUN または NVMe の名前空間である共有 LVM ストレージでなければなりません。',
  'san.reservationsNeedPeers': 'ストレージ「{0}」は、2 台以上のノードで利用できなければなりません。',
  'san.volumeStillOpen':
    'ノード「{0}」がまだこのボリュームを開いています。そのノードのパスを回復するか、ノードを再起動するか、「{1}」を実行してください。',
  'san.wrongResult': '結果が正しくありません',
  'san.section': 'セクション「{0}」はここでは使用できません',
  'san.subsystemTaken': 'ストレージ「{0}」がすでにこのサブシステムに接続しています。',
  'san.unreadable': 'LUN {0} を読み取れません。パスとストレージ装置を確認してください。',
  'san.usedByStorage': 'LUN {0} はストレージ「{1}」が使用しています。',
  'san.writesQueued':
    'LUN {0} が応答しないため、ゲストの書き込みがこのノードに残っている可能性があります。パスを回復するか、書き込みがエラーになるまで待つか、ノードをリセットしてください。',
  'san.wrongConfirmation': '確認用の入力が LUN {0} の WWID と一致しません。',
};

/** Japanese messages about the trash. */
export const trash = {
  'trash.copying': '{0} をごみ箱にコピーしています',
  'trash.damagedLine': '設定の {0} 行目は除外されました: {1}',
  'trash.deleted': 'ごみ箱から削除しました: {0}',
  'trash.diskRestored': '「{0}」をごみ箱から復元しました',
  'trash.evicted': 'ストレージ「{0}」の空き容量が必要なため、期限前にごみ箱から削除しました: {1}',
  'trash.exclusion': 'ジョブ「{0}」からの除外',
  'trash.expired': 'ごみ箱の保持期限が切れました: {0}',
  'trash.forbidden': '操作できる項目「{0}」はごみ箱にありません。',
  'trash.guestElsewhere':
    'ゲスト {0} は現在ノード「{1}」にありますが、この項目のデータはノード「{2}」(ストレージ {3}) に残っています。「{4}」でゲストを戻してから、「ryokan restore {5} --from-trash」を実行してください。',
  'trash.guestGone':
    '項目 {0} のゲストは存在しません。先にそのゲストを復元するか、pvesm recover でディスクを別のゲストに追加してください。',
  'trash.guestRestored': '{0} {1} をごみ箱から復元しました',
  'trash.guestRestoredAs': '{0} {1} を {2} {3} としてごみ箱から復元しました',
  'trash.ha': 'HA リソース',
  'trash.guestMoved':
    'ゲスト {0} は現在ノード「{1}」にあります。次のコマンドなどで、そのノードにリクエストを送信してください: ryokan restore {2} --from-trash。',
  'trash.heldBusy': '「{0}」はマイグレーション中またはロールバック中です。後でもう一度実行してください。',
  'trash.heldElsewhere':
    'この状態は「{0}」の中に保存されていますが、ゲスト {1} にはこのディスクがありません。先にディスクを復元するか、再割り当てしてください。',
  'trash.heldGone': '「{0}」には、エントリ {1} の状態がもう含まれていません。',
  'trash.heldLost': '「{0}」の中に保存されていたため、ごみ箱から削除しました: {1}',
  'trash.insideDisk': 'ごみ箱のこのエントリは、ディスクの中に保存されています',
  'trash.kept': '{0} まで項目 {1} としてごみ箱に保持します: {2}',
  'trash.needsTemplate': 'ごみ箱にあるリンククローンで、このテンプレートを必要とします',
  'trash.noEntry': 'ごみ箱に項目「{0}」はありません。復元または削除された可能性があります。',
  'trash.noRoom': 'ストレージ「{0}」にはごみ箱のための空き容量がありません',
  'trash.notDeleted': 'ごみ箱から削除できませんでした: {0}: {1}',
  'trash.notKept': '「{0}」は完全に削除されます。理由: {1}',
  'trash.ofDisk': '{1} のディスク「{0}」',
  'trash.ofGuest': '削除された {0}',
  'trash.ofRestore': 'リストア前の {0}',
  'trash.ofRollback': '「{1}」へのロールバック前の {0}',
  'trash.ofUndo': 'ロールバックを元に戻す前の {0}',
  'trash.ofVolume': 'ディスク「{0}」',
  'trash.onlyGuests': '別の VMID を指定できるのは、削除されたゲストだけです。',
  'trash.otherKey':
    'VMID {0} には以前のゲストの鍵があり、その鍵では暗号化ディスクのスナップショットを開けません。別の VMID を選択してください。',
  'trash.otherNode': '項目 {0} はノード「{1}」のごみ箱にあります。そのノードにリクエストを送信してください。',
  'trash.presentState': '{0} の現在の状態',
  'trash.presentStateKept': '実行中のゲストは再起動され、現在の状態はごみ箱に移動します',
  'trash.protected': 'ゲスト {0} は保護されています。先に protection オプションを無効にしてください。',
  'trash.reason': 'ごみ箱にあります: {0}',
  'trash.replicaNotRemoved':
    'ジョブ「{0}」はまだ削除中です。ノード「{1}」がレプリカを削除してから、ジョブを追加し直してください。',
  'trash.replication': 'レプリケーションジョブ',
  'trash.snapshotNotKept': '「{1}」は接続されたままになるため、そのスナップショット「{0}」を完全に削除します',
  'trash.sourceKept': 'ロールバック前の状態が中に保存されているため、元のディスクを保持します',
  'trash.startedDuringRestore':
    'ごみ箱からの復元が完了する前に {0} {1} が起動されました。ロックを解除して、もう一度復元してください。',
  'trash.stateNotKept': '現在の状態は完全に破棄されます。理由: {0}',
  'trash.stateRestored': 'ごみ箱から復元しました: {0}',
  'trash.storageChange': '{0} はストレージ「{1}」からストレージ「{2}」に戻ります',
  'trash.storageChangeToLocal':
    '{0} は共有ストレージ「{1}」からローカルストレージ「{2}」に戻るため、HA は別のノードからこのディスクを使用できません',
  'trash.templateFirst':
    '「{0}」はリンククローンで、そのテンプレートもごみ箱にあります。先に項目 {1} ({2}) を復元してください。',
  'trash.volumeLeftOut':
    '「{0}」はごみ箱になく、すでに存在しないか別のゲストのものである可能性があるため、除外しました。',
  'trash.volumesGone': '項目 {0} のディスクは個別に回収または削除されたため、この項目は復元できません。',
};

/** Japanese messages about Ceph's OSDs. */
export const cephOsd = {
  'ceph.osdAlreadyStarted': 'osd.{0} はすでに起動しており、データを保持している可能性があります。',
  'ceph.osdBeingReplaced': 'osd.{0} はすでにタスク {1} で交換中です。',
  'ceph.osdCountWithFastDevice': 'db_dev や wal_dev とは併用できません。',
  'ceph.osdCreated': 'osd.{0} を作成しました',
  'ceph.osdCreating': '{0} に OSD を作成しています',
  'ceph.osdDiskMissing': 'osd.{0} のディスクが見つからないため、消去していません',
  'ceph.osdDiskTooSmall': '{0} の容量は {1} ですが、OSD 1 つにつき {2} を超える容量が必要です。',
  'ceph.osdDraining': 'osd.{0} を out にし、CRUSH の重みを 0 にしました',
  'ceph.osdFastDeviceFull':
    '{0} の空き容量は {1} ですが、新しいボリュームには {2} が必要です。サイズを小さくするか、別のディスクを選んでください。',
  'ceph.osdFastDeviceMissing':
    'osd.{0} はこの用途に別のディスクを使っていましたが、そのボリュームが見つかりません。代わりのディスクを指定してください。別のディスクを使わない場合は、{1} を指定してください。',
  'ceph.osdHostRemoved': '空になったホスト「{0}」を CRUSH マップから削除しました',
  'ceph.osdLabLayout':
    '検証用ノードには device-mapper がないため、各 OSD はディスク 1 台全体を暗号化せずに使用します。',
  'ceph.osdAmbiguous':
    'osd.{0} は別のノードで停止しており、このノードには同じ ID の以前の OSD のディスクが残っています。osd.{1} を起動するか、別のノードから破棄してください。',
  'ceph.osdLeftover':
    'このノードには以前の osd.{0} のディスクが残っています。この OSD はすでに Ceph に登録されていないため、データがほかの場所にあるかを確認できません。すべてのプールが正常であれば、root@pam は override を指定してディスクを消去できます。',
  'ceph.osdLeftoverOverride': '{0} が、内容を確認せずに以前の osd.{1} のディスクを消去します',
  'ceph.osdMissing': 'OSD「{0}」は存在しません。',
  'ceph.osdNoAddress':
    'このノードには Ceph のネットワーク {0} のアドレスがありません。OSD を作成する前に設定してください。',
  'ceph.osdNoVolume': 'このノードには osd.{0} の種類「{1}」の論理ボリュームがありません。',
  'ceph.osdNotErased': 'OSD のディスクを消去できませんでした: {0}',
  'ceph.osdNotUp':
    'osd.{0} を作成しましたが、up になりません。/var/log/ceph/ceph-osd.{1}.log を確認してください。',
  'ceph.osdNoupFlag': 'フラグ noup を解除するまで、osd.{0} は down のままです',
  'ceph.osdObjectsLeft': '復旧待ちのオブジェクト: {0} 個',
  'ceph.osdOldDiskFree': '古いディスク {0} は未使用になったため、抜いてかまいません',
  'ceph.osdNewDiskTooSmall':
    '{0} は osd.{1} の交換先には小さすぎます。使用率は約 {2} % になりますが、リカバリは {3} % で止まります。より大きいディスクを使うか、古い OSD を残したまま「pveceph osd create」で追加してください。',
  'ceph.osdOldDiskInUse': '古いディスク {0} はまだ抜かないでください。次のものが残っています: {1}',
  'ceph.osdOtherNode': 'osd.{0} はノード「{1}」の OSD です。そのノードで実行してください。',
  'ceph.osdOverlap': '{0} と重なっています。',
  'ceph.osdPartitionKept':
    'パーティション {0} には別のデータが入っている可能性があるため、残しました。使用していなければ消去してください',
  'ceph.osdPartitionRemoved': 'パーティション {0} を削除しました',
  'ceph.osdPurged': 'osd.{0} とその鍵を Ceph から削除しました',
  'ceph.osdRemoteNotErased':
    'ノード「{0}」のディスクは消去していません。ノードが復帰したら、そのノードでも osd.{1} を破棄してください',
  'ceph.osdReplaceOldFirst':
    '新しい OSD には osd.{0} のデータベースまたはログの領域が必要なため、先にデータをほかの OSD に移動します。移動先がない場合は、このタスクを停止し、別の db_dev または wal_dev を指定してやり直してください',
  'ceph.osdSuccessorUnused':
    '新しい OSD が down または out のため、osd.{0} は削除していません。新しい OSD を起動して in にするか、削除してから、交換をやり直してください。',
  'ceph.osdReplaced': 'osd.{0} の交換が完了しました',
  'ceph.osdReplacementCancelled':
    'osd.{0} が in に戻されたため、交換を中止しました。すでに作成した新しい OSD は残ります。',
  'ceph.osdReplacementDamaged':
    'osd.{0} の交換の記録が破損しています。/etc/pve/{1} を削除し、OSD の CRUSH ウェイトを確認してください。',
  'ceph.osdReplacementDiffers':
    'この交換では、すでに osd.{0} を {1} に作成しています。交換を完了するには、そのディスクを指定し、ほかのオプションを付けずにもう一度実行してください。別のディスクやオプションを使うには、先にその OSD を破棄してください。',
  'ceph.osdStillIn': 'OSD は使用中です (in)。先に osd.{0} を out にしてください。',
  'ceph.osdStillUp': 'OSD は動作中です (up)。先に osd.{0} を停止してください。',
  'ceph.osdVolumeErased': '{0} を消去しました',
  'ceph.osdVolumeToolFailed':
    '「ceph-volume lvm {0}」に失敗しました。タスクのログと /var/log/ceph/ceph-volume.log を確認してください。原因: {1}',
  'ceph.osdWaitingForRecovery': 'osd.{0} が不要になるのを待っています: {1}',
};

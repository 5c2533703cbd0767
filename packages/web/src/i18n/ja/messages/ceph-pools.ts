/** Japanese messages about Ceph's pools and file systems. */
export const cephPools = {
  'ceph.creatingPool': 'プール「{0}」を作成しています',
  'ceph.fewerPlacementGroups': '配置グループが {1} 個では OSD あたりの上限を超えるため、{0} 個にします',
  'ceph.filesystemCreated': 'ファイルシステム「{0}」を作成しました',
  'ceph.filesystemDestroyed': 'ファイルシステム「{0}」を破棄しました',
  'ceph.filesystemExists': 'Ceph のファイルシステム「{0}」はすでに存在します。',
  'ceph.filesystemMissing': 'Ceph のファイルシステム「{0}」は存在しません。',
  'ceph.filesystemMounted': 'ファイルシステムがまだ {0} でマウントされています',
  'ceph.filesystemUnchecked':
    'メタデータサーバがアクティブでないため、クライアントやファイルが残っている可能性があります。先にメタデータサーバを起動するか作成してください',
  'ceph.minSizeAboveSize': 'min_size ({0}) を size ({1}) より大きくすることはできません。',
  'ceph.noActiveMds': 'アクティブになったメタデータサーバがありません。Ceph の状態を確認してください。',
  'ceph.minSizeStopsIo':
    'min_size を {0} にすると、一部のデータのコピーが足りないため、プール「{1}」の I/O がすぐに停止します。すべての OSD を起動するか size だけを増やし、Ceph の復旧を待ってください。',
  'ceph.noRedundancy':
    'min_size が {0} の場合、プール「{1}」は冗長性がない状態でも書き込みを受け付けるため、ディスク 1 台の故障でデータを失うおそれがあります。',
  'ceph.noStandbyMds':
    'スタンバイのメタデータサーバ (MDS) がありません。ファイルシステムごとに 1 つ必要です。「pveceph mds create」で作成してください。',
  'ceph.poolBlocks':
    '注意: プール「{0}」は size と min_size がどちらも {1} のため、OSD やノードが停止している間は、再起動の場合でもすべての I/O が止まります',
  'ceph.poolDestroyed': 'プール「{0}」を破棄しました',
  'ceph.poolExists': 'Ceph のプール「{0}」はすでに存在します。',
  'ceph.poolHasData': 'プール「{0}」にはオブジェクト「{1}」などのデータがあります',
  'ceph.poolHasSnapshots': 'プール「{0}」にはスナップショットがあります',
  'ceph.poolLeftOver': '空のプール「{0}」を削除できませんでした: {1}',
  'ceph.poolMissing': 'Ceph のプール「{0}」は存在しません。',
  'ceph.poolNotPlaceable':
    'プール「{0}」には、使用できる OSD のある障害ドメイン (種類「{2}」) が {1} 個必要ですが、{3} 個しかありません。このままでは正常な状態にならず、故障したディスクの交換も完了しません。OSD を追加するか、コピーやチャンクの数を減らしてください。',
  'ceph.poolOfFilesystem':
    'プール「{0}」はファイルシステム「{1}」が使用しています。代わりにファイルシステムを破棄してください。',
  'ceph.poolSetting': 'プール {0}: {1} を {2} に設定しています',
  'ceph.poolSizeDiffers':
    'プール「{0}」の size は {1}、min_size は {2} で、指定した値になっていません。もう一度設定してください。',
  'ceph.poolUnreadable': 'プール「{0}」を読み取れないため、データが残っているおそれがあります ({1})',
  'ceph.profileLeftOver': 'CRUSH ルールまたはイレイジャーコードのプロファイルを削除できませんでした: {0}',
  'ceph.ruleMissing': 'CRUSH ルール「{0}」は存在しません。',
  'ceph.storageEnabled':
    'ストレージ「{0}」が有効のままです。各ノードがファイルシステムをアンマウントするよう、先に無効にしてください。',
  'ceph.storageNotAdded':
    '「{0}」を Ceph に作成しましたが、ストレージを追加できませんでした。次の問題を解決してから「pvesm add」で追加してください: {1}',
  'ceph.storageRemoved': 'ストレージ「{0}」を削除しました',
  'ceph.storageStillDisabled':
    'ストレージ「{0}」はすでに存在し、無効になっています。使用するには有効にしてください',
  'ceph.waitingForMds': 'メタデータサーバがアクティブになるのを待っています',
};

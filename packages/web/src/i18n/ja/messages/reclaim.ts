/** Japanese messages about reclaimable space. */
export const reclaim = {
  'reclaim.adoptWithoutRetention':
    'このノードのストレージ「{1}」には、ゲスト {0} に適用される保持ポリシーがありません。先にバックアップジョブで設定するか、バックアップを削除してください。',
  'reclaim.backupsLeft':
    '置き換えられたゲストのバックアップは保持ポリシーの対象外になりました。「pvesm reclaimable」で確認して削除するか、「pvesm adopt-backups STORAGE {0}」で引き継いでください',
  'reclaim.busyGuest': 'ゲスト {0} はロックされているか、タスクを実行中です。',
  'reclaim.damagedRecord':
    '/etc/pve/backup-state のファイルが破損しているため、リストアに必要なデータを判断できません。',
  'reclaim.deletedGuest': 'ゲストは削除済みです。',
  'reclaim.disksPileUp':
    'ゲスト {0} には、期限のない未使用のディスクが {1} 個あります。確認して削除するには次を実行してください: pvesm reclaimable',
  'reclaim.earlierGuest': 'この VMID を使っていた別のゲストのものです。',
  'reclaim.noRetention': 'このノードとストレージには、このゲストに適用される保持ポリシーがありません。',
  'reclaim.newerIncomplete': 'このゲストの新しいバックアップは不完全です。',
  'reclaim.notArchive': 'ファイルをバックアップとして読み取れません。',
  'reclaim.notListed':
    '「{0}」は現在このノードで解放できる項目ではないため、削除しませんでした。最新の一覧は次で確認できます: pvesm reclaimable',
  'reclaim.nothingToAdopt':
    'ストレージ「{0}」には、ゲスト {1} が引き継げる読み取り可能なバックアップがありません。候補は次で確認できます: pvesm reclaimable',
  'reclaim.oldSnapshot': '有効期限がなく、ジョブによる削除の対象でもありません。',
  'reclaim.renamed': '名前を変更したバックアップは保持ポリシーの対象外です。',
  'reclaim.restoreRunning': '実行中のリストアがいずれかのバックアップを読み取っている可能性があります。',
  'reclaim.serverRetention':
    'ここでは保持ポリシーが設定されていません。バックアップサーバ側で設定されている可能性があります。',
  'reclaim.otherSite':
    '別のサイトが作成したものです。そのサイトでこのゲストがまだ稼働している可能性があります。',
  'reclaim.otherSiteSkipped':
    '別のサイトが作成したゲスト {0} のバックアップは保持ポリシーの対象外です。そのサイトで不要になった場合は次を実行してください: pvesm adopt-backups {1} {2}',
  'reclaim.silentNode': 'ノード「{0}」が応答しません。',
  'reclaim.skippedByPrune':
    '同じ VMID の別のゲストのバックアップ ({0} 件) は保持ポリシーの対象外です。引き継ぐか削除するには次を確認してください: pvesm reclaimable',
  'reclaim.unfinishedRestore': 'ゲスト {0} のリストアが完了していません。',
  'reclaim.unusedDisk': 'ゲストが「{0}」として保持しています。バックアップには含まれません。',
  'adopt.diskHasWriter': '「{0}」は {1} が使用中です。先に旧ホストでゲストを停止してください。',
  'reclaim.inherited':
    'このノードは restore-node でリストアされたため、元のノードがこのディスクをまだ使用している可能性があります。',
  'storage.keptForOriginal':
    'このノードは restore-node でリストアされており、元のノードがまだ使用している可能性があるため、「{0}」を残しました。使用していない場合は次を実行してください: pvesm free {1}',
  'guest.olderSharedVolume':
    '「{0}」はゲストより古く、別のホストのものである可能性があるため残しました。確認するには次を実行してください: pvesm reclaimable',
  'guest.rescanUnknownOrigin':
    '「{0}」は共有ストレージにあり、このノードには記録がありません。接続または削除する前に、別のホストのものでないことを確認してください。',
  'guest.unknownSharedVolume':
    '「{0}」はこのノードに記録がなく、別のホストのものである可能性があるため残しました。確認するには次を実行してください: pvesm reclaimable',
  'storage.diskHasUser':
    '「{0}」は {1} が使用中のため残しました。先にそのゲストまたはプログラムを停止してください。',
  'storage.diskWrittenRecently':
    '「{0}」には {1} に書き込みがあり、別のホストのゲストが使用している可能性があるため残しました。そのホストを確認し、書き込みのない状態が {2} 分続いてから再試行してください。',
  'storage.userLock': 'ロックを保持しているプログラム (別のホストの可能性があります)',
  'storage.userMount': 'マウントまたは別のデバイス',
  'storage.userWriter': '直前に書き込みを行ったホストまたはプログラム',
  'storage.watchingDisk': '別のホストからの書き込みがないか、「{0}」を {1} 秒間監視しています',
  'reclaim.inUse': '{0} が使用中です。',
  'reclaim.recentlyWritten': '{0} に書き込みがありました。実行中のゲストのディスクである可能性があります。',
  'reclaim.unknownDisk':
    'このクラスタには、このディスクの記録がありません。別のホストのものか、失われた設定のものである可能性があります。',
  'reclaim.unknownGuest':
    'このクラスタには、このゲストの記録がありません。別のホストのバックアップである可能性があります。',
  'reclaim.unknownOrigin':
    '「{0}」は出所が不明で、別のホストのものである可能性があるため、削除しませんでした。不要であることを確認してから、--unknown-origin 1 を付けて再実行してください。',
} as const;

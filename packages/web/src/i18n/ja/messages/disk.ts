/** Japanese messages about node disks. */
export const disk = {
  'disk.attached': '{0} はゲスト {1} に接続されています。先にゲストから切り離してください。',
  'disk.attachedUnknown':
    'ゲスト {1} のパス「{2}」を解決できないため、{0} がこのゲストに接続されている可能性があります。先にパスを修正してください。原因: {3}',
  'disk.balancing': 'ディスクが欠けている間に書き込まれたデータをミラーリングしています',
  'disk.installingLoaders': '{0} にブートローダをインストールしています',
  'disk.lostMemberFirst':
    '「{0}」はまだ動作しています。先に、同じアレイの故障したメンバーまたは見つからないメンバーを交換してください。',
  'disk.mdBadBlocks':
    '一部のブロックを {0} にコピーできませんでした。古いディスクを保管し、バックアップを確認してください。該当するブロックは「mdadm --examine-badblocks」で確認できます。',
  'disk.memberWithoutData': '「{0}」はスペアか、再構築中です。別のメンバーを選択してください。',
  'disk.noEsp': '{0} のディスクには EFI システムパーティションがありません。空のディスクに交換してください。',
  'disk.noFirmwareEntry':
    '{0} の起動エントリをファームウェアに登録できませんでした。このディスクを起動順序に追加してください。原因: {1}',
  'disk.noLayout':
    'システムのミラーに、インストーラのパーティション構成を持つ正常なディスクがありません。新しいディスクのパーティション作成と追加を手動で行ってください。',
  'disk.noMember':
    'このノードにアレイのメンバー「{0}」はありません。メンバーは「pvenode disk members」で確認できます。',
  'disk.otherPartitions':
    'このアレイのディスクには、ほかのパーティションがあります: {0}。これらのパーティションと、そこにあるブートローダは、新しいディスクにコピーされません。',
  'disk.poolRemedy':
    'バックアップを確認してから、{0} で故障したディスクを特定し、「pvenode disk replace」またはノードのディスクのページで交換してください。',
  'disk.rebuildErrors': '再構築中に破損したデータが見つかりました。バックアップを確認してください。状態: {0}',
  'disk.rebuildFailed':
    '{1} への {0} の再構築が途中で停止しました。古いディスクを保管し、「journalctl -k」でディスクのエラーを確認してください。',
  'disk.rebuildStarted':
    'このタスクが途中で終了しても再構築は続きます。その場合は「pvenode disk replace」をもう一度実行して、交換を完了してください。',
  'disk.rebuilding': '{0} にデータをコピーしています',
  'disk.replaced': '{1} への {0} の組み込みが完了しました',
  'disk.sectorsTooLarge':
    '{0} のセクタサイズは {1} バイトです。ほかのメンバーと同じ {2} バイトセクタのディスクを使ってください。',
  'disk.staleMember': '{0} にメンバーの情報が残っています。次回の起動前に抜いてください。',
  'disk.stepBoot': '{0} にブートローダをインストールします。',
  'disk.stepPartition': '{0} にシステムディスクのパーティションを作成します。',
  'disk.stepRebuild': '{0} にすべてのデータがコピーされるまで待ちます。ゲストは動作し続けます。',
  'disk.stepReplace': '{0} の「{1}」を「{2}」に交換します。',
  'disk.stillDegraded':
    '{0} には、故障したメンバーまたは見つからないメンバーがほかにもあります。そちらも交換してください。',
  'disk.tooSmallForMirror':
    '{0} にはシステムが収まりません。{1} バイト以上のディスク全体を指定してください。',
  'disk.unbootable': 'システムのミラーに、ブートローダのないディスクがあります。',
  'disk.unbootableRemedy': '「pvenode disk replace」で交換を完了してください。',
  'disk.busy': '{0} ({1}) は使用中です: {2}',
  'disk.evenNumber': 'raid10 には偶数台のディスクが必要です。',
  'disk.fileSystemCreated': '{1} ({2}) に {0} ファイルシステムを作成しました',
  'disk.folderInUse': '{0} にはすでに何かがマウントされています。',
  'disk.gptCreated': '{0} ({1}) に GUID パーティションテーブルを作成しました',
  'disk.groupCreated': '{1} ({2}) にボリュームグループ「{0}」を作成しました',
  'disk.groupNameInDev':
    'ボリュームグループに /dev/{0} と同じ名前は付けられません。別の名前を指定してください。',
  'disk.groupExists': 'ボリュームグループ「{0}」はすでにあります。',
  'disk.folderNotEmpty':
    '{0} にはゲストのディスクまたはバックアップが残っています: {1}。先に移動または削除してください。',
  'disk.folderOfGuest': 'ゲスト {0} が {1} 内のパスを使用しています。先にゲストから削除してください。',
  'disk.zpoolNotEmpty':
    'ZFS プール「{0}」にはボリュームが残っています: {1}。先に移動または削除してください。',
  'disk.groupNotEmpty': 'ボリュームグループ「{0}」にはまだ論理ボリュームがあります: {1}',
  'disk.groupRemoved': 'ボリュームグループ「{0}」を削除しました',
  'disk.held':
    '{0} ({1}) は、btrfs ファイルシステムの一部やコンテナ内のマウントなどとして、カーネルまたはプログラムが使用しています。先に解放してください。',
  'disk.missing': 'このノードにディスク「{0}」は存在しません。',
  'disk.mounted': '{0} にマウントしました',
  'disk.noDirectory': '{0} のマウントユニットがありません。',
  'disk.noPartition': '{0} の新しいパーティションが現れません。',
  'disk.notCleared':
    '{0} のセットアップが途中で停止しました。ディスクを確認し、必要に応じて消去してください。',
  'disk.notEmpty': '{0} ({1}) は空ではありません ({2})。先に消去してください。',
  'disk.nothingWiped': 'ほかのデータがないと確認できるディスクがないため、消去は行いませんでした。',
  'disk.onlyOne': '冗長性のないプールは 1 台のディスクに作成します。',
  'disk.poolNotEmpty': 'シンプール「{0}/{1}」にはまだボリュームがあります: {2}',
  'disk.labNode':
    'ノード「{0}」は検証用ノードのため、ホストのディスクの消去やフォーマット、プールの破棄は行いません。ホストのツールを使用してください。',
  'disk.storageAdded': 'ストレージ「{0}」を追加しました',
  'disk.storageRemoved': 'ストレージ「{0}」を削除しました',
  'disk.thinPoolCreated': 'シンプール「{0}/{1}」を作成しました',
  'disk.thinPoolRemoved': 'シンプール「{0}/{1}」を削除しました',
  'disk.tooFew': '{0} には異なるディスクが {1} 台以上必要です。',
  'disk.unmounted': '{0} をアンマウントし、マウントユニットを削除しました',
  'disk.wiped': '{0} ({1}) を消去しました',
  'disk.zpoolCreated': '{1} に ZFS プール「{0}」を作成しました',
  'disk.zpoolDestroyed': 'ZFS プール「{0}」を破棄しました',
};

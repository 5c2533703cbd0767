/** Japanese messages about guest replication. */
export const replication = {
  'replication.copyKept':
    'ノード「{1}」にあるゲスト {0} のコピーは、データの最後のコピーである可能性があるため残しました。不要な場合は、そのノードで「pvesm free」を実行してボリュームを削除してください。',
  'replication.copyNotWhole':
    '{1} {2} のディスク {0} のコピーは、レプリケーションが途中で終わったため不完全です。元のノードにマイグレーションして戻すか、バックアップからリストアしてください。',
  'replication.copyTooOld':
    'ノード「{0}」のコピーは {1} 分前のもので、上限の {2} 分を超えています (データセンターのオプション「replication」の max-age)',
  'replication.exists': 'レプリケーションジョブ「{0}」はすでに存在します。',
  'replication.foreignVolume':
    'ボリューム「{0}」はノード「{1}」にすでに存在し、このゲストのコピーではありません。そのノードで削除するか、名前を変更してください。',
  'replication.keptAfterLeave':
    'ゲスト {0} のコピーはこのノードに残ります: {1}。不要な場合は、「pvesm free」でボリュームを削除してください。',
  'replication.copyBeingRemoved': 'ノード「{0}」へのレプリケーションジョブは削除中です',
  'replication.noCopy': 'ノード「{0}」にディスクのコピーがありません',
  'replication.noGuest': 'ゲスト {0} は存在しません。',
  'replication.noJob': 'レプリケーションジョブ「{0}」は存在しません。',
  'replication.noVolumes':
    'ゲスト {0} には、レプリケーションできるローカルストレージのディスクがありません。',
  'replication.noStates':
    '「{0}」のストレージはスナップショットに対応していません。コンテナは、btrfs、ZFS、LVM-thin、Ceph など、スナップショットに対応したストレージの間でレプリケーションできます。',
  'replication.notHere': 'レプリケーションジョブ「{1}」のゲスト {0} は、ノード「{2}」にありません。',
  'replication.olderNode':
    'ノード「{0}」のリリースは古く、リンククローンとスナップショットを受け取れません。先にそのノードを更新してください。',
  'replication.recoverAfterLeave':
    'ゲスト {0} のコピーはこのノードに残ります: {1}。このコピーからゲストを復旧するには、ノード「{2}」の電源がオフであることを確認してから、「pvecm recover-guests {3} --powered-off 1」を実行してください。',
  'replication.memoryNotLoaded':
    'VM {0} は、最後のレプリケーションの後に休止状態になりました。保存されたメモリ「{1}」はディスクのコピーと一致しないため、再開せずに通常どおり起動します',
  'replication.recovered': '{0} {1} は、{2} 分前のコピーから続行します',
  'replication.vmidHasJob':
    'VMID {0} は使用できません。以前のゲストのレプリケーションジョブ「{1}」が残っており、ノード「{2}」にそのゲストの最後のコピーがある可能性があります。別の VMID を選ぶか、そのノードがオンラインになってジョブを終了するまで待ってください。ノードが復帰しない場合は、「pvesr delete {3} --force 1」を実行してください。',
  'replication.removed': 'ノード「{1}」にあるゲスト {0} のコピーを削除しました',
  'replication.reversed':
    'ゲスト {0} はこのノードで続行します。ジョブ「{1}」は今後、ノード「{2}」にコピーします',
  'replication.sameNode': 'ゲストはすでにこのノードにあります。',
  'replication.sent': '{0}: {2} のうち {1} を送信しました',
  'replication.snapshotUnlisted':
    '{0} {1} のディスクに、設定にないスナップショット「{2}」があります。設定が古いバックアップから復元された可能性があるため、削除せずに残します。読み出しや削除には、ストレージのツールを使用してください',
  'replication.resizeLost':
    '{1} {2} のディスク {0} は最後のレプリケーションの後に拡張されたため、コピーのサイズは {3} です。もう一度拡張してください',
  'replication.copyModified':
    'ボリューム「{0}」は、最後のレプリケーションの後にこのノードで変更されています。ゲストのデータを確認してください',
  'replication.snapshotLost':
    '{1} {2} のスナップショット「{0}」は、最後のレプリケーションの後に取得されたため、失われました',
  'replication.targetTaken': 'ゲスト {0} には、ノード「{1}」へのレプリケーションジョブがすでにあります。',
  'replication.template':
    'ゲスト {0} はテンプレートのため、レプリケーションできません。テンプレートは変更されることがないため、別のノードでバックアップからリストアしてください。',
  'replication.unchanged': 'VM {0} は前回の実行から変わっていません',
  'replication.asideFailover':
    '別のノードに移る前のゲスト {0} のディスクです。フェイルオーバーでゲストから失われた書き込みが含まれている可能性があります。',
  'replication.asideUnlisted':
    'フェイルオーバーの時点でゲスト {0} の設定になかったディスクのコピーです。データの最後のコピーである可能性があります。',
  'replication.asideNewer':
    'ゲスト {0} のコピーです。フェイルオーバー後にゲストが使用したノード「{1}」のコピーよりも新しいものです。',
  'replication.asideKept': 'レプリケーションジョブ「{0}」の削除時に残したコピーです。',
  'replication.asideModified': 'レプリケーションジョブ「{0}」のコピーですが、このノードで変更されています。',
  'replication.asideName':
    '以前のコピーです。レプリケーションジョブ「{0}」が同じ名前を使うため、名前を変更しました。',
  'replication.asideOrphan':
    'レプリケーションジョブ「{0}」のコピーですが、ジョブまたはゲストがすでに存在しません。データの最後のコピーである可能性があります。',
  'replication.gaveWay':
    '別のタスクがゲストを使用するため、実行を中止しました。そのタスクの終了後に再実行します。',
  'replication.disksNotCopied':
    'ノード「{0}」には、次のディスクのコピーがまだありません: {1}。次回の実行まで、ゲストはこのノードにフェイルオーバーできません。すぐに実行するには: pvesr schedule-now {2}',
  'replication.lacksFinalRun':
    'ノード「{0}」のコピーには、元のノードがシャットダウンする直前の書き込みが含まれていません',
  'replication.notDeletable': 'オプション「{0}」は削除できません。削除できるオプション: {1}',
  'replication.overdue':
    'ジョブの実行が {0} 分遅れています。ゲストのノードがオンラインであること、別のタスクやジョブに妨げられていないことを確認してください。',
  'replication.setAside': '「{0}」を退避しました: {1}',
  'replication.targetOffline':
    'ノード「{0}」がオフラインのため、ジョブの実行が遅れています。ノードが復帰し次第、実行します。',
  'replication.targetRemoved':
    'ノード「{0}」がクラスタにないため、ジョブを実行できません。ジョブを削除し、別のノードへのジョブを作成してください。',
  'replication.wrongSource':
    'ソースにはゲスト {0} のノードしか指定できません。自動的に設定されるため、このオプションは省略してください。',
};

/** Japanese messages about guest migration between nodes. */
export const migration = {
  'migration.unusedNotHere':
    '未使用ディスク「{0}」はこのノードにないため、マイグレーションされません。フェイルオーバーの際に別のノードに残った可能性があります。不要な場合は、ゲストから「{1}」を削除してください',
  'migration.memoryNotHere':
    'スナップショット「{1}」のメモリ「{0}」はこのノードにないため、マイグレーションされません。フェイルオーバーの際に別のノードに残った可能性があります。このスナップショットへのロールバックは、そのノードでのみ実行できます。不要な場合は、スナップショットを削除してください',
  'migration.snapshotDiskNotHere':
    'スナップショットのディスク「{0}」はこのノードにないため、マイグレーションされません。フェイルオーバーの際に別のノードに残った可能性があります。不要な場合は、スナップショットを削除してください',
  'migration.foreignVolume':
    'ローカルのボリューム「{0}」はゲスト {1} のものであるため、マイグレーションできません。切り離すか、移動してこのゲスト専用のコピーを作成してください。',
  'migration.boundResources':
    '仮想マシンがこのノードのデバイスを使用しているため、マイグレーションできません: {0}。先にシャットダウンするか、デバイスを切り離してください。',
  'migration.boundMount':
    'マウントポイント「{1}」({0}) はこのノードのディレクトリまたはデバイスのため、マイグレーションできません。削除するか、全ノードに同じ内容がある場合は shared=1 を設定してください。',
  'migration.connections': '追跡中の接続を {0} 件転送しました',
  'migration.connectionsLost':
    '追跡中の接続を転送できませんでした。一部の接続が切断される可能性があります: {0}',
  'migration.containerMoved': 'CT {0} はノード「{1}」に移動しました',
  'migration.containerOnline':
    'コンテナはライブマイグレーションできません。再起動モード (--restart) を使用してください。',
  'migration.containerRunning':
    'コンテナは実行中です。再起動モード (--restart) を使用するか、先にシャットダウンしてください。',
  'migration.copiedRunning': '実行中のコンテナのファイルを {0} 秒でコピーしました',
  'migration.copying': '「{0}」をコピーしています',
  'migration.interruption': 'コンテナの停止時間は {0} ミリ秒でした',
  'migration.localBase':
    '「{0}」はテンプレートのボリュームで、ローカルストレージにあります。テンプレートをクローンし、そのクローンをマイグレーションしてください。',
  'migration.memory': 'ノード「{0}」の空きメモリは {1} MiB で、VM {2} に必要な {3} MiB に足りません。',
  'migration.missingBridges':
    'ノード「{0}」には、ゲストが使用するブリッジがありません: {1}。ブリッジがあるノード: {2}',
  'migration.unreadableConfig':
    'ノード「{0}」は次のオプションを読み取れないため、ゲストを起動できません: {1}。修正するか、--skip-config-check 1 を指定してください。',
  'migration.otherCpu':
    'ノード「{0}」のプロセッサには、ゲストが使用する機能がありません: {1}。機能があるノード: {2}。すべてのノードで使用できる CPU タイプを選択してください。',
  'migration.missingDevices':
    'ノード「{0}」には、ゲストが使用するマッピングされたデバイスがありません: {1}。デバイスがあるノード: {2}',
  'migration.noContainerFormat':
    'ノード「{1}」のストレージ「{0}」には、コンテナで使用できる形式がありません。別の移動先ストレージを選択してください。',
  'migration.preparesContainer': 'ノード「{0}」で CT {1} の受け入れを準備しています: {2}',
  'migration.configNotHere':
    'ノード「{1}」にあるゲスト {0} の設定が、このノードに届いていません。クラスタの状態を確認してください。',
  'migration.imagesFailed': '{0} が終了しました: {1}',
  'migration.localDisc':
    'ドライブ「{1}」のディスク「{0}」はこのノードにしかありません。先に取り出してください。',
  'migration.localDisks':
    'ローカルストレージにディスクがあります: {0}。ライブマイグレーションするには with-local-disks を指定してください。',
  'migration.localSnapshots':
    'ディスク「{0}」にはスナップショットがあり、レプリケーションの対象外です。オプション replicate=0 またはターゲットノードへのレプリケーションジョブを削除してください。',
  'migration.snapshotsRunning':
    'ディスク「{0}」にはスナップショットがあり、レプリケーションの対象外です。オプション replicate=0 またはターゲットノードへのレプリケーションジョブを削除するか、VM をシャットダウンしてください。',
  'migration.snapshotsStay':
    'ストレージ「{0}」は「{1}」をスナップショットと一緒に送信できません。スナップショットを削除するか、先にディスクを共有ストレージに移動してください。',
  'migration.missingFiles':
    '次のオプションが参照するホストのパスまたは承認済みのスクリプトが、ノード「{0}」にありません: {1}。使用できるノード: {2}。移行先に用意するか、先にゲストをシャットダウンしてください。',
  'migration.missingStorages':
    'ゲスト {0} のストレージがノード「{1}」で使用できません: {2}。使用できるノード: {3}',
  'migration.unmappedDevices':
    'ローカルデバイスを使用している VM はマイグレーションできません: {0}。デバイスを切り離すか、両方のノードのデバイスを含むリソースマッピングを使用してください。',
  'migration.noAddress':
    'ノード「{0}」には、マイグレーション用ネットワーク {1} のアドレスがありません。データセンターのオプション「migration」またはノードのネットワークを変更してください。',
  'migration.noStorage':
    'ストレージ「{0}」はノード「{1}」で使用できません。「{2}」のターゲットストレージを選択してください。',
  'migration.running':
    'VM {0} は実行中です。オンラインでマイグレーションするか、先にシャットダウンしてください。',
  'migration.sameNode': '移動先が現在のノードです。',
  'migration.takenBack': '移動元のノードが、ゲスト {0} のマイグレーションを取り消しました。',
  'migration.targetFailed': 'ターゲットノード「{0}」のタスクが失敗しました: {1}',
  'migration.copied': '「{0}」をコピーしました',
  'migration.copiedDisks': 'コピーしたディスク: {0}',
  'migration.moved': 'VM {0} はノード「{1}」に移動しました',
  'migration.noBaseImages':
    'テンプレート {0} のディスクをベースイメージに変換できなかったため、フルクローンしか作成できません: {1}。ディスクごとに、オプション --disk を付けて「qm template」を実行してください',
  'migration.notRemoved': '「{0}」は不要になりましたが、削除できませんでした: {1}',
  'migration.prepares': 'ノード「{0}」で VM {1} の受け入れを準備しています: {2}',
  'migration.removed': '「{0}」を削除しました',
  'migration.summary':
    'メモリ {0} MiB を {1} ミリ秒で送信しました ({2} MiB/s)。ゲストの停止時間は {3} ミリ秒でした。',
  'migration.summaryOfPaused': 'メモリ {0} MiB を {1} ミリ秒で送信しました ({2} MiB/s)。',
  'migration.resumed': '引き継ぎの {0} ミリ秒後にゲストを再開しました。',
  'migration.memoryProgress': 'メモリ: {0} 転送済み ({1}/s)、残り {2} / {3}',
  'migration.diskProgress': 'ディスク: {0} 転送済み、残り {1}',
  'migration.channels': '{0} 本の接続でメモリを送信します。',
  'migration.tunnelProblem': 'トンネル: {0}',
  'migration.memoryConnectionLost':
    'VM のメモリを転送する接続が切断されました。ノード間のネットワークを確認してから、もう一度マイグレーションしてください。',
  'migration.tunnelFailed':
    '{0} のポート {1} のトンネルでエラーが発生しました: {2}。ノード間のネットワークとファイアウォールを確認してください。',
  'migration.throttled': 'ゲストのメモリの変更に転送が追いつかないため、CPU を {0}% 減速します。',
  'migration.downtimeRaised':
    'マイグレーションを完了させるため、許容する停止時間を {0} ミリ秒に延ばしました。',
  'migration.disksTooBusy':
    'ゲストのディスクへの書き込みに転送が追いつきません。ゲストの負荷を下げてください。',
  'migration.limitDoubled':
    'ゲストのディスクへの書き込みに転送が追いつかないため、帯域幅の上限を 2 倍にします。',
  'migration.writesThrottled': 'ゲストのディスクへの書き込みに転送が追いつかないため、書き込みを減速します。',
  'migration.peerDead':
    '転送中に、ノード「{0}」({1}) が応答しなくなりました。そのノードとネットワークを確認してから、もう一度実行してください。',
  'migration.asideInterrupted':
    '途中で終わったマイグレーションで残ったゲスト {0} のボリュームです。移動先のノードでゲストのデータがそろっていることを確認してください。',
  'migration.targetUnfinished': 'ノード「{0}」はまだマイグレーションを完了していません。',
  'migration.hostDisks':
    'ノードのデバイスまたはファイルをディスクとして使用しているため、マイグレーションできません: {0}。ターゲットノードでは、同じパスが別のディスクを指す可能性があります。全ノードから同じディスクが見える場合は、/dev/disk/by-id/wwn-* のパスを使うか、shared=1 を設定してください。そうでない場合は、ディスクを切り離すか、VM をシャットダウンして --force を指定してください。',
};
